# SPDX-License-Identifier: Apache-2.0
"""Helpers for the tests and benchmarks that run real processes.  tests/README.md says how to use them."""
from .checks import Failed, Skipped, TimedOut, contains, equal
from .node import ROOT, Node, Scene
from .process import LIMIT_S, until
from .scenarios import named_scenario, scenario

__all__ = ["LIMIT_S", "ROOT", "Failed", "Node", "Scene", "Skipped", "TimedOut", "contains", "equal", "named_scenario", "scenario", "until"]
