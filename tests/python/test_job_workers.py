# SPDX-License-Identifier: Apache-2.0
"""Which worker gets a job, and when its handler starts: services, arguments, timeouts and stops."""

import asyncio
import contextlib
import dataclasses
import sys
import threading
import time
from typing import Annotated

import hardtack
from support import PATIENCE, Case, address, folder, settings, until


class Baker(hardtack.Actor):
    async def work(self) -> str:
        return "bread"


class Brewer(hardtack.Actor):
    async def work(self) -> str:
        return "beer"


def bank(refund):
    """Returns one release of the class Bank."""
    return type("Bank", (hardtack.Actor,), {"refund": refund})


@dataclasses.dataclass
class Cents:
    cents: int = 0


@dataclasses.dataclass
class Amount:
    amount: int = 0


class Workers(Case):
    @contextlib.asynccontextmanager
    async def serve(self, *workers):
        async with hardtack.Node(**settings(entities_alone=True, drain=2)) as self.node:
            self.node.host_jobs()
            for worker in workers:
                self.node.work("q", worker)
            yield self.node

    async def until_totals(self, **totals):
        async def has_totals():
            return totals.items() <= (await self.node.entity("hardtack.jobs", "q").Count()).items()

        await until(has_totals)

    async def run_once(self, cls, method, key, /, **arguments):
        job = getattr(self.node.queue("q", cls, key=key, tries=1), method)
        await job.enqueue(**arguments)
        return await job.result(PATIENCE)

    async def test_a_job_goes_to_a_worker_that_has_its_class(self):
        async with self.serve(Baker(), Brewer()):
            await self.until_totals(slots=2)
            jobs = (self.run_once(cls, "work", str(n)) for n, cls in enumerate([Brewer, Brewer, Baker, Baker] * 5))
            self.assertEqual(await asyncio.gather(*jobs), ["beer", "beer", "bread", "bread"] * 5)

    async def test_a_worker_without_a_usable_slot_holds_up_no_other_class(self):
        class Sleeper(Brewer):
            async def on_start(self):
                await asyncio.Event().wait()

        async with self.serve(Baker(), Sleeper()):
            await self.until_totals(workers=2, slots=1)
            with self.assertRaisesRegex(hardtack.Failed, "no service Brewer"):
                await self.run_once(Brewer, "work", "first")
            self.assertEqual(await self.run_once(Baker, "work", "second"), "bread")

    async def test_a_job_does_not_run_without_one_of_its_arguments(self):
        def old(self, cents: int = 0, parts: list[Cents] | None = None) -> None: ...

        def new(self, amount: int = 0, parts: list[Amount] | None = None) -> None:
            paid.append(amount)

        paid = []
        async with self.serve(bank(new)()) as node:
            for name, value in ("cents", 500), ("parts", [Cents(500)]):
                with self.subTest(name), self.assertRaisesRegex(hardtack.Failed, "an argument or a field"):
                    await self.run_once(bank(old), "refund", name, **{name: value})
            await node.queue("q", bank(old), key="again", tries=2).refund.enqueue(500)
            with self.assertRaises(hardtack.Failed):
                await node.queue("q", bank(old), key="again").refund.result(PATIENCE)
            failed = (await node.entity("hardtack.jobs", "q").List())["jobs"]
            self.assertEqual((failed[-1]["job"]["attempts"], paid), (2, []))

    async def test_an_older_worker_ignores_omitted_arguments_and_numbered_fields(self):
        def old(self, tags: list[str] = ("default",)) -> int:
            return len(tags)

        def new(self, tags: list[str] = ("default",), note: str = "", code: Annotated[int, hardtack.Field(7)] = 0) -> int: ...

        async with self.serve(bank(old)()):
            self.assertEqual(await self.run_once(bank(new), "refund", "r", tags=[], code=1), 0)

    async def test_sys_exit_fails_only_its_attempt(self):
        class Quitter(Baker):
            async def quit(self) -> None:
                sys.exit(0)

        async with self.serve(Quitter()):
            with self.assertRaisesRegex(hardtack.Failed, "SystemExit"), self.assertLogs("hardtack", "ERROR"):
                await self.run_once(Quitter, "quit", "first")
            self.assertEqual(await self.run_once(Quitter, "work", "second"), "bread")

    async def test_a_timeout_starts_with_its_handler(self):
        """The first job blocks the event loop until the others have waited for longer than their timeout."""

        class Blocker(hardtack.Actor):
            concurrency = 3

            def block(self) -> None:
                time.sleep(1.5)

            def plain(self) -> None:
                started.append("plain")

            async def coroutine(self) -> None:
                started.append("coroutine")

        started = []
        async with self.serve() as node:
            await node.queue("q", Blocker).block.enqueue()
            jobs = [getattr(node.queue("q", Blocker, key=name, tries=1, timeout=1), name) for name in ("plain", "coroutine")]
            for job in jobs:
                await job.enqueue()
            node.work("q", Blocker())
            for job in jobs:
                await job.result(PATIENCE)
            self.assertEqual(sorted(started), ["coroutine", "plain"])

    @contextlib.asynccontextmanager
    async def serve_with_all_threads_taken(self):
        """Yields a blocking node that serves the queue "q" but has no free thread, and a function that frees its threads."""
        count, started, free = hardtack.blocking.THREADS_MAX, [], threading.Event()

        class Hanger(hardtack.Actor):
            concurrency = count

            def hang(self) -> None:
                started.append(None)
                free.wait(PATIENCE)

        class Latecomer(Baker):
            def work(self) -> str:
                return "late"

        store = {"directory": str(folder()), "members": ["host@localhost"]}
        async with hardtack.Node(**settings(name="host", kv=store)) as self.node:
            self.node.host_jobs()
            worker = hardtack.blocking.Node(**settings(peers=[address(self.node)], drain=2))
            await asyncio.to_thread(worker.start)
            try:
                await asyncio.to_thread(worker.work, "q", Latecomer())
                await asyncio.to_thread(worker.work, "other", Hanger())
                await asyncio.gather(*(self.node.queue("other", Hanger).hang.enqueue() for _ in range(count)))
                await until(lambda: len(started) == count)
                await self.until_totals(slots=1)
                yield worker, free.set
            finally:
                free.set()
                await asyncio.to_thread(worker.close)

    async def test_a_job_that_waits_for_a_thread_for_its_whole_timeout_is_returned(self):
        async with self.serve_with_all_threads_taken():
            job = self.node.queue("q", Baker, key="b", tries=1, timeout=1).work
            await job.enqueue()
            await self.until_totals(waiting=1, slots=0)
            self.node.work("q", Baker())
            self.assertEqual(await job.result(PATIENCE), "bread")

    async def test_a_stop_does_not_fail_a_job_that_still_waits_for_a_thread(self):
        async with self.serve_with_all_threads_taken() as (worker, free_threads):
            job = self.node.queue("q", Baker, key="b", tries=1, timeout=600).work
            await job.enqueue()
            await self.until_totals(waiting=0)
            closing = asyncio.create_task(asyncio.to_thread(worker.close))
            await self.until_totals(running=0)
            free_threads()
            await closing
            self.node.work("q", Baker())
            self.assertEqual(await job.result(PATIENCE), "bread")
