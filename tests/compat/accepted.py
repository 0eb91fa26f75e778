# SPDX-License-Identifier: Apache-2.0
"""The breaks that are accepted.  Their lists cannot grow.

accepted/COMMIT.txt has paragraphs: a comment that gives a reason, and then lines `PART: TEXT`, in which * stands for
any text.  A line accepts a break only if release 0.2.0 has the very same break, which is tried at each run.  A line
that accepts nothing is a failure, and so is one that the list did not have when it was first committed.  So no later
change can be excused here, a repair must shorten the list, and what was repaired cannot be accepted again.
"""
import re
from collections.abc import Callable, Collection, Mapping
from pathlib import Path

from harness import ROOT, Failed
from harness.process import run
from releases import HERE, Release


def patterns(text: str) -> dict[str, list[str]]:
    """Reads a list, and returns the patterns of each part."""
    found: dict[str, list[str]] = {}
    for paragraph in filter(None, map(str.strip, text.split("\n\n"))):
        if not paragraph.startswith("#"):
            raise Failed(f"an accepted break has no reason: {paragraph:.80}")
        for line in paragraph.splitlines():
            if not line.startswith("#"):
                part, _, pattern = line.partition(": ")
                found.setdefault(part, []).append(pattern)
    return found


def added(first: str, now: str) -> list[str]:
    """Returns the lines of a list that its first version did not have."""
    before = patterns(first)
    return [f"{part}: {pattern}" for part, listed in patterns(now).items()
            for pattern in listed if pattern not in before.get(part, [])]


def _first_version(file: Path) -> str | None:
    """Returns None if the file was never committed."""
    words = run("git", "log", "--follow", "--diff-filter=A", "--format=%H", "--name-only", "--", file, cwd=ROOT).out.split()
    return run("git", "show", f"{words[-2]}:{words[-1]}", cwd=ROOT).out if words else None


def file_of(release: Release) -> Path:
    return HERE / f"accepted/{release.commit}.txt"


def read(release: Release) -> dict[str, list[str]]:
    file = file_of(release)
    if not file.exists():
        return {}
    text, first = file.read_text(), _first_version(file)
    if first is not None and (lines := added(first, text)):
        raise Failed(f"{file.name} has grown by {lines}")
    return patterns(text)


def _matches(pattern: str, text: str) -> bool:
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), text) is not None


def judge(breaks: Mapping[str, str], listed: Collection[str], breaks_of_baseline: Callable[[], Collection[str]]) -> list[str]:
    """Returns a line for each break that is not accepted, and for each listed pattern that accepts nothing."""
    named = {text for text in breaks if any(_matches(pattern, text) for pattern in listed)}
    excused = named.intersection(breaks_of_baseline()) if named else named
    failures = [text + (f": {details}" if details else "") + (" (it is listed, but 0.2.0 did not have it)" * (text in named))
                for text, details in breaks.items() if text not in excused]
    return failures + [f"the accepted line `{pattern}` accepts nothing; remove it"
                       for pattern in listed if not any(_matches(pattern, text) for text in excused)]
