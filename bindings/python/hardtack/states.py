# SPDX-License-Identifier: Apache-2.0
"""Reads the stored states of entities, through the service Data of hardtack/entity.proto."""

import dataclasses
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Annotated, Any, TypeVar

from . import errors
from .actors import Actor, Entity, shape_of
from .link import INFINITE, Seconds, check_name
from .schema import Field, uint32

if TYPE_CHECKING:
    from .node import Node

E = TypeVar("E", bound=Entity)
PAGE = 500


@dataclasses.dataclass
class Entry:
    id: Annotated[str, Field(1)] = ""
    data: Annotated[bytes, Field(2)] = b""
    fault: Annotated[str, Field(3)] = ""


@dataclasses.dataclass
class Page:
    entries: Annotated[list[Entry], Field(1)]
    last: Annotated[str, Field(2)] = ""
    more: Annotated[bool, Field(3)] = False
    version: Annotated[uint32, Field(5)] = 0


class Data(Actor):
    """The part of the service that reads."""

    def scan(
        self,
        type: Annotated[str, Field(1)],
        after: Annotated[str, Field(2)] = "",
        prefix: Annotated[str, Field(3)] = "",
        id: Annotated[str, Field(4)] = "",
        limit: Annotated[uint32, Field(5)] = 0,
    ) -> Page:
        raise NotImplementedError


async def _scan(node: "Node", cls: type[Entity], timeout: Seconds | None, **request: Any) -> Page:
    if not isinstance(cls, type) or not issubclass(cls, Entity) or cls is Entity:
        raise TypeError(f"reading states needs a subclass of hardtack.Entity, not {cls!r}")
    name, version = cls._hardtack_name, cls._hardtack_options[0]
    if name in node._link.hosted:
        node._link.announce()  # In a subprocess, the type would otherwise wait for serve().
    try:
        page: Page = await node.actor("hardtack.entities", Data, timeout=timeout, tries=INFINITE - 1).scan(name, **request)
    except errors.NoMethod:
        raise errors.Unsupported("reading states needs a node of release 0.4.0 or later") from None
    if page.version > version:
        raise errors.Unsupported(f"{name} has version {page.version}, but {cls.__name__} here has version {version}")
    return page


def _load(cls: type[E], entry: Entry) -> E:
    name = f"{cls._hardtack_name}/{entry.id}"
    if entry.fault:
        raise errors.Corrupt(f"{name} cannot be read: {entry.fault}")
    entity = object.__new__(cls)
    try:
        shape_of(cls).load(entity, entry.data)
    except (ValueError, TypeError) as error:
        raise errors.Corrupt(f"{name} cannot be read: {error}") from error
    return entity


async def read_state(node: "Node", cls: type[E], id: str, timeout: Seconds | None) -> E | None:
    page = await _scan(node, cls, timeout, id=check_name(id, "an id"))
    return _load(cls, page.entries[0]) if page.entries else None


async def read_states(node: "Node", cls: type[E], prefix: str, timeout: Seconds | None) -> AsyncIterator[tuple[str, E]]:
    page = Page([], more=True)
    while page.more:
        page = await _scan(node, cls, timeout, after=page.last, prefix=prefix, limit=PAGE)
        for entry in page.entries:
            yield entry.id, _load(cls, entry)
