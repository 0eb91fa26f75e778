# SPDX-License-Identifier: Apache-2.0
"""The entity of ../plugins/feed.proto in Python."""
import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass

import hardtack


@dataclass
class Place:
    n: int


class Feed(hardtack.Entity, shards=6):
    count: int = 0

    def __init__(self) -> None:
        self._changed = asyncio.Event()

    def add(self, n: int) -> Place:
        self.count += n
        self._changed.set()
        self._changed.clear()
        return Place(self.count)

    async def follow(self, n: int) -> AsyncIterator[Place]:
        while True:
            while n >= self.count:
                await self._changed.wait()
            n += 1
            yield Place(n)

    async def refuse(self, n: int) -> AsyncIterator[Place]:
        yield Place(n)
        raise hardtack.NoActor("no such place")


async def main() -> None:
    async with hardtack.Node() as node:
        node.host(Feed)
        await node.serve()


asyncio.run(main())
