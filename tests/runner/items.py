# SPDX-License-Identifier: Apache-2.0
"""Defines two new kinds of pytest item: a test program, and a scenario that runs real processes."""
import functools
import inspect
import os
import re
import signal
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from harness import ROOT, Failed, Scene, Skipped, TimedOut
from harness.network import install
from harness.scenarios import Scenario

from .build import build, build_name, is_built_with
from .failures import keep, kept_folder

# Matches the reason for a skip: what a cmocka test prints between RUN and SKIPPED, or a line that starts with "skip".
SKIP = re.compile(r"^\[ RUN      \] (.*\n(?:[^\[\n].*\n)*)\[  SKIPPED \]|^(skip\b.*)", re.MULTILINE)
CRASHES = {-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGFPE, -signal.SIGILL, -signal.SIGABRT}


@dataclass(frozen=True)
class Program:
    """A command that is run as a test.  Exit status 0 passes the test, and 77 skips it.

    The command can report that it skipped a part by printing a line that starts with "skip".
    """
    command: list[str]
    env: Mapping[str, str] = field(default_factory=dict)
    installs: str = ""  # a command that downloads the packages that the program needs
    defined: int = 0  # the number of tests found in the source, to compare with the program's own count; 0 to skip that check
    lines: range = range(0)  # the test's lines in its source file


class Test(pytest.Item):
    def __init__(self, *, subject: Program | Scenario, **options) -> None:
        super().__init__(**options)
        self.subject = subject

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, self.nodeid

    def runtest(self) -> None:
        try:
            self.run()
        except Skipped as reason:
            raise pytest.skip.Exception(str(reason), _use_item_location=True) from None

    def repr_failure(self, excinfo, style=None):
        """Formats a failure without the stack frames of pytest and of this file."""
        own = [entry for entry in excinfo.traceback if Path(entry.path).is_relative_to(ROOT) and "site-packages" not in str(entry.path)]
        if not (frames := [entry for entry in own if Path(entry.path) != Path(__file__)]):
            return excinfo.exconly()
        excinfo.traceback = type(excinfo.traceback)(frames)
        return excinfo.getrepr(style="short", tbfilter=False)


class ProgramTest(Test):
    def lines(self) -> range:
        return self.subject.lines

    def execute(self) -> tuple[int, str]:
        """Runs the program, and returns its exit status and combined output.  Also echoes the output, for `pytest -s`."""
        env = {**os.environ, "BUILD": build_name(), "HT_KEEP": str(kept_folder(self)), **self.subject.env}
        log = ""
        with subprocess.Popen(self.subject.command, env=env, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, errors="replace") as process:
            try:
                for line in process.stdout:
                    print(line, end="", flush=True)
                    log += line
                return process.wait(), log
            except BaseException:
                # Send SIGTERM first, so that a script can stop its own children.
                process.terminate()
                try:
                    process.wait(30)
                finally:
                    process.kill()
                raise

    def run(self) -> None:
        program = self.subject
        if program.installs:
            install(program.installs)
        status, log = self.execute()
        skips = [" ".join(text.split()) for found in SKIP.findall(log) for text in found if text]
        if status not in (0, 77) or "[  FAILED  ]" in log:
            how = f"has died of {signal.Signals(-status).name}" if status < 0 else f"has ended with the status {status}"
            # Put the sanitizer's finding in the first line.  A run's summary shows only that line, and a race may not
            # recur.
            if finding := re.search(r"^SUMMARY: (\w+Sanitizer: .*)", log, re.MULTILINE):
                how += f" ({finding[1]})"
            debugger = "".join(f"\nTo debug it: HT_TEST={name} gdb {program.command[0]}" for name in [program.env.get("HT_TEST")] if name)
            raise Failed(f"{Path(program.command[0]).name} {how}{debugger}")
        if status == 0 and "HT_TEST" in program.env and f"[ RUN      ] {self.name}\n" not in log:
            raise Failed(f"the program has no test named {self.name}")
        if program.defined and f"defines {program.defined} tests\n" not in log:
            raise Failed("the program has other tests than those that tests/runner/collect.py has found in its source")
        if status == 77 or (skips and not re.search(r"^(ok |\[       OK \]|[1-9]\d* passed)", log, re.MULTILINE)):
            raise Skipped("; ".join(skips) or log.strip())
        self.user_properties += [("skip", line) for line in skips]


class ScenarioTest(Test):
    def lines(self) -> range:
        function = self.subject.source
        while isinstance(function, functools.partial):
            function = function.func
        text, first = inspect.getsourcelines(function)
        return range(first, first + len(text))

    def run(self) -> None:
        with Scene(build()) as scene:
            try:
                self.play(scene)
            except Skipped:
                raise
            except BaseException as error:
                if isinstance(error, TimedOut | TimeoutError | subprocess.TimeoutExpired) and not has_crashed(scene):
                    self.user_properties.append(("timed out", str(error).partition("\n")[0]))
                self.add_report_section("call", "logs of the nodes", scene.logs())
                keep(self, Path(scene.dir))
                raise
            self.user_properties += [("skip", reason) for reason in dict.fromkeys(scene.skipped)]
            if scene.note:
                print(scene.note)

    def play(self, scene: Scene) -> None:
        self.subject.play(scene)
        if is_built_with("-fsanitize|--coverage"):
            scene.stop_nodes()
        if word := sanitizer_word(scene):
            raise Failed(f"{word!r} is in a node's log")


def sanitizer_word(scene: Scene) -> str:
    """Returns the marker of a sanitizer report or failed assertion in the nodes' logs, or "" if there is none.

    The exit status cannot tell us, because nodes are killed at the end of a scenario.
    """
    logs = scene.logs()
    return next((word for word in ("Sanitizer:", "runtime error:", "Assertion") if word in logs), "")


def has_crashed(scene: Scene) -> bool:
    return bool(sanitizer_word(scene)) or "HT-SUBPROCESS-CRASHED" in scene.logs() or \
        any(process.poll() in CRASHES for process in scene.processes)
