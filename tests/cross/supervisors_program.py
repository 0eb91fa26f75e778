# SPDX-License-Identifier: Apache-2.0
"""Does in Python what supervisors_plugin.c does, with the same arguments.  It runs as a subprocess."""
import asyncio
import contextlib
import os
import sys

import hardtack

PATIENCE_S, SHORT_S = 600, 0.1


def trace(word):
    with open("trace", "a", encoding="ascii") as file:
        file.write(word + " ")


def plan(word):
    id, _, restart = word.partition(":")
    return hardtack.Child(Member, id, name=id, restart=restart or "permanent", shutdown=SHORT_S if id == "s" else PATIENCE_S)


class Member(hardtack.Actor):
    branch = None

    def __init__(self, id: str):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"refuse-{id}")
            trace(f"!{id}")
            raise ValueError("refused")
        self.id, self.resists, self.flushes = id, False, False

    async def on_start(self):
        trace(f"+{self.id}")
        if self.id == "T":
            Member.branch = await self.node.supervise(plan("x"), plan("y"))

    async def on_stop(self):
        if self.resists:
            trace(f"-{self.id}")
            await asyncio.sleep(PATIENCE_S)
        await asyncio.sleep(0.02)  # Whatever does not wait for this end gets the time to overtake it.
        if self.flushes:
            await self.node.actor("a", Member, timeout=PATIENCE_S).ping()
        trace(f"-{self.id}")

    def ping(self) -> None:
        pass

    @hardtack.cast
    def crash(self) -> None:
        raise KeyError("crash")

    @hardtack.cast
    def quit(self) -> None:
        self.stop()

    @hardtack.cast
    def resist(self) -> None:
        self.resists = True
        trace(f"~{self.id}")

    def depend(self) -> None:
        self.flushes = True

    async def work(self) -> None:
        trace(f"~{self.id}")
        await asyncio.sleep(6 * SHORT_S)

    @hardtack.cast
    async def mutiny(self) -> None:
        await Member.branch.stop()
        trace("stopped")


class Driver(hardtack.Actor):
    def __init__(self, supervisor):
        self.supervisor = supervisor

    def ping(self) -> None:
        pass

    async def halt(self) -> None:
        await self.supervisor.stop()

    def kill(self) -> None:
        self.node.kill(self.supervisor.ref)

    async def add(self) -> None:
        await self.supervisor.add(plan("d"))

    async def remove(self) -> None:
        await self.supervisor.remove("b")


async def main(role, strategy="", intensity="0", *children):
    async with hardtack.Node() as node:
        if role == "offer":
            node.offer(Member, name="child")
        else:
            supervisor = await node.supervise(*map(plan, children), strategy=strategy, intensity=int(intensity), period=PATIENCE_S)
            node.spawn(Driver(supervisor), name="driver")
        await node.serve()


asyncio.run(main(*sys.argv[1:]))
