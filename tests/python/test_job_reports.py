# SPDX-License-Identifier: Apache-2.0
"""The methods `then` and `otherwise`: which signatures post() accepts, and what happens while such a method keeps failing."""

import dataclasses
import json
import pathlib
import re
from typing import Annotated

import hardtack
from support import CLI, Case, folder, run, until

ALERTS = pathlib.Path(__file__).parents[2] / "config/alerts.yml"
BROKEN = set()  # the ids of the invoices whose `then` fails


@dataclasses.dataclass
class Receipt:
    number: str
    cents: int


class Till(hardtack.Actor):
    def charge(self, card: str, currency: str) -> Receipt:
        return Receipt("r1", 500)

    def total(self, card: str, currency: str) -> int:
        return 500

    def render(self, size: int) -> bytes:
        return bytes(size)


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
    def listed(self, value: int, lines: list[str], error: str | None) -> None:
        self.seen.append(f"{value} {lines} {error}")

    def ignoring(self) -> None:
        self.seen.append("ignored")

    def shared(self, by_hand: bool = False) -> None:
        self.seen.append(f"by hand: {by_hand}")

    def extended(self, value: int = 0, fee: int = 7) -> None:
        self.seen.append(f"{value} {fee}")

    def partial(self, card: str, reason: str = "gave up") -> None:
        self.seen.append(f"{card} {reason}")

    def print(self, size: int) -> None:
        self.post(self.node.queue("till", Till, then=self.printed).render, size)

    def printed(self, value: bytes) -> None:
        if self.id in BROKEN:
            raise hardtack.Refused("no paper")
        self.seen.append(str(len(value)))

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

    async def command(self, *words):
        status, output = await run(CLI, *words, "--node", f"unix:{self.socket}")
        self.assertEqual(status, 0, output)
        return output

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
        ]:
            with self.subTest(f"{role}={hook}"), self.assertRaisesRegex(hardtack.Failed, expected), self.assertLogs("hardtack", "ERROR"):
                await invoice.submit(job, role, hook)

    async def test_a_method_may_ignore_values_and_serve_other_callers(self):
        node = await self.start()
        for job, role, hook, expected in [
            ("charge", "then", "ignoring", "ignored"),
            ("total", "then", "shared", "by hand: False"),
            ("total", "then", "extended", "500 7"),
            ("total", "then", "listed", "500 [] None"),
            ("", "limited", "partial", "visa gave up"),
        ]:
            await node.entity(Invoice, hook).submit(job, role, hook)
            await self.until_seen(node.entity(Invoice, hook), expected)

    async def test_the_alert_names_the_entities_that_hold_up_their_type(self):
        node = await self.start()
        queue, sound = node.entity("hardtack.jobs", "till"), node.entity(Invoice, "sound")
        BROKEN.update("abcd")
        self.addCleanup(BROKEN.clear)
        for count, name in enumerate(["a", "b", "c", "d", "sound"], 1):
            await node.entity(Invoice, name).print(48_800)

            async def has_ended(count=count):
                return (await queue.Count())["undelivered"] == count

            await until(has_ended)
        await node.advance(minutes=10)
        self.assertEqual(await sound.read(), [])

        rule = ALERTS.read_text().partition("alert: HardtackJobReportsStuck")[2]

        async def named():
            metrics = json.loads(await self.command("status", "--json"))["metrics"]
            return sorted(m["labels"] for m in metrics if m["name"] == re.search(r"hardtack_\w+", rule)[0])

        self.assertEqual(await named(), [f'queue="till",entity="invoice/{name}"' for name in "abcd"])
        listing = await self.command(*re.search("`hardtack (.*?)`", rule)[1].replace("{{ $labels.queue }}", "till").split())
        self.assertEqual(sorted(re.findall(r"hardtack.jobs/till .* invoice/(\w+) .*no paper", listing)), list("abcd"))

        BROKEN.clear()
        await self.command("entities", "again", "hardtack.jobs/till")
        await self.until_seen(sound, "48800")

        async def names_nobody():
            return await named() == []

        await until(names_nobody)
