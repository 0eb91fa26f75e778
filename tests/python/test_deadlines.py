# SPDX-License-Identifier: Apache-2.0
"""What a handler sees when its deadline passes during a call of its own, and which errors of a TaskGroup end its actor."""

import asyncio
import contextlib
import time
from unittest import mock

import hardtack
from hardtack import errors, link
from support import PATIENCE, Case, until

FOREVER = 1000  # seconds; a test that waits this long fails


def expire():
    """Moves the running handler's deadline to now.  The node knows nothing of that, so inner calls time out before any cancellation."""
    call = link.current.get()
    call.deadline = time.monotonic()
    return call


class Backend(hardtack.Actor):
    concurrency = 100

    async def hang(self) -> None:
        await asyncio.Event().wait()

    def left(self) -> float:
        return link.current.get().deadline - time.monotonic()


class Worker(hardtack.Actor):
    def __init__(self, job):
        self.job = job

    async def work(self) -> None:
        await self.job()

    def ping(self) -> None:
        pass


class WithBackend(Case):
    async def start(self, job):
        """Returns a proxy of a supervised actor whose method work() runs the job."""
        self.here = await self.node()
        self.here.spawn(Backend(), name="backend")
        supervisor = await self.here.supervise(hardtack.Child(Worker, job, id="worker"))
        self.ref = await supervisor.child("worker", timeout=PATIENCE)
        return self.here.actor(self.ref, Worker, timeout=PATIENCE)

    def backend(self, timeout=FOREVER):
        return self.here.actor("backend", Backend, timeout=timeout)


class LateTimeouts(WithBackend):
    def setUp(self):
        self.enterContext(mock.patch.multiple(link, CANCEL_SECONDS=FOREVER, CLEAN_UP_SECONDS=FOREVER))

    async def check_clean_up(self, request):
        """Cancels a handler only after its request has timed out.  Its clean-up must start then, and have its full time."""
        calls, seen = [], []

        async def job():
            calls.append(expire())
            try:
                await request()
            except BaseException as error:
                seen.append(type(error))
                seen.append(await self.backend().left())
                raise

        caller = asyncio.create_task((await self.start(job)).work())
        await until(lambda: seen or calls and calls[0].cancel_by)
        caller.cancel()
        await until(lambda: seen)
        self.assertIs(seen[0], asyncio.CancelledError)
        await until(lambda: len(seen) == 2)
        self.assertGreater(seen[1], FOREVER / 2)

    async def test_the_cancellation_overtakes_the_timeout_of_a_call(self):
        await self.check_clean_up(lambda: self.backend().hang())

    async def test_the_cancellation_overtakes_the_timeout_of_a_spawn(self):
        def time_out(bridge, pid, token, *rest):
            self.here._link._futures[token].deliver((errors.number(hardtack.Timeout), b""))

        async def spawn():
            with mock.patch.object(hardtack._native, "spawn_on", time_out):
                await self.here.spawn_on("slow")

        await self.check_clean_up(spawn)

    async def test_a_timeout_before_the_deadline_is_not_held_back(self):
        async def job():
            with self.assertRaises((hardtack.Timeout, hardtack.Expired)):
                await self.backend(timeout=0.01).hang()

        await (await self.start(job)).work()

    async def test_a_programs_own_timeout_shortly_before_the_deadline_is_not_held_back(self):
        async def job():
            with mock.patch.object(link, "DEADLINE_SLACK", FOREVER), self.assertRaises((hardtack.Timeout, hardtack.Expired)):
                await self.backend(timeout=0.01).hang()

        await (await self.start(job)).work()

    async def test_an_inherited_timeout_shortly_before_the_deadline_is_held_back(self):
        async def early():
            call = link.current.get()
            request = asyncio.ensure_future(self.backend().hang())
            await asyncio.sleep(0)
            call.deadline += 1  # as if the library's timer had fired a second early
            await request

        with mock.patch.object(link, "DEADLINE_SLACK", FOREVER):
            await self.check_clean_up(early)

    async def test_without_a_cancellation_all_timeouts_share_one_wait(self):
        async def job():
            expire()
            for seconds in 0.01, FOREVER, FOREVER:
                link.CANCEL_SECONDS = seconds
                with self.assertRaises((hardtack.Timeout, hardtack.Expired)):
                    await self.backend().hang()

        await (await self.start(job)).work()


async def throw(error):
    raise error


async def together(*coroutines):
    async with asyncio.TaskGroup() as group:
        for coroutine in coroutines:
            group.create_task(coroutine)


class TaskGroups(WithBackend):
    async def survives(self, job):
        worker = await self.start(job)
        with self.assertRaisesRegex(hardtack.Failed, "ExceptionGroup"):
            await worker.work()
        with contextlib.suppress(hardtack.NoActor):
            await worker.ping()
            return True
        return False

    async def test_timeouts_after_the_deadline_are_harmless(self):
        async def job():
            expire()
            await together(self.backend().hang(), self.backend().hang())

        self.assertTrue(await self.survives(job))

    async def test_refusals_are_harmless_in_nested_groups_too(self):
        self.assertTrue(await self.survives(lambda: together(together(throw(hardtack.Refused()), throw(hardtack.Denied())))))

    async def test_a_bug_alongside_a_refusal_ends_the_actor(self):
        self.assertFalse(await self.survives(lambda: together(throw(hardtack.Refused()), throw(KeyError("bug")))))

    async def test_a_timeout_before_the_deadline_ends_the_actor(self):
        self.assertFalse(await self.survives(lambda: together(self.backend(timeout=0.01).hang())))
