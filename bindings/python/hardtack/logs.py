# SPDX-License-Identifier: Apache-2.0
"""Passes the log lines of all nodes of the process to the logger "hardtack".

It has a thread of its own, so that lines also appear while an event loop hangs.
"""

import logging
import os
import selectors
import sys
import threading
import traceback
from time import monotonic

from . import _native

LEVELS = (logging.NOTSET, logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)  # by ht_log_level
LINES_MAX = 20  # of one kind in a second
log = logging.getLogger("hardtack")


class Limit:
    """Limits the rate of one kind of line."""

    def __init__(self) -> None:
        self._end, self._count = 0.0, 0

    def admit(self) -> int | None:
        """Returns None if this line must be left out, and otherwise how many were left out before it."""
        left_out = 0
        if (now := monotonic()) >= self._end:
            left_out = max(0, self._count - LINES_MAX)
            self._end, self._count = now + 1, 0
        self._count += 1
        return left_out if self._count <= LINES_MAX else None


class _Reader:
    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.started = False


_reader = _Reader()
os.register_at_fork(after_in_child=lambda: _Reader.__init__(_reader))


def _stacks() -> str:
    frames = sys._current_frames()
    others = [t for t in threading.enumerate() if t is not threading.current_thread() and t.ident in frames]
    return "".join(f"\nThread {t.name}:\n{''.join(traceback.format_stack(frames[t.ident or 0]))}" for t in others)


def flush() -> None:
    with _reader.lock:
        for _, _, lost, level, data, *_ in _native.log_take():
            id, _, text = data.decode(errors="replace").partition(" ")
            if lost:
                log.warning("HT-LOG-LOST lines=%d", lost, extra={"event": "HT-LOG-LOST"})
            log.log(
                LEVELS[level], "%s %s", id, text + (_stacks() if id == "HT-PYTHON-STUCK" else ""), extra={"event": id}
            )


def _read(bell: int) -> None:
    selector = selectors.DefaultSelector()  # eventlet removes select.poll().
    selector.register(bell, selectors.EVENT_READ)
    while True:
        selector.select()
        try:
            flush()
        except Exception:  # noqa: BLE001
            traceback.print_exc()  # One of the program's handlers or filters has failed.


def start() -> None:
    with _reader.lock:
        if not _reader.started:
            threading.Thread(target=_read, args=(_native.log_open(),), name="hardtack-log", daemon=True).start()
            _reader.started = True
