# SPDX-License-Identifier: Apache-2.0
"""The application of rollouts.py.  Its handlers are slow, so that a node always has work when it is stopped."""
import asyncio
import logging
import os
import sys

import hardtack

WORK_S = 0.15


def report(word, value):
    """All processes append to one file, so a line must be one write."""
    os.write(sys.stdout.fileno(), f"{word} {value}\n".encode())


class Worker(hardtack.Actor):
    concurrency = 64

    async def run(self) -> str:
        await asyncio.sleep(WORK_S)
        return self.node.name

    @hardtack.cast
    async def note(self, number: int) -> None:
        await asyncio.sleep(WORK_S)
        report("handled", number)


async def serve(name, port, advertise, *peers):
    async with hardtack.Node(name=name, hostname="test", port=int(port), advertise=advertise, peers=peers, transitive=True,
                             cookie_file="cookie", admin_socket="none") as node:
        node.spawn(Worker(), groups=["workers"])
        await node.serve()


async def send(client, number):
    """It has no `tries`, which would hide a failed call."""
    workers = client.group("workers", Worker, timeout=60)
    try:
        # If casts and calls always alternated, one of two members would get all the calls.
        if number % 5 != 0:
            await workers.note(number)
            report("cast", number)
        report("answered", await workers.run())
    except hardtack.Error as error:
        report("failed", repr(error))


async def use(address):
    async with hardtack.Client(address, cookie_file="cookie") as client, asyncio.TaskGroup() as tasks:
        for number in range(10000):
            if os.path.exists("enough"):
                break
            tasks.create_task(send(client, number))
            await asyncio.sleep(0.02)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    asyncio.run({"serve": serve, "use": use}[sys.argv[1]](*sys.argv[2:]))
