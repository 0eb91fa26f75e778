# SPDX-License-Identifier: Apache-2.0
"""Keeps a closing node working until the on_stop() hooks of its actors have returned."""

import asyncio
import contextlib
import contextvars
import json
from collections.abc import Iterable

from . import _native, logs

NAMED_MAX = 20  # hooks that the log names as cut

# True in an on_stop(), and in a handler that begins while the node closes, because a hook may have called it.
serves_stop_hook = contextvars.ContextVar("serves_stop_hook", default=False)


class StopHooks:
    """The hooks of one node.  Only its loop may use this."""

    def __init__(self, bridge: "_native.Bridge") -> None:
        self._bridge = bridge
        self._labels: dict[int, str] = {}  # by pid, for the hooks that have not returned
        self._awaited: set[int] = set()  # the pids of the actors whose hooks have time left
        self.is_closing = False

    def seems_closed(self) -> bool:
        """Whether a missing actor means to the running code that the node has closed.

        The actors with an on_stop() end just before their node.  Only their hooks, and the handlers that begin
        while the node closes, see the node work on.
        """
        return self.is_closing and not serves_stop_hook.get()

    def begin(self, pid: int, label: str, hook: asyncio.Task[None]) -> None:
        self._awaited.add(pid)
        self._labels[pid] = label
        hook.add_done_callback(lambda _: self.forget(pid))

    def forget(self, pid: int) -> None:
        """The hook of this actor has returned, or it waits for the node's end."""
        self._labels.pop(pid, None)
        self.release(pid)

    def release(self, pid: int) -> None:
        """The node does not wait any longer for the hook of this actor."""
        self._awaited.discard(pid)
        self._resume_close()

    def close(self, pids: Iterable[int]) -> None:
        """Ends these actors, whose hooks then run side by side."""
        with contextlib.suppress(_native.Failure):
            for pid in pids:
                _native.shut_down(self._bridge, pid)
                self._awaited.add(pid)
        self.is_closing = True
        self._resume_close()

    def _resume_close(self) -> None:
        if self.is_closing and not self._awaited:
            _native.resume_close(self._bridge)

    def log_cut(self) -> None:
        """Names the hooks that are still running when the node has ended."""
        labels = list(self._labels.values())
        lines = [f'name={json.dumps(label)} text="its on_stop() has not returned"' for label in labels[:NAMED_MAX]]
        if len(labels) > NAMED_MAX:
            lines.append(f"left_out={len(labels) - NAMED_MAX}")
        for line in lines:
            logs.log.warning("HT-NODE-CUT %s", line, extra={"event": "HT-NODE-CUT"})
