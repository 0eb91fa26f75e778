# SPDX-License-Identifier: Apache-2.0
"""The schedules of job queues, and how a test runs them with advance()."""

import asyncio
import datetime
import itertools
import sys
import zoneinfo

import hardtack
from support import BUILD, Case, folder, until

DAY = datetime.timedelta(days=1)
PROGRAM = """
import asyncio, pathlib, hardtack

class Reporter(hardtack.Actor):
    runs = 0

    @hardtack.cron("0 0 * * *")
    async def report(self) -> None:
        await asyncio.sleep(0.001)
        Reporter.runs += 1

async def main():
    async with hardtack.Node() as node:
        node.host_jobs()
        node.work("q", Reporter())
        await node.advance(days=30)
        pathlib.Path(__file__).with_name(f"{Reporter.runs} runs").touch()
        await node.serve()

asyncio.run(main())
"""


class Reporter(hardtack.Actor):
    def __init__(self):
        self.nights = []

    async def on_start(self):
        await asyncio.sleep(0.05)  # advance() must wait for a slow start.

    @hardtack.cron("30 2 * * *", zone="Europe/Berlin")
    async def report(self) -> None:
        await asyncio.sleep(0.001)
        self.nights.append(self.node.job().planned)


class Biller(hardtack.Actor):
    def __init__(self):
        self.hangs, self.bills = asyncio.Event(), []

    async def hang(self) -> None:
        self.hangs.set()
        await asyncio.Event().wait()

    async def send(self, to: str) -> None:
        self.bills.append((to, self.node.job().attempt))
        if to == "flaky" and self.node.job().attempt < 3:
            raise hardtack.Failed("try later")


class Customer(hardtack.Entity):
    def subscribe(self) -> None:
        self.post(self.node.queue("q", Biller, key=self.id, cron="0 0 * * *").send, to=self.id)


class Subscription(hardtack.Entity):
    paid: int = 0

    def bill(self) -> None:
        self.post(self.node.queue("q", Biller, then=self.billed).send, to=self.id)

    def billed(self) -> None:
        self.paid += 1
        if self.paid < 3:
            self.post(self.bill, after=30 * DAY)

    def count(self) -> int:
        return self.paid


class Schedules(Case):
    async def host(self):
        """Returns a host whose clock is at noon, far from the times of the rules."""
        node = await self.node(entities_alone=True)
        node.host_jobs()
        await node.advance((node.now() + DAY).replace(hour=12, minute=0) - node.now())
        return node

    async def test_each_night_of_a_year_has_one_run(self):
        node = await self.host()
        node.work("q", reporter := Reporter())
        await node.advance(days=365)
        nights = [night.astimezone(zoneinfo.ZoneInfo("Europe/Berlin")) for night in reporter.nights]
        self.assertEqual([b.date() - a.date() for a, b in itertools.pairwise(nights)], [DAY] * 364)
        self.assertEqual({f"{night:%H:%M} {night.fold}" for night in nights} - {"03:00 0"}, {"02:30 0"})

    async def test_a_posted_schedule_is_retried_and_runs_until_it_is_cancelled(self):
        node = await self.host()
        node.host(Customer)
        node.work("q", biller := Biller())
        await node.entity(Customer, "flaky").subscribe()
        await node.queue("q", Biller, key="hello").send.enqueue("ann")
        await node.queue("q", Biller, key="hello").send.result()
        await node.advance(days=2)
        self.assertTrue(await node.queue("q", Biller, key="flaky").send.cancel())
        await node.advance(days=2)
        self.assertEqual(biller.bills, [("ann", 1)] + [("flaky", 1), ("flaky", 2), ("flaky", 3)] * 2)

    async def test_a_renamed_method_gets_the_runs_of_its_key_while_the_old_worker_hangs(self):
        class Old(Biller):
            @hardtack.cron("0 0 * * *", catch_up=True, key="daily")
            async def bill(self) -> None:
                self.bills.append("old")

        class New(hardtack.Actor):
            @hardtack.cron("0 0 * * *", catch_up=True, key="daily")
            async def invoice(self) -> None:
                old.bills.append("new")

        node = await self.host()
        node.work("q", old := Old())
        await node.advance(days=1)
        await node.queue("q", Old, key="hang").hang.enqueue()
        await old.hangs.wait()
        node.work("q", New())
        await node.advance(days=2)
        await node.queue("q", Old, key="hang").hang.cancel()
        self.assertEqual(old.bills, ["old", "new", "new"])

    async def test_the_clock_does_not_jump_to_its_goal_while_an_ordinary_job_runs(self):
        node = await self.host()
        node.host(Subscription)
        node.work("q", Biller())
        await node.queue("q", Biller, key="hello").send.enqueue("ann")
        await node.queue("q", Biller, key="hello").send.result()
        await node.entity(Subscription, "ann").bill()
        await node.advance(days=3650)
        self.assertEqual(await node.entity(Subscription, "ann").count(), 3)

    async def test_a_job_without_a_worker_does_not_hold_up_the_clock(self):
        node = await self.host()
        await node.queue("q", Biller).send.enqueue("ann")
        await node.advance(days=36500)
        self.assertEqual((await node.entity("hardtack.jobs", "q").Count())["waiting"], 1)

    async def test_a_paused_queue_does_not_hold_up_the_clock(self):
        node = await self.host()
        node.work("q", reporter := Reporter())
        await node.entity("hardtack.jobs", "q").Pause()
        await node.advance(days=30)
        self.assertEqual(reporter.nights, [])
        await node.entity("hardtack.jobs", "q").Resume()
        await node.advance(days=1)
        self.assertEqual(len(reporter.nights), 2)

    async def test_a_subprocess_can_advance_through_its_own_schedule(self):
        program = folder() / "program.py"
        program.write_text(f"import sys\nsys.path.insert(0, {str(BUILD / 'python')!r})" + PROGRAM)
        await self.node(entities_alone=True, subprocess={"py": {"program": sys.executable, "args": program}})
        self.assertEqual(await until(lambda: [path.name for path in program.parent.glob("* runs")]), ["30 runs"])

    async def test_only_a_worker_can_have_schedules(self):
        class Timed(hardtack.Entity):
            @hardtack.cron("* * * * *")
            def tick(self) -> None:
                pass

        node = await self.host()
        with self.assertRaisesRegex(TypeError, "only for the methods of a worker"):
            node.host(Timed)
        with self.assertRaisesRegex(TypeError, r"cron\(\) of report .* work\(\)"):
            node.spawn(Reporter())
        with self.assertRaisesRegex(TypeError, r"work\(\)"):
            node.offer(Reporter)
        with self.assertRaisesRegex(TypeError, r"work\(\)"):
            await node.supervise(hardtack.Child(Reporter))
        node.work("q", Reporter())
        node.spawn(Reporter())

    async def test_wrong_schedules_are_refused(self):
        class Swapped(hardtack.Actor):
            @hardtack.cron("2 30 * * *")
            def report(self) -> None:
                pass

        class Twins(hardtack.Actor):
            @hardtack.cron("* * * * *", key="k")
            def one(self) -> None:
                pass

            @hardtack.cron("* * * * *", key="k")
            def two(self) -> None:
                pass

        class Needy(hardtack.Actor):
            @hardtack.cron("* * * * *")
            def send(self, to: str) -> None:
                pass

        node = await self.host()
        with self.assertRaisesRegex(ValueError, "the key 'k'"):
            node.work("q", Twins())
        with self.assertRaisesRegex(TypeError, "cannot have a schedule.*to"):
            node.work("q", Needy())
        with self.assertRaisesRegex(ValueError, "Swapped.report: the cron rule's hour"):
            node.work("q", Swapped())
        with self.assertRaisesRegex(ValueError, "tzdata"):
            node.queue("q", Biller, key="k", cron="* * * * *", zone="Europe/Atlantis")
