# SPDX-License-Identifier: Apache-2.0
"""Does in Python what stops_driver.c does, with the same arguments, for a front that is a remote child with a linked worker."""
import asyncio
import collections
import itertools
import json
import logging
import sys
import time

import hardtack

JOB_S, BACKLOG, PENDING_MAX, PATIENCE_S = 0.1, 12, 8, 60
BACK, TRAFFIC = sys.argv[4:6]
accepted, done, open_jobs, waits, failures = set(), collections.Counter(), collections.Counter(), [], []


class Ledger(hardtack.Actor):
    @hardtack.cast
    def enter(self, id: int) -> None:
        done[id] += 1


class Worker(hardtack.Actor):
    @hardtack.cast
    async def do(self, id: int, front: hardtack.Ref) -> None:
        await asyncio.sleep(JOB_S)
        open_jobs[self.node.name] -= 1
        if BACK == "no":
            await self.node.actor("ledger", Ledger).enter.cast(id)
        else:
            await self.node.actor(front, Front).result.cast(id)


class Front(hardtack.Actor):
    def on_start(self):
        self.worker = self.node.actor(self.node.spawn(Worker(), link=True), Worker)

    async def add(self, id: int) -> str:
        if open_jobs[self.node.name] >= BACKLOG:
            return "-"
        open_jobs[self.node.name] += 1
        await self.worker.do.cast(id, self.ref)
        return self.node.name

    @hardtack.cast
    async def result(self, id: int) -> None:
        await self.node.actor("ledger", Ledger).enter.cast(id)


def node(name):
    return hardtack.Node(name=name, hostname="h", cookie_file="cookie", admin_socket="none", threads=1, spin=0,
                         listen={"own": {"address": "127.0.0.1", "port": "any"}})


async def until(condition, looks=100 * PATIENCE_S):
    for _ in range(looks):
        if condition():
            return True
        await asyncio.sleep(0.01)
    return False


async def call(front, id, room):
    began = time.monotonic()
    try:
        if await front.add(id) == "a@h":
            accepted.add(id)
    except hardtack.Error as error:
        failures.append(error)
    waits.append(time.monotonic() - began)
    room.release()


async def keep_calling(front, is_over):
    room = asyncio.Semaphore(PENDING_MAX)
    async with asyncio.TaskGroup() as calls:
        for id in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count()):
            await room.acquire()
            calls.create_task(call(front, id, room))
            await asyncio.sleep(JOB_S * (1.6 if TRAFFIC == "steady" else 0.8 if id > BACKLOG / 2 else 0.1))


async def main():
    async with node("boss") as boss, node("a") as a, node("b") as b:
        boss.spawn(Ledger(), name="ledger")
        for one, other in itertools.combinations((boss, a, b), 2):
            await one.connect(f"127.0.0.1:{other.port}")
        a.offer(Front)
        await boss.supervise(hardtack.RemoteChild(Front, name="front"))
        is_over = asyncio.Event()
        calling = asyncio.create_task(keep_calling(boss.actor("front", Front, tries=200, timeout=PATIENCE_S), is_over))
        assert await until(lambda: accepted)
        b.offer(Front)
        await boss.spawn_on(Front, node="b@h")  # The offer has arrived when this returns.
        assert await until(lambda: len(accepted) >= 8)
        began = time.monotonic()
        waits.clear()
        await a.close()
        stop_s = time.monotonic() - began
        is_over.set()
        await calling
        await until(lambda: accepted <= done.keys(), looks=300)
        print(json.dumps({"accepted": len(accepted), "done": len(accepted & done.keys()), "doubled": done.total() - len(done),
                          "failed": len(failures), "stop_ms": round(1000 * stop_s), "slowest_ms": round(1000 * max(waits, default=0))}))


logging.basicConfig(level=logging.WARNING)
asyncio.run(main())
