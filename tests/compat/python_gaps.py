# SPDX-License-Identifier: Apache-2.0
"""A subprocess whose actor "ticks" publishes, or subscribes and stops reading until it is told to go on."""
import asyncio
import contextlib
import dataclasses
import os

import hardtack


@dataclasses.dataclass
class Tick:
    number: int
    padding: str = "x" * 8000


class Ticks(hardtack.Actor):
    def __init__(self) -> None:
        self.sent, self.latest, self.gaps = 0, 0, 0
        self.may_read = asyncio.Event()
        self.reading: asyncio.Task[None] | None = None

    def send(self, count: int) -> int:
        for _ in range(count):
            self.sent += 1
            self.publish("ticks", Tick(self.sent))
        return self.sent

    def listen(self) -> None:
        self.reading = asyncio.create_task(self._read())

    def resume(self) -> None:
        self.may_read.set()

    def state(self) -> list[int]:
        return [os.getpid(), self.latest, self.gaps]

    async def _read(self) -> None:
        while True:
            with contextlib.suppress(hardtack.Overloaded):
                async for tick in self.node.subscribe("ticks", Tick):
                    self.latest = tick.number
                    await self.may_read.wait()
            self.gaps += 1


async def main() -> None:
    async with hardtack.Node() as node:
        node.spawn(Ticks(), name="ticks")
        await node.serve()


asyncio.run(main())
