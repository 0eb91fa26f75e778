# SPDX-License-Identifier: Apache-2.0
"""Which threads do the work of a blocking node: the caller's own, the event loop's, or those of the pool."""

import asyncio
import contextlib
import itertools
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import hardtack
import hardtack.blocking
from hardtack import _native
from support import PATIENCE, Case, address, folder, settings, until


class Clerk(hardtack.Actor):
    def __init__(self):
        self.began, self.gate, self.notes = threading.Semaphore(0), threading.Event(), []

    def echo(self, number: int) -> int:
        return number

    def fail(self) -> None:
        raise KeyError("on purpose")

    def count(self, below: int) -> Iterator[int]:
        yield from range(below)

    @hardtack.cast
    def note(self, number: int) -> None:
        self.gate.wait(PATIENCE)
        self.notes.append(number)

    def noted(self) -> list[int]:
        return self.notes

    def wait(self) -> str:
        self.began.release()
        self.gate.wait(PATIENCE)
        self.notes.append(-1)
        return "done"


class Blocking(Case):
    def open(self, **more):
        return self.enterContext(hardtack.blocking.Node(**settings(**more)))

    def spawn(self, node, actor, caller=None, **options):
        self.addCleanup(actor.gate.set)
        return (caller or node).actor(node.spawn(actor, **options), type(actor), timeout=PATIENCE)

    @contextlib.contextmanager
    def held_loop(self, node):
        """Blocks the node's event loop, and fails if the body of the `with` statement has to wait for it."""
        held, free, gave_up = threading.Event(), threading.Event(), threading.Event()
        node._loop.loop.call_soon_threadsafe(lambda: held.set() or free.wait(PATIENCE) or gave_up.set())
        self.assertTrue(held.wait(PATIENCE))
        try:
            yield
        finally:
            free.set()
        self.assertFalse(gave_up.is_set())


class Callers(Blocking):
    def test_requests_do_not_need_the_loop(self):
        server = self.open(kv_directory=folder(), kv_bootstrap=True)
        client = self.open(peers=[address(server)])
        proxy = self.spawn(server, clerk := Clerk(), client)
        clerk.gate.set()
        client.store.put("k", "first")  # This fetches the store's description.
        numbers = proxy.count.stream(100)
        next(numbers)  # The loop opens a stream.
        with self.held_loop(client):
            proxy.note.cast(5)
            client.store.put("k", "second")
            self.assertEqual((proxy.noted(), list(numbers), client.store.get("k")), ([5], list(range(1, 100)), b"second"))

    def test_the_steps_that_need_the_loop_move_to_it(self):
        node = self.open()
        proxy = self.spawn(node, clerk := Clerk(), name="clerk", groups=["clerks"], mailbox=1)
        self.assertEqual(node.actor("clerk", timeout=PATIENCE).Echo(number=1), {"value": 1})
        self.assertEqual(node.group("clerks", Clerk, all=True, timeout=PATIENCE).echo(2), [2])
        with mock.patch("hardtack.proxy.TRACEBACK_MS", PATIENCE * 1000), self.assertRaises(hardtack.Failed) as raised:
            proxy.fail()
        self.assertIn('raise KeyError("on purpose")', raised.exception.__notes__[0])

        back_off = hardtack.proxy.Patience.wait
        with mock.patch("hardtack.proxy.Patience.wait", lambda patience: clerk.gate.set() or back_off(patience)):
            for number in range(100):
                proxy.note.cast(number)
        self.assertTrue(clerk.gate.is_set())
        self.assertEqual(node.actor("clerk", Clerk, timeout=PATIENCE, tries=100).noted(), list(range(100)))

    def test_each_thread_gets_its_own_reply(self):
        node = self.open()
        slow, quick = self.spawn(node, clerk := Clerk()), self.spawn(node, Clerk())
        with ThreadPoolExecutor(16) as threads:
            first = threads.submit(slow.wait)
            self.assertTrue(clerk.began.acquire(timeout=PATIENCE))
            self.assertEqual(list(threads.map(quick.echo, range(500))), list(range(500)))
            clerk.gate.set()
            self.assertEqual(first.result(), "done")

    def test_closing_the_node_ends_a_waiting_call(self):
        server = self.open()
        client = self.open(peers=[address(server)], drain=0.05)
        proxy = self.spawn(server, clerk := Clerk(), client)
        with ThreadPoolExecutor(1) as threads:
            call = threads.submit(proxy.wait)
            self.assertTrue(clerk.began.acquire(timeout=PATIENCE))
            client.close()
            self.assertRaises(hardtack.Closed, call.result, PATIENCE)
        self.assertRaises(hardtack.Closed, proxy.echo, 1)

    def test_ctrl_c_while_a_stream_opens_does_not_leave_it_open(self):
        class Endless(Clerk):
            def numbers(self) -> Iterator[int]:
                self.began.release()
                try:
                    yield from itertools.count()
                finally:
                    self.gate.set()

        def open_and_interrupt(*arguments, stream_open=_native.stream_open):
            stream = stream_open(*arguments)
            endless.began.acquire(timeout=PATIENCE)
            signal.raise_signal(signal.SIGINT)
            return stream

        server = self.open()
        proxy = self.open(peers=[address(server)]).actor(server.spawn(endless := Endless()), Endless)  # No timeout ends the stream.
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        with mock.patch.object(_native, "stream_open", open_and_interrupt), self.assertRaises(KeyboardInterrupt):
            for _ in proxy.numbers.stream():
                pass
        self.assertTrue(endless.gate.wait(PATIENCE))

    def test_calls_that_belong_to_a_loop_go_through_the_loop_of_the_node(self):
        class Errand(hardtack.Actor):
            async def run(self) -> int:
                return await asyncio.to_thread(proxy.echo, 2)

        async def in_another_loop():
            return proxy.echo(1)

        node = self.open()
        proxy, errand = self.spawn(node, Clerk()), node.actor(node.spawn(Errand()), Errand, timeout=PATIENCE)
        with mock.patch.object(_native, "waiter", wraps=_native.waiter) as waiter, ThreadPoolExecutor(1) as threads:
            self.assertEqual((threads.submit(asyncio.run, in_another_loop()).result(), waiter.call_count), (1, 0))
            self.assertEqual((errand.run(), waiter.call_count), (2, 1))  # Only the outer call has waited in its own thread.


class Handlers(Blocking):
    def test_a_cancelled_handler_keeps_its_slot_until_its_thread_returns(self):
        node = self.open()
        proxy = self.spawn(node, clerk := Clerk())
        call = asyncio.run_coroutine_threadsafe(proxy._inner.wait(), node._loop.loop)
        self.assertTrue(clerk.began.acquire(timeout=PATIENCE))
        call.cancel()
        noted = asyncio.run_coroutine_threadsafe(proxy._inner.noted(), node._loop.loop)
        runner = clerk._runner()
        asyncio.run(until(lambda: noted.done() or (runner._waiting and all(call.cancelled for call in list(runner._running)))))
        node._loop.wait(asyncio.sleep, 0)
        clerk.gate.set()
        self.assertEqual(noted.result(PATIENCE), [-1])

    def test_the_pool_grows_only_as_needed_and_ends_with_the_node(self):
        class Crowd(Clerk):
            concurrency = 8

        before = set(threading.enumerate())
        with mock.patch.object(hardtack.blocking, "THREADS_MAX", 3):
            node = self.open()
        proxy = self.spawn(node, crowd := Crowd())

        def pool():
            return [thread for thread in set(threading.enumerate()) - before if thread.name.startswith("hardtack-handler")]

        one_at_a_time = self.spawn(node, Clerk())
        self.assertEqual(([one_at_a_time.echo(number) for number in range(20)], len(pool())), (list(range(20)), 1))
        with ThreadPoolExecutor(8) as threads:
            calls = [threads.submit(proxy.wait) for _ in range(8)]
            asyncio.run(until(lambda: len(crowd._runner()._running) == 8 and len(pool()) >= 3))
            crowd.gate.set()
            self.assertEqual(([call.result() for call in calls], len(pool())), (["done"] * 8, 3))
        node.close()
        asyncio.run(until(lambda: not pool()))

    def test_a_slow_generator_gives_up_its_thread_between_items(self):
        class Ticker(Clerk):
            def ticks(self) -> Iterator[int]:
                yield 0
                self.began.release()
                self.gate.wait(PATIENCE)
                for _ in range(3):
                    time.sleep(2 * hardtack.link.TURN_SECONDS)
                    yield len(clerk.notes)

        with mock.patch.object(hardtack.blocking, "THREADS_MAX", 1):
            node = self.open()
        ticks = self.spawn(node, ticker := Ticker()).ticks.stream()
        next(ticks)
        self.assertTrue(ticker.began.acquire(timeout=PATIENCE))
        self.spawn(node, clerk := Clerk()).note.cast(1)
        asyncio.run(until(lambda: node._node._link.threads._unfinished == 2))
        clerk.gate.set()
        ticker.gate.set()
        self.assertEqual(list(ticks), [0, 1, 1])

    def test_a_handler_that_returns_after_the_node_has_stopped_ends_the_wait_for_it(self):
        node = self.open(drain=0.01)
        self.spawn(node, clerk := Clerk()).note.cast(1)
        asyncio.run(until(lambda: clerk._runner()._running))
        with mock.patch.object(hardtack.node, "LAST_TASKS_WAIT", PATIENCE + 5), ThreadPoolExecutor(1) as threads:
            closing = threads.submit(node.close)
            asyncio.run(until(node._node._link.stopped.is_set))
            clerk.gate.set()
            closing.result(PATIENCE)
        self.assertEqual(clerk.notes, [1])

    def test_a_thread_replies_without_the_loop_and_only_once(self):
        for is_cancelled in False, True:
            node = self.open()
            proxy = self.spawn(node, clerk := Clerk())
            with ThreadPoolExecutor(1) as threads, mock.patch.object(_native, "finish", wraps=_native.finish) as finish:
                call = threads.submit(proxy.wait)
                self.assertTrue(clerk.began.acquire(timeout=PATIENCE))
                with self.held_loop(node):
                    clerk.gate.set()
                    self.assertEqual(call.result(), "done")
                    if is_cancelled:  # The cancellation has crossed the reply.
                        node._loop.loop.call_soon_threadsafe(clerk._runner()._cancel, *clerk._runner()._running)
                self.assertEqual(proxy.echo(1), 1)
            self.assertEqual(finish.call_count, 2)

    def test_the_reply_of_an_entity_still_goes_with_its_change(self):
        class Tally(hardtack.Entity):
            total: int = 0

            def add(self, spoils: bool = False) -> int:
                self.total = "many" if spoils else self.total + 1
                return 7

        node = self.open(entities_alone=True)
        node.host(Tally)
        tally = node.entity(Tally, "1", timeout=PATIENCE)
        self.assertEqual((tally.add(), node.state(Tally, "1").total), (7, 1))
        self.assertRaises(hardtack.Failed, tally.add, True)
