# SPDX-License-Identifier: Apache-2.0
"""Selects the build to test, and runs make first, so that no test runs stale code."""
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from harness import ROOT

USUAL = "build/debug"
# Extra make targets for tests that need more than `make tests`.  They take minutes to build, so they are built only if
# the command line names the test.
FURTHER_GOALS = {"tests/grpc/go_peers.py": "build/grpc-tools/h2spec", "tests/otel": "build/otel/collector",
                 "tests/python/test_install.py": "wheel"}


def build() -> Path:
    return Path(os.environ["HT_BUILD"])


def build_name() -> str:
    """Returns the build folder in the form that make's BUILD variable expects."""
    return str(build().relative_to(ROOT) if build().is_relative_to(ROOT) else build())


def is_built_with(pattern: str) -> bool:
    return re.search(pattern, (build() / "flags").read_text()) is not None


def is_worker(config: pytest.Config) -> bool:
    return hasattr(config, "workerinput")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--build", default=USUAL, help="test this build folder, such as build/asan")
    parser.addoption("--no-build", action="store_true", help="do not run make first")


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> None:
    os.environ["HT_BUILD"] = os.path.normpath(ROOT / config.option.build)
    sys.path.insert(0, str(build() / "python"))
    # If make started pytest, keep its options from leaking into any make that a test runs.
    for name in "MAKEFLAGS", "MFLAGS", "MAKELEVEL":
        os.environ.pop(name, None)
    # A shell's background job ignores SIGINT.  Restore the handler, or the programs under test would ignore it too.
    if not is_worker(config):
        signal.signal(signal.SIGINT, signal.default_int_handler)


def goals(config: pytest.Config) -> list[str]:
    """Returns the make targets for the selected tests.  Building only the named C tests saves minutes in a new checkout."""
    paths = [(config.invocation_params.dir / argument.partition("::")[0]).resolve() for argument in config.args]
    if all(path.suffix == ".c" and path.name.startswith("test_") and path.is_file() for path in paths):
        return [f"{build_name()}/{path.relative_to(ROOT).with_suffix('')}" for path in paths]
    if all(path.is_relative_to(ROOT / "tests/threads") for path in paths):
        return [f"{build_name()}/flags"]  # These tests build their own programs.
    return ["tests", *(goal for path, goal in FURTHER_GOALS.items() if ROOT / path in paths)]


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart(session: pytest.Session) -> None:
    config = session.config
    if not (build() / "flags").exists() and (build_name() != USUAL or config.option.no_build):
        raise pytest.UsageError(f"{build_name()} is not built.  Build it with its flags first, as `make asan GOAL=tests` does.")
    if not config.option.no_build and not is_worker(config):
        command = ["scripts/build", "AS_BUILT=1", f"BUILD={build_name()}", *goals(config)]
        if subprocess.run(command, cwd=ROOT, check=False).returncode != 0:
            pytest.exit("the build has failed.  If a package is missing, `scripts/setup --all` installs it.", 2)
