# SPDX-License-Identifier: Apache-2.0
"""Runs commands and servers without leaving processes behind, and polls for conditions."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .checks import Failed, Skipped, TimedOut

Command = Sequence[str | Path]

LIMIT_S = 60  # Generous enough for a busy machine.  Only a failing test waits this long.
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.startswith(("HARDTACK_", "MAKE", "MFLAGS"))} | {"LC_ALL": "C"}

_lock = threading.Lock()
_running: set[subprocess.Popen[bytes]] = set()
_interrupted = threading.Event()


@dataclass(frozen=True)
class Result:
    code: int
    data: bytes
    err: str

    @property
    def ok(self) -> bool:
        return self.code == 0

    @property
    def out(self) -> str:
        return self.data.decode(errors="replace")

    @property
    def why(self) -> str:
        return f"exit {self.code}: {' '.join(self.err.split())[:400]}"

    def json(self) -> Any:
        return json.loads(self.out)


def find_program(name: str, *folders: str | Path) -> str:
    """Looks for a program in `folders`, PATH and /usr/sbin, and returns its path.  Skips the test if it is missing."""
    program = shutil.which(name, path=os.pathsep.join([*map(str, folders), os.environ["PATH"], "/usr/sbin"]))
    if program is None:
        raise Skipped(name + " is not installed")
    return program


def start(command: Command, env: Mapping[str, str] | None = None, **options: Any) -> subprocess.Popen[bytes]:
    """Starts a process in its own process group.  The caller must pass it to end() later."""
    with _lock:
        if _interrupted.is_set():
            raise Failed("interrupted")
        process = subprocess.Popen(command, env={**ENVIRONMENT, **(env or {})}, start_new_session=True, **options)
        _running.add(process)
    return process


def _signal(process: subprocess.Popen[bytes], number: int) -> None:
    if process.poll() is None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, number)


def end(process: subprocess.Popen[bytes]) -> None:
    """Ends a process and its group.  SIGTERM comes before SIGKILL, so that a script can stop its own children."""
    _signal(process, signal.SIGTERM)
    try:
        process.wait(30)
    except subprocess.TimeoutExpired:
        _signal(process, signal.SIGKILL)
        process.wait()
    with _lock:
        _running.discard(process)


def interrupt() -> None:
    """Sends SIGTERM to every process that start() has started, and makes later calls to start() fail."""
    with _lock:
        _interrupted.set()
        for process in _running:
            _signal(process, signal.SIGTERM)


def run(*command: str | Path, stdin: bytes = b"", env: Mapping[str, str] | None = None,
        cwd: Path | None = None, limit_s: int = 2 * LIMIT_S) -> Result:
    process = start(command, env, cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        out, err = process.communicate(stdin, limit_s)
        return Result(process.returncode, out, err.decode(errors="replace"))
    except subprocess.TimeoutExpired:
        return Result(124, b"", f"it did not end within {limit_s} s")
    finally:
        end(process)


def must(*command: str | Path, stdin: bytes = b"", cwd: Path | None = None) -> Result:
    result = run(*command, stdin=stdin, cwd=cwd)
    if not result.ok:
        raise Failed(f"{' '.join(map(str, command))[:200]}: {result.why}")
    return result


def whole_unions(compiler: str) -> list[str]:
    """Returns the option that protobuf-c's unpack functions need with GCC 15 and later, or nothing for another compiler."""
    option = "-fzero-init-padding-bits=unions"
    return [option] if run(compiler, option, "-fsyntax-only", "-xc", os.devnull).ok else []


def until[T](what: str, attempt: Callable[[], T | None], limit: float = 2 * LIMIT_S, pause: float = 0.02) -> T:
    """Polls attempt() until it returns a true value, and returns that value.  Raises TimedOut after `limit` seconds."""
    deadline = time.monotonic() + limit
    while not (value := attempt()):
        if _interrupted.wait(pause) or time.monotonic() > deadline:
            raise TimedOut(f"{what}: this did not happen within {limit:g} s")
    return value
