# SPDX-License-Identifier: Apache-2.0
"""The casts that Python has fetched for an actor are logged if its end loses them, and only then."""

import asyncio
import dataclasses
import logging
import re

import hardtack
from support import Case, until


@dataclasses.dataclass
class Score:
    points: int


class Clerk(hardtack.Actor):
    """Handles one note at a time, once it is allowed to."""

    current: Clerk

    def __init__(self):
        Clerk.current = self
        self.may_work = asyncio.Event()

    @hardtack.cast
    async def note(self, is_last: bool) -> None:
        await self.may_work.wait()
        if is_last:
            self.stop()


class Quitter(hardtack.Actor):
    @hardtack.cast
    async def quit(self) -> None:
        self.node.stop(self.ref)
        await self.node.monitor(self.ref)


class LostCasts(Case):
    async def send_notes(self, node, ref, count, is_last=False):
        """Returns once the clerk has fetched all the notes."""
        for _ in range(count):
            await node.actor(ref, Clerk).note.cast(is_last)
        await until(lambda: len(Clerk.current._hardtack_runner._waiting) == count - 1)

    async def lost(self, node, ending):
        """Returns the numbers of casts that are logged as lost while `ending` runs."""
        with self.assertLogs("hardtack", logging.INFO) as logged:
            await ending()
            await node.close()
        return [int(count) for count in re.findall(r"HT-CAST-LOST.*casts=(\d+)", "\n".join(logged.output))]

    async def stop_after_the_first_of(self, count):
        node = await self.node(log_level="info")
        ref = node.spawn(Clerk())
        await self.send_notes(node, ref, count, is_last=True)

        async def ending():
            Clerk.current.may_work.set()
            await node.monitor(ref)

        return await self.lost(node, ending)

    async def test_an_actor_that_stops_itself(self):
        self.assertEqual(await self.stop_after_the_first_of(5), [4])

    async def test_an_actor_that_has_handled_all_of_its_casts(self):
        self.assertEqual(await self.stop_after_the_first_of(1), [])

    async def test_casts_that_are_handled_just_before_the_end(self):
        node = await self.node(log_level="info")
        ref = node.spawn(Quitter())

        async def ending():
            await node.actor(ref, Quitter).quit.cast()
            await node.monitor(ref)

        self.assertEqual(await self.lost(node, ending), [])

    async def test_a_child_that_its_supervisor_ends(self):
        node = await self.node(log_level="info")
        supervisor = await node.supervise(hardtack.Child(Clerk, name="clerk"))
        await self.send_notes(node, await supervisor.child("clerk"), 5)
        self.assertEqual(await self.lost(node, lambda: supervisor.remove("clerk")), [4])

    async def test_a_stopping_node_reports_its_own_losses(self):
        node = await self.node(log_level="info", drain=0.1)
        await self.send_notes(node, node.spawn(Clerk()), 5)
        self.assertEqual(await self.lost(node, node.close), [])

    async def test_the_unread_publications_of_a_closed_subscription(self):
        node = await self.node(log_level="info")
        scores = node.subscribe("scores", Score)
        first = asyncio.ensure_future(anext(scores))
        await until(lambda: node.publish("scores", Score(0)) or first.done())
        await first
        for points in range(20):
            node.publish("scores", Score(points))
        await anext(scores)
        self.assertEqual(await self.lost(node, scores.aclose), [])
