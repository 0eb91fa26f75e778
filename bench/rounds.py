# SPDX-License-Identifier: Apache-2.0
"""What the scripts of this folder share: their options, alternating rounds, medians, and the rows that they print.

Importing this file also makes tests/harness and tests/system importable.
"""
import argparse
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any, TypeVar

T = TypeVar("T")
Figures = Mapping[str, float]

sys.path[1:1] = [str(Path(__file__).resolve().parent.parent / folder) for folder in ("tests", "tests/system")]


def parser_with(rounds: int | None, parts: Collection[str] | None = None) -> argparse.ArgumentParser:
    """Returns a parser of the usual options.

    --only chooses one of the parts, or with None the rows that contain a word.  A script with no parts lacks that option.
    """
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build/debug")
    parser.add_argument("--alone", action="store_true", help="leave out most runs of other systems, if this script has any")
    if rounds:
        parser.add_argument("--rounds", type=int, default=rounds)
    if parts != ():
        parser.add_argument("--only", choices=parts, default=None if parts else "")
    return parser


def figures_in(text: str) -> dict[str, float]:
    return {key: float(value) for key, value in re.findall(r"(\w+)=([0-9.]+)", text)}


def figures_of(*command: object, **options: Any) -> dict[str, float]:
    """Runs a program, and returns the figures that it prints as KEY=VALUE.  The options are those of subprocess.run()."""
    words = [str(word) for word in command]
    done = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=600, check=False, **options)
    if done.returncode != 0:
        sys.exit(f"{' '.join(words)}: {done.stderr[-400:]}")
    return figures_in(done.stdout)


def processor_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def alternate(rounds: int, contestants: Mapping[str, Callable[[], T]]) -> dict[str, list[T]]:
    """Measures the contestants in turn, because the machine's speed changes over time.  Returns the results of each."""
    results: dict[str, list[T]] = {name: [] for name in contestants}
    for _ in range(rounds):
        for name, measure in contestants.items():
            results[name].append(measure())
    return results


def short(value: float) -> str:
    if value >= 1e6:
        return f"{value / 1e6:.3g}M"
    return f"{value / 1e3:.{0 if value >= 1e5 else 1}f}k" if value >= 1e4 else f"{value:.4g}"


def record(title: str, unit: str, name: str, value: float) -> None:
    """Passes a figure to bench/compare, if that has started this script."""
    if path := os.environ.get("BENCH_RECORD"):
        with open(path, "a", encoding="utf-8") as file:
            print(json.dumps([title, unit, name, value]), file=file)


def show(title: str, unit: str, values: Mapping[str, Sequence[float]], pairs: Iterable[tuple[str, str]] | None = None) -> None:
    """Prints the median of each contestant, and for each pair the median of its ratios within a round.  bench/plot reads this.

    Without `pairs`, the first contestant is compared with each of the others.
    """
    names = list(values)
    for name in names:
        record(title, unit, name, median(values[name]))
    ratios = [f"{a}/{b} {median(x / y for x, y in zip(values[a], values[b])):.2f}"
              for a, b in pairs or [(names[0], other) for other in names[1:]] if a in values and b in values and all(values[b])]
    medians = [f"{name} {short(median(values[name]))}" for name in names]
    print(f"{title:34} {unit:10} {', '.join(medians)} | {', '.join(ratios)}".rstrip(" |"), flush=True)


def show_each(title: str, keys: Iterable[str], results: Mapping[str, Sequence[Figures]],
              pairs: Sequence[tuple[str, str]] | None = None) -> None:
    """Prints a row for each key, with the contestants that have that figure in every round."""
    for key in keys:
        show(title, key, {name: [one[key] for one in all_] for name, all_ in results.items() if all(key in one for one in all_)}, pairs)
