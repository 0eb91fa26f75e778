# SPDX-License-Identifier: Apache-2.0
"""Crosses a table of scenarios with a table of placements.  A scenario in one placement is a cell, and a test of its own."""
import functools
from dataclasses import dataclass
from fnmatch import fnmatchcase

from harness import ROOT, Failed
from harness.scenarios import Scenario, add_scenario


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


def check_tables(cells, limits, slices, pair_limits, _scene):
    """Each limit stands in the manual, and no renamed row has left a pattern without a cell."""
    for limit in [*limits, *pair_limits]:
        if not limit.stands():
            raise Failed(f"{limit.page} does not say: {limit.sentence}")
    for some in [limit.cells for limit in limits] + [some for rows in slices.values() for some in rows]:
        if not any(some.has(*cell) for cell in cells):
            raise Failed(f"there is no cell for {some}")


def play(scenario, placement, scene):
    scenario(scene, placement)


def add_cells(module, scenarios, placements, limits, slices, pair_limits=()):
    """Makes each cell a scenario of the module, with the name SCENARIO[PLACEMENT].  The cells of `limits` are left out.

    `scenarios` maps a name to a function of a scene and a placement, which raises harness.Failed or harness.Skipped.
    `placements` maps a name to whatever those functions need.  `slices` has the Cells of the stages "test" and "ci".
    """
    cells = [(scenario, placement) for scenario in scenarios for placement in placements]
    check = functools.partial(check_tables, cells, limits, slices, pair_limits)
    add_scenario(module, Scenario("the_manual_states_the_limits", check, add_cells, "test"))
    for scenario, placement in cells:
        if not any(limit.cells.has(scenario, placement) for limit in limits):
            stage = next((stage for stage, rows in slices.items() if any(some.has(scenario, placement) for some in rows)), "release")
            cell = functools.partial(play, scenarios[scenario], placements[placement])
            add_scenario(module, Scenario(f"{scenario}[{placement}]", cell, scenarios[scenario], stage))
