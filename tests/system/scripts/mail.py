# SPDX-License-Identifier: Apache-2.0
"""The worker of ../plugins/mail.proto in Python."""
import asyncio
import os
import signal
from dataclasses import dataclass
from typing import Annotated

import hardtack


@dataclass
class Sent:
    to: str
    attempt: hardtack.uint32
    process: hardtack.uint32


class Mailer(hardtack.Actor):
    concurrency = 4

    async def send(self, to: Annotated[str, hardtack.Field(1)], gate: Annotated[str, hardtack.Field(2)] = "") -> Sent:
        job = self.node.job()
        assert job is not None
        while gate and not os.access(gate, os.F_OK):
            await asyncio.sleep(0.01)
        if to == "crash" and job.attempt == 1:
            os.kill(os.getpid(), signal.SIGKILL)
        if to == "bad":
            raise hardtack.BadArguments("no such \033[31maddress")
        return Sent(to, job.attempt, os.getpid())


class Postman(Mailer):
    """Runs the jobs of its base class."""


async def finish_start(node: hardtack.Node) -> None:
    """Obeys the same files as ../plugins/mail_plugin.c."""
    if os.access("warm-up", os.F_OK):
        job = node.queue("mail", Mailer, key="warm-up").send
        await job.enqueue("")
        await job.result()
    while os.access("hold", os.F_OK):
        await asyncio.sleep(0.01)
    if os.access("crash", os.F_OK):
        os.kill(os.getpid(), signal.SIGKILL)


async def main() -> None:
    async with hardtack.Node() as node:
        node.work("mail", Postman())
        await finish_start(node)
        await node.serve()


asyncio.run(main())
