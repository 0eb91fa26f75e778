# SPDX-License-Identifier: Apache-2.0
"""Python actors and entities that get more calls than they can handle."""

import asyncio
import time

import hardtack
from support import PATIENCE, Case, folder

WORK, TIMEOUT, HANDLERS = 0.06, 0.4, 3


class Worker(hardtack.Actor):
    concurrency = HANDLERS

    def __init__(self):
        self.begun = []

    async def waits(self, number: int) -> None:
        self.begun.append(number)
        await asyncio.sleep(WORK)


class Blocker(hardtack.Entity):
    async def block(self, seconds: float) -> None:
        blockers.append(self.id)
        time.sleep(seconds)  # noqa: ASYNC251


blockers = []


class Device(hardtack.Actor):
    @hardtack.cast
    async def sample(self) -> None:
        await asyncio.sleep(0.6 * TIMEOUT)

    async def read(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


class Overload(Case):
    async def entities(self, count):
        node = await self.node(kv={"directory": folder(), "bootstrap": True})
        node.host(Blocker)
        await asyncio.gather(*(node.entity(Blocker, str(i), timeout=PATIENCE).block(0) for i in range(count)))
        blockers.clear()
        return node, [node.entity(Blocker, str(i), timeout=TIMEOUT) for i in range(count)]

    async def test_no_entity_starts_after_its_callers_timeout(self):
        node, proxies = await self.entities(5)
        await asyncio.gather(*(proxy.block(TIMEOUT + WORK) for proxy in proxies), return_exceptions=True)
        for i in range(5):
            await node.entity(Blocker, str(i), timeout=PATIENCE).block(0)
        self.assertIn(len(blockers) - 5, (0, 1))

    async def test_calls_that_wait_in_python_are_refused(self):
        """Calls until some calls are refused.  The queue is too short for the mailbox to refuse any."""
        node, worker, refused, calls = await self.node(), Worker(), [], []
        proxy = node.actor(node.spawn(worker), Worker, timeout=TIMEOUT)

        async def call(number):
            try:
                await proxy.waits(number)
            except hardtack.Overloaded:
                refused.append(number)
            except hardtack.Timeout:
                pass

        began = time.monotonic()
        while not refused and time.monotonic() < began + PATIENCE:
            while len(calls) < (time.monotonic() - began) / WORK * HANDLERS * 2:
                calls.append(asyncio.create_task(call(len(calls))))
            await asyncio.sleep(WORK / HANDLERS / 4)
        await asyncio.gather(*calls)
        self.assertTrue(refused)
        self.assertFalse(set(refused) & set(worker.begun))
        self.assertEqual(worker.begun, sorted(worker.begun))

    async def test_a_healthy_device_refuses_nothing_beside_offline_ones(self):
        """Each call waits behind a cast.  A healthy device is new, so it has lost no call even on a busy machine."""
        node, offline, healthy = await self.node(), [], []

        async def read(ref, seconds, refusals):
            device = node.actor(ref, Device, timeout=TIMEOUT)
            await device.sample()
            try:
                await device.read(seconds)
            except hardtack.Overloaded:
                refusals.append(ref)
            except hardtack.Timeout:
                pass

        refs, calls, end = [node.spawn(Device()) for _ in range(64)], [], time.monotonic() + PATIENCE
        while len(offline) < 40 and time.monotonic() < end:
            if len(calls) % 8:
                calls.append(asyncio.create_task(read(refs[len(calls) % 64], TIMEOUT / 2, offline)))
            else:
                calls.append(asyncio.create_task(read(node.spawn(Device()), 0, healthy)))
            await asyncio.sleep(TIMEOUT / 50)
        await asyncio.gather(*calls)
        self.assertTrue(offline)
        self.assertEqual(healthy, [])
