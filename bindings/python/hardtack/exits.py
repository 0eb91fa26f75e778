# SPDX-License-Identifier: Apache-2.0
"""The ends of actors, as monitors and links report them."""

import asyncio
import collections
import contextlib
import dataclasses
import struct

from .schema import Ref

WIRE_REF = struct.Struct("=16sQ")  # struct htpy_wire_ref
REMEMBERED_MAX = 4096  # children that have ended
LATE_END_WAIT = 1.0  # seconds by which a child's end may come after the answer that it does not exist


@dataclasses.dataclass(frozen=True)
class Exit:
    """Why an actor has ended.  `kind` is a name such as "normal", "killed" or "noconnection"."""

    kind: str
    reason: str


def ref_of(data: bytes) -> Ref:
    return Ref(*WIRE_REF.unpack_from(data))


def exit_of(data: bytes) -> Exit:
    kind, _, reason = data.decode(errors="replace").partition(" ")
    return Exit(kind, reason)


def link_exit_of(data: bytes) -> tuple[Ref, Exit]:
    return ref_of(data), exit_of(data[WIRE_REF.size :])


class ChildEnds:
    """Remembers why the children of spawn_on() have ended, because they may end before monitor() is called."""

    def __init__(self) -> None:
        self._ends: dict[Ref, asyncio.Future[Exit | None]] = {}
        self._ended: collections.deque[Ref] = collections.deque()

    def expect(self, ref: Ref) -> None:
        self._ends[ref] = asyncio.get_running_loop().create_future()

    def record(self, ref: Ref, code: int, data: bytes) -> None:
        """An error means that the actor which has spawned the child has ended first."""
        self._ends[ref].set_result(None if code else exit_of(data))
        self._ended.append(ref)
        if len(self._ended) > REMEMBERED_MAX:
            del self._ends[self._ended.popleft()]

    async def improve(self, target: str | Ref, why: Exit) -> Exit:
        """Replaces "noproc" by the true reason, if that is known."""
        if why.kind == "noproc" and isinstance(target, Ref) and target in self._ends:
            with contextlib.suppress(TimeoutError):
                return await asyncio.wait_for(asyncio.shield(self._ends[target]), LATE_END_WAIT) or why
        return why
