# SPDX-License-Identifier: Apache-2.0
"""Marks functions as scenarios (tests that run real processes), and finds them again for tests/runner."""
import importlib
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .checks import Failed
from .node import ROOT, Scene


@dataclass(frozen=True)
class Scenario:
    name: str
    play: Callable[[Scene], object]
    source: Callable[..., object]  # --changed selects the scenario if this function has changed.
    stage: str | None = None  # "test", "ci" or "release"; None lets tests/runner/stages.py decide


def add_scenario(module: str, scenario: Scenario) -> None:
    vars(sys.modules[module]).setdefault("_scenarios", []).append(scenario)


def named_scenario[Function: Callable[..., object]](name: str, *arguments: object) -> Callable[[Function], Function]:
    """Registers a function as the scenario `name`.  It will be called with a Scene, followed by `arguments`."""
    def register(function: Function) -> Function:
        add_scenario(function.__module__, Scenario(name, lambda scene: function(scene, *arguments), function))
        return function
    return register


def scenario[Function: Callable[..., object]](function: Function) -> Function:
    """Registers a function as a scenario under its own name.  It will be called with a Scene."""
    return named_scenario(function.__name__)(function)


def scenarios_of(file: str | Path) -> dict[str, Scenario]:
    """Imports a file such as "tests/chat/scenes.py", and returns its scenarios by name.

    The file imports other modules in its folder by their bare names.  Some names occur in several folders, so any clashing modules are
    removed from sys.modules during the import.
    """
    path = ROOT / file
    others = {neighbour.stem: sys.modules.pop(neighbour.stem) for neighbour in path.parent.glob("*.py")
              if getattr(sys.modules.get(neighbour.stem), "__file__", str(neighbour)) != str(neighbour)}
    sys.path.insert(0, str(path.parent))
    try:
        found = vars(importlib.import_module(path.stem)).get("_scenarios", [])
    finally:
        sys.path.remove(str(path.parent))
        sys.modules.update(others)
    scenarios = {each.name: each for each in found}
    if not found or len(scenarios) != len(found):
        raise Failed(f"{file} has no scenario, or two with the same name")
    return scenarios
