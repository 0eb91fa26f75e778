# SPDX-License-Identifier: Apache-2.0
"""The libraries and the program export what they did, and log the same ids."""
import re
from pathlib import Path

from harness.process import must
from trial import Trial


def exported(path: Path) -> dict[str, int | None]:
    """The public symbols, with the size of those that are data."""
    lines = must("nm", "-g" if path.suffix == ".a" else "-D", "--defined-only", "--print-size", path).out
    return {name: None if kind in "Ti" else int(size, 16)
            for size, kind, name in re.findall(r"^\w+ (\w+) (\w) (ht_\w+)", lines, re.MULTILINE)}


def _log_ids(program: Path) -> set[bytes]:
    return set(re.findall(rb"HT-[A-Z]+(?:-[A-Z]+)*", program.read_bytes()))


def _compare(trial: Trial, file: str, old: Path, now: dict[str, int | None]) -> None:
    for name, size in exported(old).items():
        if trial.expect(name in now, f"{file} does not export {name}"):
            # A program may hold a copy of a library's data.
            trial.expect(now[name] == size, f"{file}: {name} has another size", f"{now[name]}, was {size}")


def check(trial: Trial) -> None:
    old, new = trial.old, trial.new
    ids = _log_ids(new.program)
    for log_id in sorted(_log_ids(old.program)):
        trial.expect(log_id in ids, f"the log id {log_id.decode()} is gone")
    core = exported(new.libraries["hardtack"])  # whoever links another library links this one too
    for name, path in old.libraries.items():
        if trial.expect(name in new.libraries, f"{path.name} is gone") and not trial.release.is_first:
            _compare(trial, path.name, path, core | exported(new.libraries[name]))
    for file in "bin/hardtack", "libhardtack-test.a":
        if (old.build / file).exists() and not trial.release.is_first:
            _compare(trial, file, old.build / file, exported(new.build / file))
