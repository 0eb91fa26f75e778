# SPDX-License-Identifier: Apache-2.0
"""Every setting of the old sample configuration, and every command and option, is still known."""
import re

from harness import Failed, until
from harness.process import run
from trial import Trial, write_private

UNKNOWN_OPTION = "unrecognized option|invalid option|ambiguous|n't allow|requires an"


def check_config(trial: Trial) -> None:
    """Checks that every setting in the release's sample configuration is still known."""
    sample = (trial.old.root / "config/hardtack.conf").read_text()
    lines = [line.lstrip("#") for line in sample.splitlines() if re.fullmatch(r"#?(\[[a-z ]+\]|[a-z_]+ = .*)", line)]
    refused: dict[int, str] = {}
    # The last line is wrong, so the file is only read: no node starts, and none of its addresses is used.
    while True:
        kept = ["" if number in refused else line for number, line in enumerate(lines)]
        file = write_private(trial.work / "all.conf", "\n".join([*kept, "[end-of-the-sample]\n"]))
        result = run(trial.new.program, "start", "-c", file)
        mistake = re.search(r"all\.conf:(\d+): (.*)", result.err)
        if not mistake or int(mistake[1]) - 1 in refused:
            raise Failed("a wrong line is not refused with its number: " + result.why)
        if int(mistake[1]) > len(lines):
            break
        refused[int(mistake[1]) - 1] = mistake[2]
    for number, line in enumerate(lines):
        trial.expect(number not in refused, f"`{line}` is refused", refused.get(number, ""))

    log = trial.work / "log"
    process = trial.spawn([trial.new.program, "start", "-c", write_private(trial.work / "sample.conf", sample),
                           "--cookie-file", trial.cookie, "--socket", trial.work / "socket"], log)
    until("the sample starts", lambda: process.poll() is not None or "HT-NODE-READY" in log.read_text())
    trial.expect(process.poll() is None, "the sample does not start", log.read_text()[-300:])


def _flags(usage: str) -> dict[str, bool]:
    """Maps each flag of a help text to whether it takes a value."""
    return {flag: bool(equals)
            for short, long, equals in re.findall(r"^ {2,6}(?:(-\w), )?(--[a-z][a-z-]*)(=?)", usage, re.MULTILINE)
            for flag in (short, long) if flag}


def check_options(trial: Trial, words: tuple[str, ...] = ()) -> None:
    """Checks that every command and option of the release is still known."""
    old, new = (run(tree.program, *words, "--help") for tree in (trial.old, trial.new))
    name = " ".join(("hardtack", *words))
    if not trial.expect(new.code == old.code, f"`{name}` is gone"):
        return
    if re.match(f"usage: {name} COMMAND", old.out, re.IGNORECASE):
        for command in re.findall(r"^  ([a-z]+)  +\S", old.out, re.MULTILINE):
            check_options(trial, (*words, command))
        return
    listed = _flags(new.out)
    for flag, has_value in _flags(old.out).items():
        given = [flag] if not has_value else [flag + "=1"] if flag.startswith("--") else [flag, "1"]
        # A flag that is not listed may be an alias.  --help ends the command before it does anything.
        trial.expect(listed.get(flag) == has_value or
                     not re.search(UNKNOWN_OPTION, run(trial.new.program, *words, *given, "--help").err),
                     f"`{name} {flag}` is gone")
