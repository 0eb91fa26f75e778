# SPDX-License-Identifier: Apache-2.0
"""A typed proxy names its class, and a receiver of an unrelated class refuses the request.  Calls to entities take idempotency keys."""

import asyncio
import logging
from collections.abc import AsyncIterator

import hardtack
from support import PATIENCE, Case, Pair, until

REFUSAL = r"the request is for the service Stock, but the receiver serves \S*Till; .*common base class"


class Stock(hardtack.Actor):
    def add(self, count: int) -> int: ...

    @hardtack.cast
    def note(self, count: int) -> None: ...

    async def watch(self, count: int) -> AsyncIterator[int]:
        yield count


class Till(hardtack.Actor):
    total = 0

    def add(self, count: int) -> int:
        self.total += count
        return self.total

    @hardtack.cast
    def note(self, count: int) -> None:
        self.total += count

    async def watch(self, count: int) -> AsyncIterator[int]:
        yield self.add(count)


class ShopTill(Till):
    pass


class BarTill(Till):
    pass


class Renamed(type("Stock", (), {}), Till):
    pass


class Services(Pair):
    def proxy(self, actor, cls):
        return self.client.actor(self.server.spawn(actor), cls, timeout=PATIENCE)

    async def test_an_unrelated_class_is_refused(self):
        till = Till()
        stock = self.proxy(till, Stock)
        with self.assertRaisesRegex(hardtack.BadArguments, REFUSAL):
            await stock.add(500)
        with self.assertRaisesRegex(hardtack.BadArguments, REFUSAL):
            await anext(stock.watch.stream(500))
        with self.assertLogs("hardtack", logging.WARNING) as logs:
            await stock.note(500)
            await until(lambda: any("HT-CAST-FAILED" in line and "service Stock" in line for line in logs.output))
        self.assertEqual(till.total, 0)

    async def test_the_cures_in_the_error_work(self):
        for actor, cls in (Renamed(), Stock), (ShopTill(), BarTill), (ShopTill(), Till), (Till(), ShopTill):
            self.assertEqual(await self.proxy(actor, cls).add(7), 7)

    async def test_a_proxy_without_a_class_names_no_service(self):
        self.assertEqual(await self.proxy(Till(), None).add(count=7), {"value": 7})


class Account(hardtack.Entity):
    debit: int = 0

    async def add(self, count: int) -> int:
        self.debit += count
        return self.debit

    def post_with_a_key(self) -> str:
        try:
            self.post(self.node.entity(Account, "bob", idempotency_key="k").add, 1)
        except TypeError as error:
            return str(error)
        return ""


class Keys(Case):
    async def bank(self):
        node = await self.node(entities_alone=True)
        node.host(Account)
        return node

    async def test_a_call_with_a_key_is_applied_once(self):
        node = await self.bank()
        typed = node.entity(Account, "ann", idempotency_key="order 17", timeout=PATIENCE)
        untyped = node.entity("account", "ann", idempotency_key="order 17", timeout=PATIENCE)
        self.assertEqual(await asyncio.gather(typed.add(7), typed.add(7)), [7, 7])
        self.assertEqual(await untyped.add(count=7), {"value": 7})
        with self.assertRaisesRegex(hardtack.BadArguments, "different request"):
            await typed.add(8)

    async def test_a_key_is_refused_where_it_would_be_ignored(self):
        node = await self.bank()
        with self.assertRaises(hardtack.Invalid):
            await node.entity(Account, "ann", idempotency_key="k").add.cast(7)
        with self.assertRaises(hardtack.Invalid):
            await node.actor(node.spawn(Till()), Till, idempotency_key="k").add(7)
        self.assertIn("takes no idempotency_key", await node.entity(Account, "ann", timeout=PATIENCE).post_with_a_key())
        self.assertEqual(await node.entity(Account, "ann", timeout=PATIENCE).add(0), 0)
