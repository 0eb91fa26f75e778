# SPDX-License-Identifier: Apache-2.0
"""Shared text documents.  document/ID stores the Yjs updates of its tabs as rows, and passes them on to the other tabs."""
import asyncio
import sys
from collections.abc import AsyncIterator
from dataclasses import dataclass

import hardtack
import pycrdt  # type: ignore[import-not-found, unused-ignore]
from hardtack import uint32

PART_BYTES = 45 * 1024  # In base64, this fits into a client's message of 64 KiB.
SNAPSHOT_PART_BYTES = 512 * 1024  # This fits into the changes of one call.
PARTS_MAX, NEWS_MAX, CURSOR_BYTES_MAX = 128, 1000, 2000
EDITS_PER_SNAPSHOT = 1000


@dataclass
class Part:
    data: bytes
    more: bool  # The update goes on in the next part.


@dataclass
class News:
    update: bytes = b""
    more: bool = False  # The update goes on in the next item.
    cursor: bytes = b""
    gone: uint32 = 0  # the tab that has left
    node: str = ""  # It is set when a tab that joins has got the whole document.


class Document(hardtack.Entity):
    # A key is GENERATION/UPDATE/PART.  Update 0 of a generation is a snapshot of all earlier generations.
    parts = hardtack.Rows(str, Part)
    oldest: int = 0  # the first generation that has rows
    generation: int = 0
    begun: int = 0  # the number of updates whose first part has come
    edits: int = 0  # the number of those that are complete

    def __init__(self) -> None:
        self._doc = pycrdt.Doc()
        self._edits = 0  # how many edits _doc has
        self._loading = asyncio.Lock()
        self._snapshots: dict[int, bytes] = {}  # the one that is being stored, by its generation
        self._tabs: dict[int, asyncio.Queue[News]] = {}
        self._cursors: dict[int, bytes] = {}

    async def join(self, tab: uint32, vector: bytes = b"") -> AsyncIterator[News]:
        """Sends what the tab's state vector lacks, and then the edits and cursors of the others."""
        await self._load()
        first = [News(self._doc.get_update(vector or None), node=self.node.name), *(News(cursor=c) for c in self._cursors.values())]
        queue = self._tabs[tab] = asyncio.Queue()
        try:
            while queue.qsize() < NEWS_MAX:  # A tab that is so far behind may have missed news, and must join again.
                news = first.pop(0) if first else await queue.get()
                *parts, last = [news.update[at:at + PART_BYTES] for at in range(0, len(news.update) or 1, PART_BYTES)]
                for part in parts:
                    yield News(part, more=True)
                yield News(last, cursor=news.cursor, gone=news.gone, node=news.node)
        finally:
            if self._tabs.get(tab) is queue:  # The tab's next stream may have begun already.
                del self._tabs[tab]
                self._cursors.pop(tab, None)
                self._tell(tab, News(gone=tab))

    async def edit(self, tab: uint32, data: bytes, more: bool = False, update: int = 0, part: uint32 = 0) -> int:
        """Stores one part of an update.  Returns the `update` for its further parts, or 0 if the tab must begin it again."""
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
        """Stores one part of a snapshot, and posts the next.  The earlier rows go only with the last part."""
        await self._load()
        if generation not in self._snapshots:  # This also begins again after a move.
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
        """Builds _doc from the rows if the two counts differ, as they do after a wake or an edit that was taken back."""
        async with self._loading:  # A stream has no turn while it reads, so this keeps the handlers from changing the rows.
            if self._edits != self.edits:
                doc, updates = pycrdt.Doc(), dict[str, list[bytes]]()
                for key, part in await self.parts.list(limit=sys.maxsize):
                    (parts := updates.setdefault(key.rpartition("/")[0], [])).append(part.data)
                    if not part.more:
                        doc.apply_update(b"".join(parts))
                self._doc, self._edits = doc, self.edits

    def _apply(self, tab: int, update: bytes) -> None:
        self._edits += 1  # This comes first, because a bad update may be applied in part.
        try:
            self._doc.apply_update(update)
        except ValueError:
            raise hardtack.BadArguments("that is no update of Yjs") from None
        self.edits += 1
        if self.edits % EDITS_PER_SNAPSHOT == 0:
            self.post(self.compact, name="compact")
        self._tell(tab, News(update))  # No tab sees the edit before it is stored.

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
