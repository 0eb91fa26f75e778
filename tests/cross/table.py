# SPDX-License-Identifier: Apache-2.0
"""Runs a table of scenarios in each row of a table of placements.

A scenario in one placement is a cell.  Each cell has a scene of its own (tests/harness/node.py), so several
run at a time.  Importing this file also makes tests/harness and tests/system importable.
"""
import argparse
import functools
import os
import sys
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "tests"), str(ROOT / "tests/system")]
from harness.runner import run_all


def matches(name, patterns):
    """Tells whether the name fits one of the shell patterns, which are separated by "|"."""
    return any(fnmatchcase(name, pattern) for pattern in patterns.split("|"))


@dataclass(frozen=True)
class Cells:
    """The cells whose scenario and placement fit these patterns."""
    scenarios: str = "*"
    placements: str = "*"

    def has(self, scenario, placement):
        return matches(scenario, self.scenarios) and matches(placement, self.placements)


@dataclass(frozen=True)
class Limit:
    """Cells that cannot hold, and the sentence of the manual that says so.  A fault is never listed as a limit."""
    cells: Cells
    page: str
    sentence: str

    def stands(self):
        return " ".join(self.sentence.split()) in " ".join((ROOT / self.page).read_text().split())


def check_manual(limits):
    """Ends the program if a limit is not in the manual."""
    for limit in limits:
        if not limit.stands():
            sys.exit(f"FAIL {limit.page} does not say: {limit.sentence}")


def check_tables(cells, limits, slices):
    """Also ends the program if a renamed row has left a pattern without a cell."""
    check_manual(limits)
    for some in [limit.cells for limit in limits] + [some for rows in slices.values() for some in rows]:
        if not any(some.has(*cell) for cell in cells):
            sys.exit(f"FAIL there is no cell for {some}")


def parse_options(slices, jobs):
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__)
    parser.add_argument("--build", default="build/debug")
    parser.add_argument("--slice", choices=slices, help="run only the cells of this slice")
    parser.add_argument("--scenario", default="*", metavar="PATTERN")
    parser.add_argument("--placement", default="*", metavar="PATTERN")
    parser.add_argument("--jobs", type=int, default=jobs or os.cpu_count())
    parser.add_argument("--repeat", type=int, default=1, help="run each cell so many times")
    parser.add_argument("--list", action="store_true", help="show the cells, and run nothing")
    return parser.parse_args()


def play(scenario, placement, scene):
    scenario(scene, placement)


def main(scenarios, placements, limits=(), slices=None, jobs=None):
    """Runs the cells that the command line chooses, and returns the exit status.

    `scenarios` maps a name to a function of a scene and a placement, which raises harness.Failed or harness.Skipped.
    `placements` maps a name to whatever those functions need.  `slices` maps a name to a list of Cells.
    The cells of `limits` are shown with their sentence, and are not run.
    """
    slices = slices or {}
    options = parse_options(slices, jobs)
    cells = [(scenario, placement) for scenario in scenarios for placement in placements]
    check_tables(cells, limits, slices)
    cells = [cell for cell in cells if Cells(options.scenario, options.placement).has(*cell)
             and any(some.has(*cell) for some in slices.get(options.slice, [Cells()]))]
    rows = []
    for scenario, placement in cells:
        name = f"{scenario} / {placement}"
        if limit := next((limit for limit in limits if limit.cells.has(scenario, placement)), None):
            print(f"limit {name}: {limit.page} says: {limit.sentence}")
        elif options.list:
            print(name)
        else:
            rows.append((name, functools.partial(play, scenarios[scenario], placements[placement])))
    if options.list:
        return 0
    return 1 if run_all(rows * options.repeat, options.build, options.jobs)["FAIL"] or not cells else 0
