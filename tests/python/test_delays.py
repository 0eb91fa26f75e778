# SPDX-License-Identifier: Apache-2.0
"""A timestamp is refused wherever a duration is expected."""

import datetime
import math

import hardtack
from hardtack.link import milliseconds
from support import Case

TIMESTAMP = 1_800_000_000
THIRTY_YEARS = datetime.timedelta(days=30 * 365.25)


class Bell(hardtack.Actor):
    def ring(self) -> None:
        pass


class Reminder(hardtack.Entity, idle=datetime.timedelta(days=36500)):
    rings: int = 0

    def plan(self, after: float = 0, every: float = 0, is_job: bool = False) -> str:
        try:
            self.post(self.node.queue("bells", Bell).ring if is_job else self.ring, after=after, every=every)
        except ValueError as error:
            return str(error)
        return "planned"

    def ring(self) -> int:
        self.rings += 1
        return self.rings


class Delays(Case):
    def test_whole_seconds_mean_the_same_as_a_float(self):
        for seconds in 0, 1, 31_557_599, 31_557_600, 30 * 31_557_600:
            self.assertEqual([milliseconds(value, "after") for value in (seconds, float(seconds))], [seconds * 1000] * 2)
        for seconds in -1, 30 * 31_557_600 + 1:
            self.assertRaises(ValueError, milliseconds, seconds, "after")

    async def test_a_post_is_delayed_by_at_most_30_years(self):
        node = await self.node(entities_alone=True)
        node.host(Reminder)
        reminder = node.entity(Reminder, "1")
        self.assertRegex(await reminder.plan(after=TIMESTAMP), r"^after .* at most 30 years, not 1800000000.0$")
        self.assertRegex(await reminder.plan(every=TIMESTAMP), "^every .* at most 30 years")
        self.assertRegex(await reminder.plan(after=TIMESTAMP, is_job=True), "30 years.*a time as `at`")
        self.assertEqual(await reminder.plan(after=THIRTY_YEARS.total_seconds()), "planned")
        await node.advance(days=36500)
        self.assertEqual(await reminder.ring(), 2)

    async def test_a_job_is_delayed_by_at_most_30_years(self):
        node = await self.node(entities_alone=True)
        node.host_jobs()
        for after in TIMESTAMP, TIMESTAMP * 1000:
            with self.assertRaisesRegex(ValueError, "30 years.*a time as `at`"):
                node.queue("bells", Bell, after=after)
        with self.assertRaisesRegex(ValueError, "^keep .* 30 years"):
            node.queue("bells", Bell, keep=TIMESTAMP)
        with self.assertRaisesRegex(hardtack.BadArguments, "30 years; a time goes in at_ms"):
            await node.entity("hardtack.jobs", "bells").Add(service="Bell", method="Ring", after_ms=TIMESTAMP * 1000)
        await node.queue("bells", Bell, after=THIRTY_YEARS, keep=THIRTY_YEARS, timeout=math.inf).ring.enqueue()
        self.assertEqual((await node.entity("hardtack.jobs", "bells").Count())["waiting"], 1)

    async def test_a_timeout_is_at_most_30_years_or_infinite(self):
        node = await self.node(entities_alone=True)
        node.host(Reminder)
        with self.assertRaisesRegex(ValueError, "30 years.*math.inf means no limit"):
            await node.entity(Reminder, "1", timeout=TIMESTAMP).ring()
        with self.assertRaisesRegex(ValueError, "30 years.*math.inf means no limit"):
            await node.queue("bells", Bell, key="k").ring.result(timeout=TIMESTAMP)
        self.assertEqual(await node.entity(Reminder, "1", timeout=math.inf).ring(), 1)
