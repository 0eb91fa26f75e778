# SPDX-License-Identifier: Apache-2.0
"""The clock that entities use to schedule their posts. Tests can move it forward."""

import datetime
import functools
from typing import Annotated

from . import _native, errors, service
from .link import Link, translated
from .schema import Field, Ref, uint64

EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
DECLARING_GROUP = "hardtack.jobs.declaring"  # see HTE_DECLARING_GROUP in addons/entity/base/advance_call.h


class Manager:
    """A stub that declares the method of the hardtack.entities actor that advances the clock."""

    def ht_advance(self, ms: Annotated[uint64, Field(1)] = 0) -> None:
        raise NotImplementedError


@functools.cache
def _method() -> service.MethodType:
    return service.of_hints(Manager).method("HtAdvance")


def now(link: Link) -> datetime.datetime:
    """Returns the current time on the clock that schedules posts. May be called from any thread."""
    with translated():
        return EPOCH + datetime.timedelta(milliseconds=_native.now(link.bridge))


async def advance(link: Link, ms: int, timeout_ms: int) -> None:
    runner = link.running()
    if runner is not None and runner.id:
        raise RuntimeError("an entity cannot advance the clock, which waits until all entities have answered")
    with translated():
        workers = [Ref(*row) for row in _native.members(link.bridge, DECLARING_GROUP)]
    if link.hosted or workers:
        link.announce()  # Otherwise, a subprocess would neither make its entity types available nor take jobs until serve().
    request = _method().encode_request((ms,), {})
    for worker in workers:
        code, data = await link.ask(_native.CALL, link.destination(worker), _method(), request, timeout_ms)
        if code:
            raise errors.from_code(code, data, "waiting for a worker to start and to reach the host of its queue")
    code, data = await link.ask(_native.CALL, link.destination(":hardtack.entities"), _method(), request, timeout_ms)
    if code:
        error = errors.from_code(code, data, "advancing the clock")
        if isinstance(error, errors.Denied | errors.NoMethod | errors.NoActor):
            raise errors.Unsupported(str(error))
        raise error
