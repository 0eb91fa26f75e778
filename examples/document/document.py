# SPDX-License-Identifier: Apache-2.0
"""Shared text documents.  The entity document/ID stores each browser tab's Yjs updates as rows, and relays them to the other tabs."""
import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass

import hardtack
import pycrdt  # type: ignore[import-not-found, unused-ignore]
from hardtack import uint32

PART_BYTES = 45 * 1024  # Even in base64, a part of this size fits in a 64 KiB client message.
SNAPSHOT_PART_BYTES = 512 * 1024  # A part of this size is within the limit on what one call may change.
PARTS_MAX, NEWS_MAX, CURSOR_BYTES_MAX = 128, 1000, 2000
EDITS_PER_SNAPSHOT = 1000


@dataclass
class Part:
    data: bytes
    more: bool  # True if the update continues in the next part.


@dataclass
class News:
    update: bytes = b""
    more: bool = False  # True if the update continues in the next News message.
    cursor: bytes = b""
    gone: uint32 = 0  # the id of a tab that has left, or 0
    node: str = ""  # The hosting node.  Set only in the message that completes a joining tab's copy of the document.


class Document(hardtack.Entity):
    # Row keys have the form GENERATION/UPDATE/PART.  Update 0 of a generation is a snapshot of all earlier generations.
    parts = hardtack.Rows(str, Part)
    oldest: int = 0  # the first generation that has rows
    generation: int = 0
    begun: int = 0  # the number of updates whose first part has arrived
    edits: int = 0  # the number of updates that have arrived in full

    def __init__(self) -> None:
        self._doc = pycrdt.Doc()
        self._edits = 0  # the number of edits applied to _doc
        self._loading = asyncio.Lock()
        self._snapshots: dict[int, bytes] = {}  # the snapshot currently being stored, keyed by its generation
        self._tabs: dict[int, asyncio.Queue[News]] = {}
        self._cursors: dict[int, bytes] = {}

    async def join(self, tab: uint32, vector: bytes = b"") -> AsyncIterator[News]:
        """Streams the changes that the tab is missing according to its state vector, and then the other tabs' edits and cursors."""
        await self._load()
        first = [News(self._doc.get_update(vector or None), node=self.node.name), *(News(cursor=c) for c in self._cursors.values())]
        queue = self._tabs[tab] = asyncio.Queue()
        try:
            while queue.qsize() < NEWS_MAX:  # A tab that falls this far behind may have missed news, and must rejoin.
                news = first.pop(0) if first else await queue.get()
                *parts, last = [news.update[at:at + PART_BYTES] for at in range(0, len(news.update) or 1, PART_BYTES)]
                for part in parts:
                    yield News(part, more=True)
                yield News(last, cursor=news.cursor, gone=news.gone, node=news.node)
        finally:
            if self._tabs.get(tab) is queue:  # Skip the cleanup if the tab has already opened a new stream.
                del self._tabs[tab]
                self._cursors.pop(tab, None)
                self._tell(tab, News(gone=tab))

    async def edit(self, tab: uint32, data: bytes, more: bool = False, update: int = 0, part: uint32 = 0) -> int:
        """Stores one part of an update.  Returns the `update` number to pass with the remaining parts, or 0 if the tab must start over."""
        if len(data) > PART_BYTES or part >= PARTS_MAX:
            raise hardtack.BadArguments(f"an edit has at most {PARTS_MAX} parts of {PART_BYTES} bytes")
        await self._load()
        if part == 0:
            update = self.begun + 1
        elif update <= 0 or not await self._awaits(update, part):
            return 0
        if not more:
            earlier = await self.parts.list(prefix=self._prefix(update), limit=part)
            self._apply(tab, b"".join(stored.data for _, stored in earlier) + data)
        self.begun = max(self.begun, update)
        self.parts[self._key(update, part)] = Part(data, more)
        return update

    def point(self, tab: uint32, cursor: bytes) -> None:
        if len(cursor) > CURSOR_BYTES_MAX:
            raise hardtack.BadArguments(f"a cursor has at most {CURSOR_BYTES_MAX} bytes")
        if tab in self._tabs:
            self._cursors[tab] = cursor
            self._tell(tab, News(cursor=cursor))

    async def compact(self, generation: int = 0, part: int = 0) -> None:
        """Stores one part of a snapshot and schedules the next.  The old rows are deleted only when the last part is stored."""
        await self._load()
        if generation not in self._snapshots:  # Start a new snapshot.  This also starts over if the entity has moved.
            self.generation += 1
            self._snapshots, part = {self.generation: self._doc.get_update()}, 0
        snapshot, end = self._snapshots[self.generation], (part + 1) * SNAPSHOT_PART_BYTES
        self.parts[self._key(0, part)] = Part(snapshot[end - SNAPSHOT_PART_BYTES:end], more=end < len(snapshot))
        if end < len(snapshot):
            self.post(self.compact, self.generation, part + 1, name="compact")
        else:
            for old in range(self.oldest, self.generation):
                self.parts.clear(f"{old:010}/")
            self.oldest, self._snapshots = self.generation, {}

    def _prefix(self, update: int) -> str:
        return f"{self.generation:010}/{update:012}/"

    def _key(self, update: int, part: int) -> str:
        return f"{self._prefix(update)}{part:04}"

    async def _awaits(self, update: int, part: int) -> bool:
        last = await self.parts.list(prefix=self._prefix(update), reverse=True, limit=1)
        return any(key == self._key(update, part - 1) and stored.more for key, stored in last)

    async def _load(self) -> None:
        """Rebuilds _doc from the rows if its edit count differs from the stored one, as it does in a new object or after a bad update."""
        # Other handlers can run while a stream is reading rows, so we need a lock to keep them from changing those rows.
        async with self._loading:
            if self._edits != self.edits:
                doc, updates = pycrdt.Doc(), dict[str, list[bytes]]()
                for key, part in await self.parts.list():
                    (parts := updates.setdefault(key.rpartition("/")[0], [])).append(part.data)
                    if not part.more:
                        doc.apply_update(b"".join(parts))
                self._doc, self._edits = doc, self.edits

    def _apply(self, tab: int, update: bytes) -> None:
        self._edits += 1  # Count the edit first, so that _load() rebuilds _doc if a bad update is partly applied.
        try:
            self._doc.apply_update(update)
        except ValueError:
            raise hardtack.BadArguments("that is no update of Yjs") from None
        self.edits += 1
        if self.edits % EDITS_PER_SNAPSHOT == 0:
            self.post(self.compact, name="compact")
        self._tell(tab, News(update))  # Tabs receive the edit only after it has been stored.

    def _tell(self, sender: int, news: News) -> None:
        for tab, queue in self._tabs.items():
            if tab != sender and queue.qsize() <= NEWS_MAX:
                queue.put_nowait(news)


async def main() -> None:
    async with hardtack.Node() as node:
        node.host(Document)
        await node.serve()


if __name__ == "__main__":
    asyncio.run(main())
