# SPDX-License-Identifier: Apache-2.0
"""A Python actor that gets more calls than it can handle."""

import asyncio
import time

import hardtack
from support import PATIENCE, Case

WORK, TIMEOUT, HANDLERS = 0.06, 0.4, 3


class Worker(hardtack.Actor):
    concurrency = HANDLERS

    def __init__(self):
        self.begun = []

    async def waits(self, number: int) -> None:
        self.begun.append(number)
        await asyncio.sleep(WORK)


class Overload(Case):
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
