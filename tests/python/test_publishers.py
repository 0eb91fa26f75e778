# SPDX-License-Identifier: Apache-2.0
"""A subscriber that has stopped reading neither fails the publisher nor holds up the other subscribers."""

import asyncio
import dataclasses

import hardtack
from support import PATIENCE, Case

MAILBOX = 8
ROUNDS = 300  # This is more than a subscriber's mailbox and its queue in Python can hold together.


@dataclasses.dataclass
class Score:
    points: int


class Board(hardtack.Actor):
    def announce(self, points: int) -> int:
        self.publish("scores", Score(points))
        return points


class FullSubscriber(Case):
    async def subscribe(self, node):
        """Returns a subscription that has joined its group."""
        scores = node.subscribe("scores", Score)
        first = asyncio.ensure_future(anext(scores))
        await asyncio.sleep(0)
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
        self.assertIn("HT-CAST-LOST", "".join(logs.output))
        await stuck.aclose()
        if reader:
            await reader.aclose()

    async def test_the_only_subscriber_is_full(self):
        await self.announce_beside_a_stuck_subscriber(has_reader=False)

    async def test_another_subscriber_gets_everything(self):
        await self.announce_beside_a_stuck_subscriber(has_reader=True)
