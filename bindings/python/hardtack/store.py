# SPDX-License-Identifier: Apache-2.0
"""The replicated key-value store, through the service of hardtack/kv.proto."""

import dataclasses
from collections.abc import AsyncIterator, Callable
from typing import Any, Literal

from .link import Seconds, milliseconds
from .proxy import Proxy

WAIT_MS = 10000  # of one request of a watch


@dataclasses.dataclass(frozen=True)
class Entry:
    key: str
    value: bytes
    revision: int  # of the store, when the key was last written


@dataclasses.dataclass(frozen=True)
class Change:
    kind: Literal["put", "del", "expired"]
    key: str
    value: bytes | None  # None if the key is gone
    revision: int


def _bytes(value: bytes | str) -> bytes:
    return value.encode() if isinstance(value, str) else value


def _entry(kv: dict[str, Any]) -> Entry:
    return Entry(kv["key"], kv["value"], kv["revision"])


class Store:
    """`node.store`.  Values are bytes, and a str is stored as UTF-8.  A write takes effect once."""

    def __init__(self, front: Callable[[float | None], Proxy]) -> None:
        self._front, self._patient = front(None), front(WAIT_MS / 1000 + 10)

    async def get(self, key: str) -> bytes | None:
        """Returns the key's value, or None."""
        entry = await self.entry(key)
        return entry.value if entry else None

    async def entry(self, key: str) -> Entry | None:
        """Returns the key's value with its revision, or None."""
        reply = await self._front.Get(key=key)
        return _entry(reply["kv"]) if reply["found"] else None

    async def entries(self, prefix: str = "") -> AsyncIterator[Entry]:
        """Lists the keys that begin with the prefix, in order.  Each page of 1000 is a read of its own."""
        page: dict[str, Any] = {"more": True, "next": ""}
        while page["more"]:
            page = await self._front.Range(prefix=prefix, after=page["next"], limit=1000)
            for kv in page["kvs"]:
                yield _entry(kv)

    async def put(self, key: str, value: bytes | str, *, ttl: Seconds = 0) -> int:
        """Writes the key, which ends after `ttl` if that is given.  Returns the revision of the write."""
        if value is None:
            raise TypeError("the value must be bytes or str, not None")
        reply = await self._front.Put(key=key, value=_bytes(value), ttl_ms=milliseconds(ttl, "ttl"))
        return int(reply["revision"])

    async def swap(
        self, key: str, expected: bytes | str | Entry | None, value: bytes | str | None, *, ttl: Seconds = 0
    ) -> bool:
        """Writes the key only if it is as expected, and returns whether it was.

        `expected` is its value, an Entry whose revision it must have, or None if it must not exist.
        A value of None deletes the key.
        """
        request: dict[str, Any] = {"remove": True} if value is None else {"value": _bytes(value)}
        if expected is None or isinstance(expected, Entry):
            request["expect_revision"] = expected.revision if expected else 0
        else:
            request["expect_value"] = _bytes(expected)
        reply = await self._front.CompareAndSwap(request, key=key, ttl_ms=milliseconds(ttl, "ttl"))
        return bool(reply["swapped"])

    async def delete(self, key: str) -> bool:
        """Deletes the key, and returns whether it existed."""
        return bool((await self._front.Del(key=key))["deleted"])

    async def watch(
        self, key: str | None = None, *, prefix: str | None = None, after: int | None = None
    ) -> AsyncIterator[Change]:
        """Yields each change of a key, or of the keys with a prefix, once and in order.

        It begins after the revision `after`, or else at the moment when the loop begins.
        """
        if (key is None) == (prefix is None):
            raise TypeError("watch() needs either a key or a prefix")
        if after is None:
            after = int((await self._front.Get(key=key or prefix or "-"))["revision"])
        revision = after + 1
        while True:
            reply = await self._patient.Changes(
                key=key, prefix=prefix, from_revision=revision, limit=1000, wait_ms=WAIT_MS, require_leader=True
            )
            revision = reply["next_revision"]
            for event in reply["events"]:
                kind, kv = event["kind"].lower(), event["kv"]
                yield Change(kind, kv["key"], kv["value"] if kind == "put" else None, kv["revision"])
