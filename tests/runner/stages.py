# SPDX-License-Identifier: Apache-2.0
"""Says which tests belong to `make test`, which ones CI adds, and which ones run only before a release.

The last two have the markers `ci` and `release`.  A command line that chooses nothing gets the tests of `make test`.
The tests of a release take hours, so only a path or a marker chooses them.
"""
from fnmatch import fnmatchcase

import pytest

from .items import ScenarioTest

# The first pattern that fits a test's id decides.  The tables of tests/cross and tests/interop have their own slices.
STAGES = {
    "tests/system/soak.py::*": "release",
    "tests/grpc/go_peers.py::*": "release",
    "tests/cross/supervisors.py::*": "ci",
    "tests/otel/*": "release",
    "tests/system/*.py::*": "ci",
    "tests/system/test_lint.sh::*": "ci",
    "tests/gateway/clients.py::websocat": "ci",
    "tests/python/test_client.py::Mypy::*": "ci",
    "tests/python/test_install.py::*": "release",
    "tests/erlang/*": "ci",
    "tests/browser/*": "ci",
    "tests/compat/*": "ci",
    "scripts/*": "ci",
    "*": "test",
}
# Only a test that hangs takes so long.
LIMITS_S = {"test": 1200, "ci": 1800, "release": 7200}


def stage_of(item: pytest.Item) -> str:
    own = item.subject.stage if isinstance(item, ScenarioTest) else None
    return own or next(stage for pattern, stage in STAGES.items() if fnmatchcase(item.nodeid, pattern))


def pytest_configure(config: pytest.Config) -> None:
    option = config.option
    if not (option.file_or_dir or option.markexpr or option.lf):
        option.markexpr = "not release" if option.keyword or option.changed is not None else "not ci and not release"


def pytest_itemcollected(item: pytest.Item) -> None:
    stage = stage_of(item)
    if stage != "test":
        item.add_marker(stage)
    if item.config.getoption("timeout", None) is None:
        item.add_marker(pytest.mark.timeout(LIMITS_S[stage]))
