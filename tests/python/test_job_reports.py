# SPDX-License-Identifier: Apache-2.0
"""The methods `then` and `otherwise`: which signatures post() accepts, and what happens while such a method keeps failing."""

import dataclasses
from typing import Annotated

import hardtack
from support import Case, folder, until


@dataclasses.dataclass
class Receipt:
    number: str
    cents: int


class Till(hardtack.Actor):
    def charge(self, card: str, currency: str) -> Receipt:
        return Receipt("r1", 500)

    def total(self, card: str, currency: str) -> int:
        return 500


class Invoice(hardtack.Entity):
    seen: list[str]

    def submit(self, job: str, role: str, hook: str) -> None:
        if role == "limited":
            method = hardtack.limited(self.decline, tries=1, otherwise=getattr(self, hook))
        else:
            method = getattr(self.node.queue("till", Till, key=self.id, **{role: getattr(self, hook)}), job)
        self.post(method, "visa", "USD")

    def decline(self, card: str, currency: str) -> None:
        raise hardtack.Refused("no")

    def misspelt(self, number: str, cnets: int = 0) -> None: ...
    def misspelt_request(self, card: str, curency: str = "EUR") -> None: ...
    def renamed(self, result: int = 0) -> None: ...
    def whole(self, value: Receipt | None = None) -> None: ...
    def renumbered(self, value: Annotated[int, hardtack.Field(77)] = 0) -> None: ...
    def listed(self, value: int, lines: list[str]) -> None: ...

    def ignoring(self) -> None:
        self.seen.append("ignored")

    def shared(self, by_hand: bool = False) -> None:
        self.seen.append(f"by hand: {by_hand}")

    def extended(self, value: int = 0, fee: int = 7) -> None:
        self.seen.append(f"{value} {fee}")

    def partial(self, card: str, reason: str = "gave up") -> None:
        self.seen.append(f"{card} {reason}")

    def read(self) -> list[str]:
        return self.seen


class Reports(Case):
    async def start(self):
        self.socket = folder() / "socket"
        node = await self.node(entities_alone=True, admin_socket=str(self.socket))
        node.host_jobs()
        node.host(Invoice)
        node.work("till", Till())
        return node

    async def until_seen(self, invoice, line):
        await until(invoice.read)
        self.assertEqual(await invoice.read(), [line])

    async def test_a_parameter_that_would_miss_its_value_is_refused(self):
        invoice = (await self.start()).entity(Invoice, "1")
        for job, role, hook, expected in [
            ("charge", "then", "misspelt", "default for cnets.* must take cents"),
            ("charge", "otherwise", "misspelt_request", "default for curency.* must take currency"),
            ("", "limited", "misspelt_request", "default for curency.* must take currency"),
            ("total", "then", "renamed", "default for result.* must take value"),
            ("charge", "then", "whole", "one parameter for each field of Receipt"),
            ("total", "then", "renumbered", "the same field number"),
            ("total", "then", "listed", "needs the argument lines"),
        ]:
            with self.subTest(f"{role}={hook}"), self.assertRaisesRegex(hardtack.Failed, expected), self.assertLogs("hardtack", "ERROR"):
                await invoice.submit(job, role, hook)

    async def test_a_method_may_ignore_values_and_serve_other_callers(self):
        node = await self.start()
        for job, role, hook, expected in [
            ("charge", "then", "ignoring", "ignored"),
            ("total", "then", "shared", "by hand: False"),
            ("total", "then", "extended", "500 7"),
            ("", "limited", "partial", "visa gave up"),
        ]:
            await node.entity(Invoice, hook).submit(job, role, hook)
            await self.until_seen(node.entity(Invoice, hook), expected)
