# SPDX-License-Identifier: Apache-2.0
"""Each test belongs to `make test`, to .ci/run or to `make release-check`."""
import functools
import re
import subprocess
import sys
from fnmatch import fnmatchcase

from harness import ROOT

from runner.build import build_name
from runner.stages import LONG, SANITIZED, STAGES


def output(*command):
    return subprocess.check_output(command, cwd=ROOT, text=True)


@functools.cache
def collected(*choice):
    lines = output(sys.executable, "-m", "pytest", "--no-build", "--build=" + build_name(), "--collect-only", "-q",
                   "--junitxml=/dev/null", *choice).splitlines()
    return {line for line in lines if re.match(r"\S+::", line)}


def everything():
    return collected("-m", "ci or not ci")


class TestStages:
    def test_a_command_runs_each_test(self):
        steps = output(".ci/run", "--release", "--list")
        assert re.search(r": make test$", steps, re.MULTILINE)
        left = everything() - collected()
        for stage, paths in re.findall(r"pytest .*-m (ci|release) (.+)$", steps, re.MULTILINE):
            words = paths.split()
            ignored = tuple(word.removeprefix("--ignore=") for word in words if word.startswith("--ignore="))
            left -= {test for test in collected("-m", stage) if test.startswith(tuple(words)) and not test.startswith(ignored)}
        assert left == set()

    def test_each_file_of_tests_is_collected(self):
        files = {str(path.relative_to(ROOT)) for pattern in ("tests/*/test_*", "tests/*/*_scenarios.py", "examples/*/test_*")
                 for path in ROOT.glob(pattern) if path.suffix in (".c", ".cc", ".py", ".sh")}
        assert files - {test.partition("::")[0] for test in everything()} == set()

    def test_each_pattern_fits_a_test(self):
        # Without -k, a build with coverage would list each program in C as one test.
        tests = collected("-m", "ci or not ci", "-k", "test or not test")
        assert [pattern for pattern in [*STAGES, *SANITIZED, *LONG] if not any(fnmatchcase(test, pattern) for test in tests)] == []
