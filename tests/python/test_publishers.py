# SPDX-License-Identifier: Apache-2.0
"""A subscriber that has stopped reading neither fails the publisher nor holds up the other subscribers, and learns of what it has missed."""

import asyncio
import dataclasses
import itertools

import hardtack
from hardtack.runner import UNFINISHED_MAX
from support import PATIENCE, Case, address, until

MAILBOX = 8
ROUNDS = 300  # This is more than a subscriber's mailbox and its queue in Python can hold together.


@dataclasses.dataclass
class Score:
    points: int


class Board(hardtack.Actor):
    def announce(self, points: int) -> int:
        self.publish("scores", Score(points))
        return points


class Match(hardtack.Entity):
    points: int = 0

    def score(self) -> None:
        self.publish("scores", Score(self.points))
        self.points += 1


class FullSubscriber(Case):
    async def subscribe(self, node, publisher=None):
        """Returns a subscription that has joined its group."""
        scores = node.subscribe("scores", Score)
        first = asyncio.ensure_future(anext(scores))
        await asyncio.sleep(0)
        if publisher:
            await until(lambda: publisher.publish("scores", Score(-1)) or first.done())
        else:
            node.publish("scores", Score(-1))
        self.assertEqual(await first, Score(-1))
        return scores

    async def announce_beside_a_stuck_subscriber(self, has_reader):
        node = await self.node(mailbox_messages=MAILBOX)
        board = node.actor(node.spawn(Board()), Board, timeout=PATIENCE)
        stuck = await self.subscribe(node)
        reader = await self.subscribe(node) if has_reader else None
        with self.assertLogs("hardtack", "WARNING") as logs:
            for points in range(ROUNDS):
                self.assertEqual(await board.announce(points), points)
                if reader:
                    self.assertEqual(await anext(reader), Score(points))
            await until(lambda: logs.output)
        self.assertIn("HT-CAST-LOST", "".join(logs.output))
        await stuck.aclose()
        if reader:
            await reader.aclose()

    async def test_the_only_subscriber_is_full(self):
        await self.announce_beside_a_stuck_subscriber(has_reader=False)

    async def test_another_subscriber_gets_everything(self):
        await self.announce_beside_a_stuck_subscriber(has_reader=True)

    async def read_until(self, error, scores):
        """Returns the points that the loop yields before it raises the error, which must have no gap."""
        points = []
        with self.assertRaises(error):
            async for score in scores:
                points += [score.points] if score.points >= 0 else []
        self.assertEqual(points, list(range(len(points))))
        return points

    async def test_a_loop_raises_before_it_would_skip(self):
        node = await self.node(mailbox_messages=MAILBOX)
        scores = await self.subscribe(node)
        with self.assertLogs("hardtack", "WARNING") as logs:
            for points in range(ROUNDS):
                node.publish("scores", Score(points))
                await asyncio.sleep(0)
            await until(lambda: logs.output)
        self.assertLess(len(await self.read_until(hardtack.Overloaded, scores)), ROUNDS)

    async def test_a_loop_raises_if_another_node_has_refused_the_last_publication(self):
        node = await self.node(mailbox_messages=MAILBOX)
        publisher = await self.node(peers=[address(node)])
        scores, points = await self.subscribe(node, publisher), itertools.count()
        with self.assertLogs("hardtack", "WARNING") as logs:
            await until(lambda: publisher.publish("scores", Score(next(points))) or "HT-CAST-LOST" in "".join(logs.output))
        await self.read_until(hardtack.Overloaded, scores)

    async def test_a_loop_raises_if_it_has_missed_the_publication_of_a_remote_entity(self):
        node = await self.node(mailbox_messages=MAILBOX)
        publisher = await self.node(peers=[address(node)], entities_alone=True)
        publisher.host(Match)
        scores, match = await self.subscribe(node, publisher), publisher.entity(Match, "one", timeout=PATIENCE)
        with self.assertLogs("hardtack", "WARNING") as logs:
            while "HT-CAST-LOST" not in "".join(logs.output):
                await match.score()
        await self.read_until(hardtack.Overloaded, scores)

    async def test_the_end_of_the_node_skips_nothing_in_a_full_queue(self):
        node = await self.node()
        scores = await self.subscribe(node)
        for points in range(UNFINISHED_MAX):
            node.publish("scores", Score(points))
        await until(lambda: all(feed.queue.full() for feed in node._subscribers.values()))
        await node.close()
        self.assertEqual(len(await self.read_until(hardtack.Closed, scores)), UNFINISHED_MAX)
