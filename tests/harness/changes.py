# SPDX-License-Identifier: Apache-2.0
"""The lines that a contributor has changed."""
import re
from collections import defaultdict

from .node import ROOT
from .process import must, run


def changed_lines(since: str = "") -> dict[str, set[int]]:
    """Returns the numbers of the new and changed lines of each file of the work tree.

    The default for `since` is the last commit that the upstream branch has too, or HEAD if there is no such branch.
    """
    since = since or run("git", "merge-base", "HEAD", "@{upstream}", cwd=ROOT).out.strip() or "HEAD"
    changed: dict[str, set[int]] = defaultdict(set)
    diff = must("git", "diff", "--no-color", "--no-ext-diff", "--no-prefix", "--find-renames", "-U0", since, "--", cwd=ROOT).out
    for name, hunks in re.findall(r"^--- .*\n\+\+\+ (.*?)\t?\n((?:[-+@\\].*\n)*)", diff, re.MULTILINE):
        for first, count in re.findall(r"^@@ \S+ \+(\d+)(?:,(\d+))?", hunks, re.MULTILINE):
            # A hunk that only deletes counts for the line before it.
            changed[name].update(range(int(first), int(first) + max(int(count or 1), 1)))
    for name in must("git", "ls-files", "-z", "--others", "--exclude-standard", cwd=ROOT).out.split("\0"):
        if (ROOT / name).is_file():
            changed[name].update(range(1, (ROOT / name).read_bytes().count(b"\n") + 2))
    return changed
