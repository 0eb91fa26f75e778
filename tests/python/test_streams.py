# SPDX-License-Identifier: Apache-2.0
"""How the items of a stream cross between Python's threads and the node's: many at a time, but in order and without waiting for more."""

import asyncio
import contextlib
import threading
from collections.abc import AsyncIterator, Iterator
from unittest import mock

import hardtack
import hardtack.blocking
from hardtack import _native
from support import PATIENCE, Case, address, settings, until


def page(number, size=0):
    return str(number).ljust(size)


def pages(count, size=0):
    return [page(number, size) for number in range(count)]


class Printer(hardtack.Actor):
    def __init__(self):
        self.gate, self.printed, self.has_ended = asyncio.Event(), 0, False
        Printer.latest = self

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


class Credit(Local):
    async def batches_for(self, count, size, other_streams=0):
        stream = await self.begin(count, size)
        for _ in range(other_streams):
            await anext(other := self.proxy.pages.stream(1, end="wait"))
            self.addCleanup(lambda other=other: None)  # This keeps the stream open.
        with mock.patch.object(_native, "more", wraps=_native.more) as more:
            self.printer.gate.set()
            self.assertEqual(await rest_of(stream), (pages(count, size)[1:], None))
        return more.call_count

    async def test_only_the_small_items_of_an_only_stream_are_sent_without_a_round_trip(self):
        self.assertEqual(await self.batches_for(1 + 10, 3000), 0)
        self.assertEqual(await self.batches_for(1 + 10, 5000), 10)
        self.assertEqual(await self.batches_for(1 + 10, 0, other_streams=1), 10)

    async def test_a_writer_stays_within_the_window_of_its_reader(self):
        async with contextlib.aclosing(await self.begin(10_000)):
            await self.print_all(64)
            for _ in range(20):
                await self.proxy.ping()
            self.assertEqual(self.printer.printed, 64)
        await until(lambda: self.printer.has_ended)

    async def test_a_writer_whose_turn_is_over_lets_the_loop_run(self):
        with mock.patch("hardtack.runner.TURN_SECONDS", -1):
            stream, seen = await self.begin(10), set()
            self.printer.gate.set()
            while not self.printer.has_ended:
                seen.add(self.printer.printed)
                await asyncio.sleep(0)
        self.assertLessEqual(set(range(1, 10)), seen)
        self.assertEqual(await rest_of(stream), (pages(10)[1:], None))

    def test_an_item_is_sent_before_its_generator_continues(self):
        read, waits = threading.Semaphore(0), []

        class Lockstep(hardtack.Actor):
            def in_a_thread(self) -> Iterator[int]:
                for number in range(10):
                    yield number
                    waits.append(read.acquire(timeout=PATIENCE))

            async def on_the_loop(self) -> AsyncIterator[int]:
                for number in range(10):
                    yield number
                    waits.append(read.acquire(timeout=PATIENCE))

        with hardtack.blocking.Node(**settings()) as node, hardtack.blocking.Node(**settings(peers=[address(node)])) as reader:
            proxy = reader.actor(node.spawn(Lockstep()), Lockstep, timeout=PATIENCE)
            for method in proxy.in_a_thread, proxy.on_the_loop:
                self.assertEqual([read.release() or number for number in method.stream()], list(range(10)))
        self.assertEqual(waits, [True] * 20)


class Sink(hardtack.Actor):
    @hardtack.cast
    def pour(self, data: bytes) -> None:
        pass


class FullLink(Case):
    """The server's link to the client is full while a stream spends its credit."""

    COUNT, SIZE = 20, 3000

    async def relay(self, to):
        """Starts a TCP relay to a node, and returns its address. It passes on that node's data only while `flows` is set."""

        async def copy(reader, writer, flows=None):
            self.ends.append(writer)
            with contextlib.suppress(ConnectionError), contextlib.closing(writer):
                while data := await reader.read(65536):
                    if flows:
                        await flows.wait()
                    writer.write(data)

        async def connect(reader, writer):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", to.port)
            await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer, self.flows))

        self.flows, self.ends = asyncio.Event(), []
        self.flows.set()
        self.listener = await asyncio.start_server(connect, "127.0.0.1", 0)
        self.addCleanup(self.listener.close)
        return f"127.0.0.1:{self.listener.sockets[0].getsockname()[1]}"

    async def hold(self, end, count=COUNT):
        """Returns a stream whose generator has yielded COUNT items, of which only the first has been sent."""
        self.server = await self.node(outbox_bytes=16384, silence=2 * PATIENCE, resume=False)
        client = await self.node(peers=[await self.relay(self.server)], silence=2 * PATIENCE)
        self.addCleanup(self.flows.set)
        supervisor = await self.server.supervise(hardtack.Child(Printer, restart="temporary"))
        self.ref, self.printer = await supervisor.child("Printer", timeout=PATIENCE), Printer.latest
        stream = client.actor(self.ref, Printer, timeout=PATIENCE).pages.stream(count, self.SIZE, end)
        await anext(stream)

        self.flows.clear()
        sink = self.server.actor(client.spawn(Sink()), Sink, timeout=0.2)
        for size in 8000, 1000:
            with self.assertRaises(hardtack.Busy):
                while True:
                    await sink.pour.cast(bytes(size))
        self.printer.gate.set()
        await until(lambda: self.printer.printed >= self.COUNT)
        await self.server.inspect(self.ref, timeout=PATIENCE)
        return stream

    async def check(self, end, error, count=COUNT):
        stream = await self.hold(end, count)
        self.flows.set()
        self.assertEqual(await rest_of(stream), (pages(count, self.SIZE)[1:], error))

    async def test_held_items_precede_later_ones_and_the_end(self):
        await self.check("return", None)
        await self.check("return", None, count=300)

    async def test_held_items_precede_an_error(self):
        await self.check("refuse", hardtack.Refused)

    async def test_held_items_precede_the_crash_that_their_stream_causes(self):
        await self.check("crash", hardtack.Failed)
        await self.server.monitor(self.ref)

    async def test_held_items_precede_the_stop_of_their_actor(self):
        await self.check("stop", None)
        await self.server.monitor(self.ref)

    async def test_held_items_precede_the_stop_of_their_node(self):
        stream = await self.hold("return")
        closing = asyncio.create_task(self.server.close())
        await until(lambda: self.server.is_stopping)
        self.flows.set()
        self.assertEqual(await rest_of(stream), (pages(self.COUNT, self.SIZE)[1:], None))
        await closing

    async def test_a_reader_that_leaves_releases_the_stop(self):
        stream = await self.hold("stop and wait")
        await stream.aclose()
        await self.server.monitor(self.ref)

    async def test_a_lost_link_releases_the_stop_and_fails_the_stream(self):
        stream = await self.hold("stop")
        self.listener.close()
        for end in self.ends:
            end.transport.abort()
        await self.server.monitor(self.ref)
        self.assertEqual(await rest_of(stream), ([], hardtack.NodeDown))

    async def test_a_kill_drops_held_items_and_fails_the_stream(self):
        stream = await self.hold("return")
        self.server.kill(self.ref)
        await self.server.monitor(self.ref)
        self.flows.set()
        self.assertEqual(await rest_of(stream), ([], hardtack.NoActor))
