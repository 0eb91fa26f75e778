# SPDX-License-Identifier: Apache-2.0
"""Marks functions as scenarios, and finds the scenarios of a file.  tests/runner gives them to pytest."""
import importlib
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from .checks import Failed
from .node import ROOT, Scene

Function = TypeVar("Function", bound=Callable[..., object])


@dataclass(frozen=True)
class Scenario:
    name: str
    play: Callable[[Scene], object]
    source: Callable[..., object]  # The scenario counts as changed when this function has changed.
    stage: str | None = None  # It is "test", "ci" or "release", unless tests/runner/stages.py decides.


def add_scenario(module: str, scenario: Scenario) -> None:
    vars(sys.modules[module]).setdefault("_scenarios", []).append(scenario)


def named_scenario(name: str, *arguments: object) -> Callable[[Function], Function]:
    """Makes a function a scenario with this name.  The function is called with a scene and these arguments."""
    def register(function: Function) -> Function:
        add_scenario(function.__module__, Scenario(name, lambda scene: function(scene, *arguments), function))
        return function
    return register


def scenario(function: Function) -> Function:
    """Makes a function a scenario with the function's name.  The function is called with a scene."""
    return named_scenario(function.__name__)(function)


def scenarios_of(file: str | Path) -> dict[str, Scenario]:
    """Imports a file such as "tests/chat/scenes.py", and returns its scenarios.

    The file imports its neighbours by their plain names.  Some names stand in several folders, so the modules of
    other folders are put aside meanwhile.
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
