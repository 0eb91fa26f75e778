# SPDX-License-Identifier: Apache-2.0
"""Lanes and snoozing, as a Python program uses them. tests/jobs checks their rules in a simulation."""

import asyncio
import contextlib

import hardtack
from support import Case, settings, until

STARTS = []


class Courier(hardtack.Actor):
    concurrency = 4

    async def send(self, name: str, snoozes: int = 0) -> int:
        STARTS.append(name)
        if self.node.job().attempt <= snoozes:
            raise hardtack.Snooze(0.01)
        return self.node.job().attempt

    def doze(self) -> None:
        raise hardtack.Snooze(3600)

    async def relay(self) -> None:
        await self.node.actor("courier", Courier).doze()


class Sender(hardtack.Entity):
    def send(self, count: int) -> None:
        for n in range(count):
            self.post(self.node.queue("q", Courier, lane="x", ordered=True).send, str(n))


class Lanes(Case):
    @contextlib.asynccontextmanager
    async def serve(self):
        STARTS.clear()
        async with hardtack.Node(**settings(entities_alone=True, drain=2)) as self.node:
            self.node.host_jobs()
            self.node.host(Sender)
            self.node.work("q", Courier())
            self.queue = self.node.entity("hardtack.jobs", "q")
            yield self.node

    def job(self, key=None, **options):
        return self.node.queue("q", Courier, key=key, **options)

    async def test_a_snooze_uses_no_try_and_holds_up_an_ordered_lane(self):
        async with self.serve():
            await self.job("a", lane="x", ordered=True, tries=1).send.enqueue("a", 2)
            await self.job("b", lane="x", ordered=True, priority=4).send.enqueue("b")
            self.assertEqual([await self.job(key).send.result() for key in "ab"], [3, 1])
            self.assertEqual("".join(STARTS), "aaab")

    async def test_a_plain_method_snoozes_for_as_long_as_it_asks(self):
        async def is_snoozed():
            [listed] = (await self.queue.List(table="pending"))["jobs"]
            return listed["job"]["attempts"] == 1 and listed["job"]

        async with self.serve():
            await self.job(tries=1).doze.enqueue()
            await until(is_snoozed)
            job = await is_snoozed()
            self.assertEqual(job["failures"], 0)
            self.assertGreaterEqual(job["due_ms"] - job["enqueued_ms"], 3_600_000)

    async def test_a_snooze_outside_a_job_is_a_failure_that_snoozes_no_caller(self):
        async with self.serve():
            self.node.spawn(Courier(), name="courier")
            with self.assertLogs("hardtack"), self.assertRaisesRegex(hardtack.Failed, "Snooze"):
                await self.job("a", tries=1).relay.enqueue()
                await self.job("a").relay.result()

    async def test_the_ordered_jobs_of_an_entity_run_in_the_order_of_its_posts(self):
        async with self.serve() as node:
            await node.entity(Sender, "s").send(30)
            await until(lambda: len(STARTS) == 30)
            self.assertEqual(STARTS, [str(n) for n in range(30)])

    async def test_the_limits_reach_the_lane(self):
        async with self.serve():
            await self.queue.Pause()
            await asyncio.gather(*(self.job(lane="x", concurrency=2, rate=0.5, burst=3).send.enqueue("a") for _ in range(3)))
            [listed] = (await self.queue.List(table="lane"))["lanes"]
            self.assertEqual([listed["lane"][field] for field in ("concurrency", "rate", "burst", "parked")], [2, 0.5, 3, 2])

    async def test_invalid_options_are_refused(self):
        async with self.serve():
            for options in ({"lane": ""}, {"lane": "a/b"}, {"lane": "x" * 201}, {"rate": 1}, {"lane": "x", "ordered": True, "concurrency": 2},
                            {"lane": "x", "burst": 2}, {"lane": "x", "rate": float("nan")}):
                with self.subTest(options), self.assertRaises(ValueError):
                    self.job(**options)
