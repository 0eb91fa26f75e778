# SPDX-License-Identifier: Apache-2.0
"""How the items of a stream cross between Python's threads and the node's: many at a time, but in order and without waiting for more."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from unittest import mock

import hardtack
from hardtack import _native
from support import PATIENCE, Case, until


def page(number, size=0):
    return str(number).ljust(size)


def pages(count, size=0):
    return [page(number, size) for number in range(count)]


class Printer(hardtack.Actor):
    def __init__(self):
        self.gate, self.printed, self.has_ended = asyncio.Event(), 0, False

    async def pages(self, count: int, size: int = 0, end: str = "return") -> AsyncIterator[str]:
        """Yields the first page immediately, and the others once the gate is open."""
        try:
            for number in range(count):
                yield page(number, size)
                self.printed += 1
                await self.gate.wait()
            if end == "refuse":
                raise hardtack.Refused("out of paper")
            if end == "crash":
                raise KeyError("jam")
            if end in ("stop", "stop and wait"):
                self.stop()
            if end in ("wait", "stop and wait"):
                await asyncio.Event().wait()
        finally:
            self.has_ended = True

    def ping(self) -> None:
        pass


async def rest_of(stream):
    """Returns a stream's remaining items, and the class of the error that has ended it, or None."""
    items = []
    try:
        async for item in stream:
            items.append(item)
    except hardtack.Error as error:
        return items, type(error)
    return items, None


class Local(Case):
    async def begin(self, *arguments, **keywords):
        """Opens a stream, and reads its first item."""
        node, self.printer = await self.node(), Printer()
        self.proxy = node.actor(node.spawn(self.printer), Printer, timeout=PATIENCE)
        stream = self.proxy.pages.stream(*arguments, **keywords)
        self.assertEqual((await anext(stream)).strip(), "0")
        return stream

    async def print_all(self, count):
        self.printer.gate.set()
        await until(lambda: self.printer.printed == count)
        await self.proxy.ping()  # The actor sends the items before this reply.


class Reading(Local):
    async def reads_for(self, count, size):
        async with contextlib.aclosing(await self.begin(count, size, "wait")) as stream:
            await self.print_all(count)
            with mock.patch.object(_native, "ask", wraps=_native.ask) as ask:
                self.assertEqual([await anext(stream) for _ in range(count - 1)], pages(count, size)[1:])
        return ask.call_count

    async def test_one_read_fetches_the_items_that_have_arrived_and_waits_for_no_others(self):
        self.assertEqual(await self.reads_for(1 + 32, 0), 1)
        self.assertEqual(await self.reads_for(1 + 33, 0), 2)

    async def test_one_read_fetches_few_large_items(self):
        self.assertEqual(await self.reads_for(1 + 4, 40_000), 2)

    async def test_the_end_of_a_stream_follows_its_items(self):
        for end, error in ("return", None), ("refuse", hardtack.Refused):
            stream = await self.begin(10, end=end)
            await self.print_all(10)
            self.assertEqual(await rest_of(stream), (pages(10)[1:], error))

    async def test_a_reader_whose_turn_is_over_lets_the_loop_run(self):
        stream, ran = await self.begin(10), []
        await self.print_all(10)
        with mock.patch("hardtack.proxy.TURN_SECONDS", -1):
            async for item in stream:
                self.assertEqual(ran, pages(int(item))[1:])
                asyncio.get_running_loop().call_soon(ran.append, item)
