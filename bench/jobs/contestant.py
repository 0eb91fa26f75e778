# SPDX-License-Identifier: Apache-2.0
"""The Python package's side of bench/run-jobs, which describes the modes.

usage: contestant.py CONFIG MODE COUNT SLOTS
"""
import asyncio
import sys
import time
from collections.abc import Iterator
from typing import Annotated

import hardtack

CONFIG, MODE, COUNT, SLOTS = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
QUEUE, CLIENTS, WARM_UP_JOBS, PAUSE_S = "bench", 64, 100, 0.02


class Idle(hardtack.Actor):
    concurrency = SLOTS

    def __init__(self) -> None:
        self.finished = 0
        self.starts: asyncio.Queue[float] = asyncio.Queue()  # of the last job, or of each in the mode `latency`

    async def run(self, n: Annotated[int, hardtack.Field(1)]) -> None:
        self.finished += 1
        if MODE == "latency" or self.finished == COUNT:
            self.starts.put_nowait(time.perf_counter())


async def await_queue(node: hardtack.Node) -> None:
    while True:
        try:
            await node.entity("hardtack.jobs", QUEUE).Count()
            return
        except hardtack.Error:
            await asyncio.sleep(PAUSE_S)


async def await_start() -> None:
    print("ready", flush=True)
    await asyncio.to_thread(input)


async def run_client(node: hardtack.Node, numbers: Iterator[int]) -> None:
    plain = node.queue(QUEUE, Idle)
    for n in numbers:
        await (node.queue(QUEUE, Idle, key=f"k{n}") if MODE == "keyed" else plain).run.enqueue(n=n)


async def measure_latency(node: hardtack.Node, worker: Idle) -> None:
    job = node.queue(QUEUE, Idle).run
    for n in range(-WARM_UP_JOBS, COUNT):
        if n == 0:
            await await_start()
        began = time.perf_counter()
        await job.enqueue(n=n)
        took = await worker.starts.get() - began
        if n >= 0:
            print(f"{took * 1e6:.1f}")
        await asyncio.sleep(PAUSE_S)


async def main() -> None:
    async with hardtack.Node(CONFIG) as node:
        await await_queue(node)
        worker = Idle()
        if MODE == "latency":
            node.work(QUEUE, worker)
            await measure_latency(node, worker)
        elif MODE == "drain":
            await await_start()
            node.work(QUEUE, worker)
            await worker.starts.get()
        else:
            await await_start()
            numbers = iter(range(COUNT))
            await asyncio.gather(*(run_client(node, numbers) for _ in range(CLIENTS)))
        print("done", flush=True)
        await node.serve()


if __name__ == "__main__":
    asyncio.run(main())
