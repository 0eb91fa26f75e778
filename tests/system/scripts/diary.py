# SPDX-License-Identifier: Apache-2.0
"""A subprocess that hosts the type "diary" of ../plugins/diary.proto."""
import asyncio
from dataclasses import dataclass

import hardtack


@dataclass
class Summary:
    title: str
    count: hardtack.int32
    size: hardtack.int32


class Diary(hardtack.Entity, shards=4):
    title: str = ""
    lines = hardtack.Rows(str, bytes)

    def fill(self, prefix: str, count: int, size: int) -> None:
        for n in range(count):
            self.lines[f"{prefix}{n:06}"] = bytes([n % 256]) * size

    def name(self, title: str) -> None:
        self.title = title

    def clear(self, prefix: str = "") -> None:
        self.lines.clear(prefix)

    async def sum(self) -> Summary:
        summary, after = Summary(self.title, 0, 0), None
        while rows := await self.lines.list(after=after, limit=1000):
            summary.count += len(rows)
            summary.size += sum(len(value) for _, value in rows)
            after = rows[-1][0]
        return summary


async def main() -> None:
    async with hardtack.Node() as node:
        node.host(Diary)
        await node.serve()


asyncio.run(main())
