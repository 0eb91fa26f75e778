# SPDX-License-Identifier: Apache-2.0
"""What the scripts of this folder share: their options, alternating rounds, medians, and the rows that they print.

Importing this file also makes tests/harness and tests/system importable.
"""
import argparse
import json
import os
import re
import select
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import IO, Any

sys.path[1:1] = [str(Path(__file__).resolve().parent.parent / folder) for folder in ("tests", "tests/system")]
from harness import Failed, TimedOut

Figures = Mapping[str, float]

LIMIT_S = 120  # Only a measurement that hangs takes so long.
MORE_IS_BETTER = re.compile(r"(calls|casts|msgs|ops|deliveries|frames|mb)_s$|^(a second|answered|casts|of_alone|two_over_one)$")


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


def figures_of(*command: object, timeout: float = LIMIT_S, **options: Any) -> dict[str, float]:
    """Runs a program, and returns the figures that it prints as KEY=VALUE.  The options are those of subprocess.run()."""
    words = [str(word) for word in command]
    done = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=timeout, check=False, **options)
    if done.returncode != 0:
        raise Failed(f"{' '.join(words)}: status {done.returncode}: {(done.stderr or done.stdout)[-400:].strip()}")
    return figures_in(done.stdout)


def await_line(pipe: IO[Any] | None, part: str) -> str:
    """Returns the next line of a program that contains `part`.  Output that arrives together with that line is dropped."""
    assert pipe is not None
    text, deadline = "", time.monotonic() + LIMIT_S
    while not (line := re.search(rf"(?m)^.*{re.escape(part)}.*\n", text)):
        if time.monotonic() > deadline or not select.select([pipe], [], [], LIMIT_S)[0]:
            raise TimedOut(f"a program has not printed {part!r} within {LIMIT_S} s: {text[-800:]}")
        if not (more := os.read(pipe.fileno(), 4096)):
            raise Failed(f"a program has ended before it printed {part!r}: {text[-800:]}")
        text += more.decode(errors="replace")
    return line[0]


def processor_ns(pid: int) -> int:
    """Is more exact than processor_seconds(), but leaves out the threads that have ended."""
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def processor_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def alternate[T](rounds: int, contestants: Mapping[str, Callable[[], T]]) -> dict[str, list[T]]:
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


def summary(values: Sequence[float]) -> str:
    """Returns the median, and the range if the rounds differ."""
    least, most = short(min(values)), short(max(values))
    return short(median(values)) + (f" ({least} to {most})" if least != most else "")


def record(title: str, unit: str, name: str, value: float) -> None:
    """Passes a figure to bench/compare, if that has started this script."""
    if path := os.environ.get("BENCH_RECORD"):
        with open(path, "a", encoding="utf-8") as file:
            print(json.dumps([title, unit, name, value]), file=file)


def show(title: str, unit: str, values: Mapping[str, Sequence[float]], pairs: Iterable[tuple[str, str]] | None = None) -> None:
    """Prints the median of each contestant, and for each pair the median of its ratios within a round, with their ranges.

    Without `pairs`, the first contestant is compared with each of the others.  bench/plot reads these rows.
    """
    names = list(values)
    for name in names:
        record(title, unit, name, median(values[name]))
    ratios = [f"{a}/{b} {summary([round(x / y, 3) for x, y in zip(values[a], values[b])])}"
              for a, b in pairs or [(names[0], other) for other in names[1:]] if a in values and b in values and all(values[b])]
    medians = [f"{name} {summary(values[name])}" for name in names]
    print(f"{title:34} {unit:10} {', '.join(medians)} | {', '.join(ratios)}".rstrip(" |"), flush=True)


def best_settings(key: str, results: Mapping[str, Sequence[Figures]]) -> dict[str, str]:
    """Returns for each system the contestant with the best median.  A contestant is named SYSTEM or SYSTEM:SETTING."""
    systems: dict[str, list[str]] = {}
    for name in results:
        systems.setdefault(name.partition(":")[0], []).append(name)
    best = max if MORE_IS_BETTER.search(key) else min
    return {system: best(names, key=lambda name: median(one[key] for one in results[name])) if len(names) > 1 else names[0]
            for system, names in systems.items()}


def two_digits(value: float) -> str:
    return f"{value:#.2g}".rstrip(".") if value < 99.5 else f"{float(f'{value:.2g}'):.0f}"


def show_leads(title: str, key: str, results: Mapping[str, Sequence[Figures]], ours: str, fields: Mapping[str, Collection[str]]) -> None:
    """Prints the lead of `ours` over the system with the best median in each field.

    A lead is the median of the ratios within a round.  It is above 1 if `ours` is better, whatever the unit.
    """
    values = {system: [one[key] for one in results[name]] for system, name in best_settings(key, results).items()}
    is_rate = bool(MORE_IS_BETTER.search(key))
    for field, systems in fields.items():
        if medians := {system: median(values[system]) for system in systems if system in values and all(values[system] + values[ours])}:
            best = (max if is_rate else min)(medians, key=medians.__getitem__)
            leads = [x / y if is_rate else y / x for x, y in zip(values[ours], values[best])]
            print(f"lead in {title}: {two_digits(median(leads))} ({two_digits(min(leads))} to {two_digits(max(leads))}) "
                  f"over the best {field}, {best}; {short(median(values[ours]))} against {short(medians[best])} {key}", flush=True)


def show_each(title: str, keys: Sequence[str], results: Mapping[str, Sequence[Figures]],
              pairs: Sequence[tuple[str, str]] | None = None) -> None:
    """Prints a row for each key, with the systems that have that figure in every round.  The first key chooses their settings."""
    best = best_settings(keys[0], results)
    for key in keys:
        show(title, key, {system: [one[key] for one in results[name]]
                          for system, name in best.items() if all(key in one for one in results[name])}, pairs)
    if len(best) < len(results):
        print("#   the best settings were", ", ".join(name for name in best.values() if ":" in name), flush=True)
