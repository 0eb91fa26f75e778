# SPDX-License-Identifier: Apache-2.0
"""Keeps the files of a failed test in build/failed, and says how to repeat it."""
import os
import re
import shlex
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import ROOT
from harness.node import copy_files

from .build import USUAL, build, build_name
from .choose import plain_id

# The environment variables that affect a test, and so belong in the command that repeats it.
SETTINGS = re.compile(r"HT_(?!BUILD$|KEEP$)\w+|(SIM|FUZZ|SOAK|JSON)_\w+|RESTARTS|UPGRADES|CONNECTIONS|LD_PRELOAD|ASAN_OPTIONS|PYTHONMALLOC")
FILES_BEFORE = pytest.StashKey[set[Path]]()


def kept_folder(item: pytest.Item) -> Path:
    return ROOT / "build/failed" / build().name / re.sub(r"[^\w.-]+", "_", item.nodeid).strip("_")


def keep(item: pytest.Item, folder: Path) -> None:
    copy_files(folder, kept_folder(item) / folder.name)


def repeating_command(nodeid: str) -> str:
    program = "scripts/pytest" if Path(sys.prefix) == ROOT / "build/test-tools" else "pytest"
    settings = "".join(f"{name}={shlex.quote(value)} " for name, value in os.environ.items() if SETTINGS.fullmatch(name))
    return settings + shlex.join([program, *["--build=" + build_name()] * (build_name() != USUAL), plain_id(nodeid)])


def python_folders() -> set[Path]:
    """Returns the folders that the tests of the Python package have made."""
    return set(sys.modules["support"].FOLDER.glob("*/")) if "support" in sys.modules else set()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    shutil.rmtree(kept_folder(item), ignore_errors=True)
    item.stash[FILES_BEFORE] = python_folders()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    report = (yield).get_result()
    if report.failed:
        for folder in python_folders() - item.stash[FILES_BEFORE]:
            keep(item, folder)
        kept_folder(item).mkdir(parents=True, exist_ok=True)
        texts = [repeating_command(item.nodeid), report.longreprtext, *(f"---- {title}\n{text}" for title, text in report.sections)]
        with (kept_folder(item) / "output.txt").open("a", errors="replace") as output:
            print(*texts, sep="\n\n", file=output)
        report.kept = str(kept_folder(item).relative_to(ROOT))


def encodable(value: object) -> object:
    if isinstance(value, dict):
        return {key: encodable(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return (list if isinstance(value, list) else tuple)(map(encodable, value))
    return value.encode(errors="backslashreplace").decode() if isinstance(value, str) else value


@pytest.hookimpl(hookwrapper=True)
def pytest_report_to_serializable() -> Iterator[None]:
    """Escapes lone surrogates in a report.  Some tests log them, and they would crash the xdist worker that sends it."""
    outcome = yield
    outcome.force_result(encodable(outcome.get_result()))
