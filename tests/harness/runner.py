# SPDX-License-Identifier: Apache-2.0
"""Collects scenarios and runs them.  Each has a scene of its own, so several run at a time.  A failure shows the nodes' logs."""
import argparse
import importlib
import os
import sys
import time
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from .checks import Failed, Skipped
from .node import ROOT, Scene

Function = TypeVar("Function", bound=Callable[..., object])
Row = tuple[str, Callable[[Scene], object]]

_rows: dict[str, list[Row]] = defaultdict(list)  # by module


def named_scenario(name: str, *arguments: object) -> Callable[[Function], Function]:
    """Makes a function a scenario with this name.  The function is called with a scene and these arguments."""
    def register(function: Function) -> Function:
        _rows[function.__module__].append((name, lambda scene: function(scene, *arguments)))
        return function
    return register


def scenario(function: Function) -> Function:
    """Makes a function a scenario with the function's name.  The function is called with a scene."""
    return named_scenario(function.__name__)(function)


def scenarios_of(file: str) -> list[Row]:
    """Returns the scenarios of a file such as "chat/scenes" below tests/, or of "__main__"."""
    folder, _, module = file.rpartition("/")
    if (path := str(ROOT / "tests" / folder)) not in sys.path:
        sys.path.insert(0, path)
    importlib.import_module(module)
    if not _rows[module]:
        raise Failed(f"{file} has no function with @scenario")
    return _rows[module]


def _no_sanitizer_spoke(logs: str) -> None:
    """A node that is killed at the end of its scenario has no exit status that would tell."""
    for word in "Sanitizer:", "runtime error:", "Assertion":
        if word in logs:
            raise Failed(f"{word!r} in a node's log")


def _run_one(name: str, play: Callable[[Scene], object], build: str) -> tuple[str, str]:
    """Returns "ok", "skip" or "FAIL", and the lines to print."""
    began, word, why, more = time.monotonic(), "ok", "", ""
    with Scene(build) as scene:
        try:
            play(scene)
            _no_sanitizer_spoke(scene.logs())
        except Skipped as error:
            word, why = "skip", str(error)
        except Exception as error:  # noqa: BLE001 (an answer of another form ends here too)
            word, why = "FAIL", str(error) if isinstance(error, Failed) else repr(error)
            more = "".join(traceback.format_tb(error.__traceback__)[2:]) + scene.logs()
    return word, f"{word:4} {name:40} {time.monotonic() - began:6.2f} s  {why or scene.note}\n{more}"


def run_all(rows: Iterable[Row], build: str, jobs: int | None, skipped: int = 0) -> Counter[str]:
    """Prints each result and then the sums, which include `skipped`.  Returns the counts of "ok", "skip" and "FAIL"."""
    words = Counter(skip=skipped)
    with ThreadPoolExecutor(jobs) as pool:
        for word, text in pool.map(lambda row: _run_one(row[0], row[1], build), rows):
            words[word] += 1
            print(text.rstrip(), flush=True)
    print(f"{words['ok']} passed, {words['FAIL']} failed" + (f", {words['skip']} skipped" if words["skip"] else ""))
    return words


def main(suites: Mapping[str, Sequence[str]]) -> int:
    """Runs the scenarios that the command line chooses.  A suite is a list of files, and the first suite is the default."""
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__)
    parser.add_argument("--build", default="build/debug")
    parser.add_argument("--suite", choices=suites, default=next(iter(suites)))
    parser.add_argument("--jobs", type=int, default=2 * (os.cpu_count() or 1))
    parser.add_argument("--repeat", type=int, default=1, help="runs each scenario so many times, to find rare failures")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("names", nargs="*")
    options = parser.parse_args()
    rows = [row for file in suites[options.suite] for row in scenarios_of(file) if not options.names or row[0] in options.names]
    if unknown := set(options.names) - {name for name, _ in rows}:
        sys.exit(f"there is no scenario named {', '.join(sorted(unknown))}")
    if options.list:
        print("\n".join(name for name, _ in rows))
        return 0
    words = run_all(rows * options.repeat, options.build, options.jobs)
    return 1 if words["FAIL"] or not words["ok"] else 0
