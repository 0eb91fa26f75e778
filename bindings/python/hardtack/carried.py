# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: BLE001
"""Saves and restores *carried* actors (those whose class has `carried=True`) across an upgrade of their subprocess."""

import array
import asyncio
import contextlib
import dataclasses
import functools
import socket
import struct
import time

from . import _native, schema
from .actors import Actor
from .link import Link
from .starts import LateRunner, Origin

SAVED = struct.Struct("=II")  # the layout of `struct saved` in native/carry.c
IDLE_WAIT, IDLE_PAUSE = 5.0, 0.002  # how long a save waits for handlers to return, and the polling interval, in seconds


@dataclasses.dataclass(frozen=True)
class Saved:
    """Describes the origin of a restored state. It is passed to the method marked with @on_restore."""

    version: int  # the version of the class that saved the state
    rolled_back: bool  # True if new code ran with this state and crashed, in which case it may have used the sockets


@dataclasses.dataclass
class _Socket:
    attribute: str
    timeout: float | None


@dataclasses.dataclass
class _Envelope:
    """Everything that is saved about an actor for the new process, which may be running a later release of this package."""

    state: bytes
    sockets: list[_Socket]  # in the same order as the file descriptors
    crashes: bool
    label: str
    is_background: bool = False


class CarriedRunner(LateRunner):
    """The runner of a carried actor.

    Once the actor has been saved or restored, it is frozen and runs no handlers until the upgrade has succeeded or failed.
    """

    def __init__(self, link: Link, served: Actor | type[Actor], ref: schema.Ref, label: str, origin: Origin) -> None:
        super().__init__(link, served, ref, label, origin)
        self._resumed = asyncio.Event()
        self._is_guest = False  # True while the sockets belong to an actor in another process; we may then only close them

    def resume(self) -> None:
        self.is_frozen = self.is_saving = self._is_guest = False
        self._resumed.set()
        for watch in list(self.watches.values()):
            watch.arm()

    def _sockets(self) -> dict[str, socket.socket]:
        found = {name: getattr(self.served, name, None) for name in self._shape.sockets}
        return {name: value for name, value in found.items() if value is not None}

    def end(self, *, drained: bool, carried: bool = False) -> None:
        self._is_guest |= carried
        super().end(drained=drained, carried=carried)
        if self._is_guest:
            for sock in self._sockets().values():
                sock.close()

    def _prepare_stop(self) -> bool:
        return not self._is_guest and super()._prepare_stop()

    # ---- the old process -----------------------------------------------------

    def save(self) -> None:
        self.is_saving = True
        for watch in self.watches.values():
            watch.disarm()
        self._start_hook(self._run_save())

    def _pack(self) -> tuple[bytes, bytes]:
        """Returns the encoded _Envelope, and the file descriptors of the actor's open sockets as an array of C ints."""
        for name, sock in self._sockets().items():
            if type(sock) is not socket.socket:  # A subclass could lose state, such as its TLS keys.
                raise TypeError(f"{name} is a {type(sock).__name__}, but only a plain socket can be carried")
        sockets = {name: sock for name, sock in self._sockets().items() if sock.fileno() >= 0}
        rows = [_Socket(name, sock.gettimeout()) for name, sock in sockets.items()]
        envelope = _Envelope(self._shape.save(self.served), rows, self.crashes, self.shown_as, self.is_background)
        fds = array.array("i", (sock.fileno() for sock in sockets.values()))
        return _native.encode(schema.dataclass_type(_Envelope).native, envelope), fds.tobytes()

    async def _run_save(self) -> None:
        """Waits for the actor's handlers to finish, passes its state or an error to the library, and freezes the actor."""
        end = time.monotonic() + IDLE_WAIT
        with contextlib.suppress(_native.Failure):
            try:
                while not self.ended and (self._waiting or self._room != self.served.concurrency):
                    if time.monotonic() > end:
                        raise TimeoutError("a handler has not returned")
                    await asyncio.sleep(IDLE_PAUSE)
                if not self.ended:
                    _native.saved(self.link.bridge, self.pid, False, *self._pack())
            except Exception as error:
                _native.saved(self.link.bridge, self.pid, True, self._report(error, "the save")[1].encode())
        self.is_frozen = True

    # ---- the new process -----------------------------------------------------

    async def _unpack(self, saved: Saved, sockets: list[socket.socket], data: bytes) -> None:
        envelope: _Envelope = _native.decode(schema.dataclass_type(_Envelope).native, data)
        self._shape.load(self.served, envelope.state)
        for row, sock in zip(envelope.sockets, sockets, strict=True):
            if row.attribute in self._shape.sockets:
                sock.settimeout(row.timeout)
                vars(self.served)[row.attribute] = sock
            else:
                sock.close()
        self.crashes, self.shown_as = envelope.crashes, self.shown_as or envelope.label
        self.is_background |= envelope.is_background
        if attribute := self._shape.roles.get("restore"):
            await self._call_hook(functools.partial(getattr(self.served, attribute), saved))

    async def _restore(self, count: int, data: bytes) -> None:
        """Rebuilds the actor from its saved state and `count` sockets, reports the result, and waits to be resumed.

        If the restore fails, the library either ends the actor or, if a rollback needs the actor, lets it start from scratch.
        """
        fds, self._is_guest = array.array("i"), True
        state_at = SAVED.size + count * fds.itemsize
        fds.frombytes(data[SAVED.size : state_at])
        version, rolled_back = SAVED.unpack_from(data)
        sockets: list[socket.socket] = []
        constructed, failure = None, b""
        try:
            sockets += (socket.socket(fileno=fd) for fd in fds)
            await self._construct(None)
            constructed = dict(vars(self.served))
            await self._unpack(Saved(version, bool(rolled_back)), sockets, data[state_at:])
        except Exception as error:
            failure = self._report(error, "the restore")[1].encode()
            for sock in sockets:
                sock.close()
            if constructed is not None:
                vars(self.served).clear()
                vars(self.served).update(constructed)
        self.is_frozen = True
        _native.restored(self.link.bridge, self.pid, bool(failure), failure)
        await self._resumed.wait()

    async def _start(self, kind: int, code: int, data: bytes) -> None:
        if kind == _native.RESTORE:
            await self._restore(code, data)
        await super()._start(kind, code, data)


def runner_class(cls: type[Actor]) -> type[LateRunner]:
    return LateRunner if cls._hardtack_carry is None else CarriedRunner
