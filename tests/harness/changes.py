# SPDX-License-Identifier: Apache-2.0
"""Asks git which lines a contributor has changed."""
import re
from collections import defaultdict

from .node import ROOT
from .process import must, run


def changed_lines(since: str = "") -> dict[str, set[int]]:
    """Returns, for each file in the work tree, the numbers of the lines added or changed since the commit `since`.

    `since` defaults to the merge base with the upstream branch, or to HEAD if there is no upstream branch.
    """
    since = since or run("git", "merge-base", "HEAD", "@{upstream}", cwd=ROOT).out.strip() or "HEAD"
    changed: dict[str, set[int]] = defaultdict(set)
    diff = must("git", "diff", "--no-color", "--no-ext-diff", "--no-prefix", "--find-renames", "-U0", since, "--", cwd=ROOT).out
    for name, hunks in re.findall(r"^--- .*\n\+\+\+ (.*?)\t?\n((?:[-+@\\].*\n)*)", diff, re.MULTILINE):
        for first, count in re.findall(r"^@@ \S+ \+(\d+)(?:,(\d+))?", hunks, re.MULTILINE):
            # Treat a pure deletion as a change to the line before it.
            changed[name].update(range(int(first), int(first) + max(int(count or 1), 1)))
    for name in must("git", "ls-files", "-z", "--others", "--exclude-standard", cwd=ROOT).out.split("\0"):
        if (ROOT / name).is_file():
            changed[name].update(range(1, (ROOT / name).read_bytes().count(b"\n") + 2))
    return changed
