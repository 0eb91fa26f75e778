# SPDX-License-Identifier: Apache-2.0
"""A stopping node admits the casts of the actors that its remote children have spawned."""

import asyncio

import hardtack
from support import PATIENCE, Case, address, until

RESULTS = []


class Collector(hardtack.Actor):
    @hardtack.cast
    def add(self, result: int):
        RESULTS.append(result)


class Helper(hardtack.Actor):
    async def report(self):
        await self.node.actor("collector", Collector).add.cast(42)
        await until(lambda: RESULTS)


class Worker(hardtack.Actor):
    def on_start(self):
        self.helper = self.node.actor(self.node.spawn(Helper()), Helper)

    async def work(self):
        """Reports once the supervisor has started to stop this actor, which it does by removing it from its groups."""
        self.node.join("workers", self.ref)
        await until(lambda: not self.node.members("workers"))
        await self.helper.report()


class ClosedSupervisor(Case):
    async def test_the_unlinked_helper_of_a_remote_child_may_cast(self):
        host = await self.node()
        host.offer(Worker)
        boss = await self.node(peers=[address(host)])
        supervisor = await boss.supervise(
            hardtack.Child(Collector, name="collector"),
            hardtack.RemoteChild(Worker, name="worker"),
        )
        await supervisor.child("worker", timeout=PATIENCE)
        job = asyncio.ensure_future(
            host.actor("worker", Worker, timeout=PATIENCE).work()
        )
        await until(lambda: host.members("workers"))
        await boss.close()
        await job
        self.assertEqual(RESULTS, [42])
