# SPDX-License-Identifier: Apache-2.0
"""Runs a callback as one of an actor's handlers whenever a socket is readable.

A task that reads a socket may be holding bytes that are not yet reflected in the actor's state, so an upgrade would lose them. A callback
avoids this, because the state is saved only between handlers.
"""

import contextlib
import contextvars
import socket
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .link import INFINITE, Call
from .schema import EMPTY, NONE
from .service import MethodType

if TYPE_CHECKING:
    from .runner import Runner


class Watch(MethodType):
    """One watched socket. The loop does not poll the socket while its callback is queued or running."""

    def __init__(self, runner: Runner, sock: socket.socket, callback: Callable[[], Any]) -> None:
        super().__init__("Watch", EMPTY, NONE)
        self.implement(getattr(callback, "__name__", "a socket's callback"), callback)
        self._runner, self._socket, self._callback = runner, sock, callback
        self._fd = sock.fileno()
        self._call: Call | None = None
        self._is_armed = False

    def arm(self) -> None:
        runner = self._runner
        if runner.link.watches.get(self._fd) is not self or self._call is not None:
            return
        if self._socket.fileno() < 0:
            self.close()
        elif not runner.is_saving:
            contextvars.Context().run(runner.link.loop.add_reader, self._fd, self._ready)
            self._is_armed = True

    def disarm(self) -> None:
        """Stops polling the socket. If the socket has been closed, its file descriptor may have been reused by now."""
        if self._is_armed:
            self._is_armed = False
            with contextlib.suppress(RuntimeError):  # The descriptor now belongs to an asyncio transport.
                self._runner.link.loop.remove_reader(self._fd)

    def close(self) -> None:
        self.disarm()
        del self._runner.link.watches[self._fd], self._runner.watches[self._socket]
        if self._call is not None and self._call.task is None:
            self._call.cancelled = True

    def _ready(self) -> None:
        self.disarm()
        self._call = Call(self._runner, 0, self, b"", INFINITE, None)
        self._call.is_message = False
        self._runner.enqueue(self._call)

    def invoke(self, handler: object, data: bytes, is_post: bool = False, is_vouched: bool = False) -> Any:
        return self._callback()

    def encode_reply(self, value: Any) -> bytes:
        return b""

    def finished(self) -> None:
        self._call = None
        self.arm()


def watch(runner: Runner, sock: socket.socket, callback: Callable[[], Any] | None) -> None:
    if not isinstance(sock, socket.socket) or not (callback is None or callable(callback)):
        raise TypeError("watch() needs a socket, and a function or None")
    if callback is not None and sock.fileno() < 0:
        raise ValueError("the socket is closed")
    # Close any existing watch. One found by descriptor belongs to another actor, or to an earlier socket with the same number.
    if old := runner.watches.get(sock) or runner.link.watches.get(sock.fileno()):
        old.close()
    if callback is not None:
        new = runner.watches[sock] = runner.link.watches[sock.fileno()] = Watch(runner, sock, callback)
        new.arm()
