# SPDX-License-Identifier: Apache-2.0
"""Finishes a run: retries the scenarios that timed out, writes JUnit XML, and prints the totals.

A busy machine can make a correct scenario time out, so such a scenario is run three more times on its own.  If it passes each time, it
is reported as flaky and does not fail the run.  Its cause must still be found, because a rare hang looks the same.
"""
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest
from harness import ROOT

from .build import build, build_name, is_worker
from .failures import repeating_command

FORGIVEN_MAX = 2
TRIES = 3


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if not is_worker(config):
        config.pluginmanager.register(Results(config))


def passes_alone(nodeid: str) -> bool:
    with tempfile.TemporaryDirectory() as scratch:
        command = [sys.executable, "-m", "pytest", "--no-build", "--build=" + build_name(), f"--count={TRIES}", "--exitfirst",
                   f"--junitxml={scratch}/junit.xml", "-o", f"cache_dir={scratch}", nodeid]
        counts = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    return counts.endswith(f"\n{TRIES} passed, 0 failed\n")


class Results:
    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.failed: list[pytest.TestReport] = []
        self.flaky: list[pytest.TestReport] = []
        self.skipped_parts: list[str] = []
        self.sums = ""
        # .ci/run gives each step a folder for reports.  Remove the variable, so that a nested pytest does not write
        # there.
        folder = os.environ.pop("HT_REPORTS", None)
        if not config.option.xmlpath:
            config.option.xmlpath = f"{folder}/{os.getpid()}.xml" if folder else str(build() / "junit.xml")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self.failed.append(report)
        if report.when == "call":
            self.skipped_parts += [f"{report.nodeid}: {text}" for name, text in report.user_properties if name == "skip"]

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        timed_out = [report for report in self.failed if "timed out" in dict(report.user_properties)]
        # --count is used to hunt for rare failures, so nothing is retried with it.
        if session.exitstatus == pytest.ExitCode.TESTS_FAILED and len(timed_out) <= FORGIVEN_MAX and self.config.option.count == 1:
            self.flaky = [report for report in timed_out if passes_alone(report.nodeid)]
        if self.flaky:
            self.mark_flaky_in_xml()
            is_whole = not session.shouldfail and not self.config.option.maxfail
            if len(self.flaky) == len(self.failed) == session.testsfailed and is_whole:
                session.exitstatus = pytest.ExitCode.OK

    def mark_flaky_in_xml(self) -> None:
        """Turns the flaky scenarios' failures into flakyFailure elements, a Maven Surefire extension that most tools understand."""
        tree = ElementTree.parse(self.config.option.xmlpath)
        names = {(Path(report.fspath).stem, report.nodeid.partition("::")[2]) for report in self.flaky}
        for case in tree.iter("testcase"):
            if (case.get("classname").rpartition(".")[2], case.get("name")) in names:
                case.find("failure").tag = "flakyFailure"
        for suite in tree.iter("testsuite"):
            suite.set("failures", str(len(suite.findall("testcase/failure"))))
        tree.write(self.config.option.xmlpath, encoding="utf-8")

    def pytest_terminal_summary(self, terminalreporter) -> None:
        write, stats = terminalreporter.write_line, terminalreporter.stats
        for part in self.skipped_parts:
            write(f"SKIPPED {part}", yellow=True)
        for report in self.failed:
            if report in self.flaky:
                stats["failed"].remove(report)
                stats.setdefault("passed", []).append(report)
                write(f"FLAKY {report.nodeid} has timed out, and then passed {TRIES} times alone.", yellow=True)
            else:
                write(f"{report.nodeid} has failed.", red=True)
            write(f"    To repeat it: {repeating_command(report.nodeid)}")
            if hasattr(report, "kept"):
                write(f"    Its files are in {report.kept}")
        if not stats.get("failed", True):
            del stats["failed"]
        passed, failed, errors, skipped = (len(stats.get(word, [])) for word in ("passed", "failed", "error", "skipped"))
        if not self.config.option.collectonly:
            self.sums = f"{passed} passed, {failed + errors} failed" + (f", {skipped} skipped" if skipped else "")

    def pytest_unconfigure(self) -> None:
        if self.sums:
            print(self.sums)
