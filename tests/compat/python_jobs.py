# SPDX-License-Identifier: Apache-2.0
"""A subprocess for release 0.13.0, which hosts job queues, fills them and serves them.  Do not adapt it to a later release.

usage: python_jobs.py closed|open

While it is closed, some jobs never end, the queue `later` has no worker, and orders refuse the reports of their jobs.
"""
import asyncio
import sys
from dataclasses import dataclass
from decimal import Decimal

import hardtack

IS_OPEN = sys.argv[1] == "open"
TEXT = "Zo\u00eb '\"\n"
started: list[str] = []


@dataclass
class Receipt:
    to: str
    postage: Decimal
    attempt: int


class Mailer(hardtack.Actor):
    concurrency = 8

    async def send(self, to: str, text: str, grams: int) -> Receipt:
        job = self.node.job()
        started.append(to)
        if text != TEXT or (to.startswith("bad") and not IS_OPEN):
            raise hardtack.BadArguments("no such address: " + to)
        if to == "flaky" and job.attempt == 1:
            raise hardtack.Refused("try again")
        if to in ("flaky", "slow", "once") and not IS_OPEN:
            await asyncio.Event().wait()
        return Receipt(to, Decimal(grams) / 4, job.attempt)


class SerialMailer(Mailer):
    concurrency = 1


class Order(hardtack.Entity, shards=1):
    reports: list[str]

    def place(self, queue: str, to: str, count: int) -> None:
        job = self.node.queue(queue, Mailer, then=self.sent, otherwise=self.unsent).send
        for grams in range(count):
            self.post(job, to=to, text=TEXT, grams=grams)

    def _report(self, text: str) -> None:
        if not IS_OPEN:
            raise hardtack.Refused("closed")
        job = self.node.job()
        error = job.error and job.error.partition(" (")[0]  # The rest refers to the worker's log.
        self.reports.append(f"{job.queue}, {job.end}, {error}: {text}")

    def sent(self, to: str, postage: Decimal, attempt: int) -> None:
        self._report(f"{to} for {postage} in attempt {attempt}")

    def unsent(self, to: str, text: str, grams: int) -> None:
        self._report(f"{to} with {grams} g")

    def show(self) -> list[str]:
        return self.reports


class Office(hardtack.Actor):
    """The key of each job is also its recipient."""

    async def fill(self) -> None:
        for queue, to, options in (
                ("mail", "finished", {}), ("mail", "bad", {}), ("mail", "flaky", {}), ("mail", "slow", {}), ("mail", "once", {"tries": 1}),
                ("mail", "delayed", {"after": 86400}), ("mail", "bad, without a key", {"key": None}),
                ("later", "low", {"priority": -4}), ("later", "first", {"tries": 3, "timeout": 600, "keep": 7200}),
                ("later", "second", {"key": None}), ("later", "third", {"keep": 0}), ("later", "high", {"priority": 4})):
            await self.node.queue(queue, Mailer, **{"key": to, **options}).send.enqueue(to=to, text=TEXT, grams=len(to))

    def work(self, queue: str) -> None:
        self.node.work(queue, Mailer() if queue == "mail" else SerialMailer())

    def log(self) -> list[str]:
        return started

    async def result(self, queue: str, key: str) -> str:
        try:
            return str(await self.node.queue(queue, Mailer, key=key).send.result(timeout=50))
        except hardtack.Failed as error:
            return str(error)


async def main() -> None:
    async with hardtack.Node() as node:
        node.host_jobs()
        node.host(Order)
        node.spawn(Office(), name="office")
        await node.serve()


asyncio.run(main())
