# SPDX-License-Identifier: Apache-2.0
"""Keeps a closing node running until the on_stop() hooks of its actors have returned."""

import asyncio
import contextlib
import contextvars
import json
from collections.abc import Iterable

from . import _native, logs

NAMED_MAX = 20  # the maximum number of unfinished hooks that log_cut() lists by name

# True inside on_stop(), and inside any handler that starts while the node is closing, since a hook may have called it.
serves_stop_hook = contextvars.ContextVar("serves_stop_hook", default=False)


class StopHooks:
    """Tracks the on_stop() hooks of one node. Except for seems_closed(), it may be used only from the node's loop."""

    def __init__(self, bridge: _native.Bridge) -> None:
        self._bridge = bridge
        self._labels: dict[int, str] = {}  # the label of each actor whose hook has not returned, by pid
        self._awaited: set[int] = set()  # the pids of the actors whose hooks the node is still waiting for
        self.is_closing = False

    def seems_closed(self) -> bool:
        """Returns whether the running code should see a missing actor as a Closed error.

        Actors with an on_stop() end just before their node does. During that time, the node appears to be open only to their hooks, and to
        handlers that start while it is closing.
        """
        return self.is_closing and not serves_stop_hook.get()

    def begin(self, pid: int, label: str, hook: asyncio.Task[None]) -> None:
        self._awaited.add(pid)
        self._labels[pid] = label
        hook.add_done_callback(lambda _: self.forget(pid))

    def forget(self, pid: int) -> None:
        """Stops tracking an actor's hook, either because it has returned or because it is itself waiting for the node to close."""
        self._labels.pop(pid, None)
        self.release(pid)

    def release(self, pid: int) -> None:
        """Stops the node from waiting any longer for this actor's hook."""
        self._awaited.discard(pid)
        self._resume_close()

    def close(self, pids: Iterable[int]) -> None:
        """Ends the given actors as the node closes. Their hooks then run concurrently."""
        self.is_closing = True  # Set this first, because another thread may call seems_closed() as soon as an actor has ended.
        with contextlib.suppress(_native.Failure):
            for pid in pids:
                _native.shut_down(self._bridge, pid)
                self._awaited.add(pid)
        self._resume_close()

    def _resume_close(self) -> None:
        if self.is_closing and not self._awaited:
            _native.resume_close(self._bridge)

    def log_cut(self) -> None:
        """Logs a warning about the hooks that are still running after the node has stopped."""
        labels = list(self._labels.values())
        lines = [f'name={json.dumps(label)} text="its on_stop() has not returned"' for label in labels[:NAMED_MAX]]
        if len(labels) > NAMED_MAX:
            lines.append(f"left_out={len(labels) - NAMED_MAX}")
        for line in lines:
            logs.log.warning("HT-NODE-CUT %s", line, extra={"event": "HT-NODE-CUT"})
