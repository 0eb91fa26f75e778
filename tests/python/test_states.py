# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""node.state() and node.states(), which read entities without waking them."""

import asyncio

import hardtack
import hardtack.blocking
from support import COOKIE, PATIENCE, Case, address, folder

OWN = {"cookie_file": COOKIE, "threads": 1, "spin": 0}
BEGUN = set()


class Order(hardtack.Entity, shards=2):
    user: str = "nobody"
    lines: list[int] = []

    def place(self, user: str) -> None:
        self.user = user
        self.lines.append(7)

    def cancel(self) -> None:
        self.forget()

    async def hang(self) -> None:
        self.user = "unfinished"
        BEGUN.add(self.id)
        await asyncio.Event().wait()

    async def neighbour(self, id: str) -> str:
        return (await self.node.state(Order, id, timeout=PATIENCE)).user


async def users(node, cls=Order, **options):
    return [(id, order.user) async for id, order in node.states(cls, timeout=PATIENCE, **options)]


class States(Case):
    async def shop(self, *ids, **settings):
        node = await self.node(**(settings or {"entities_alone": True}))
        node.host(Order)
        await asyncio.gather(*(node.entity(Order, id, timeout=PATIENCE).place("user " + id) for id in ids))
        return node

    async def test_pages_and_prefixes(self):
        ids = sorted(["2025", "2026", "2027", "ä", *(f"2026-{n}" for n in range(1100))])
        node = await self.shop(*ids)
        self.assertEqual(await users(node), [(id, "user " + id) for id in ids])
        self.assertEqual([id for id, _ in await users(node, prefix="2026")], ids[1:-2])
        self.assertEqual(await users(node, prefix="3"), [])

    async def test_one_state_is_an_object_of_the_class(self):
        node = await self.shop("1", "2")
        order = await node.state(Order, "1", timeout=PATIENCE)
        self.assertEqual((type(order), order.user, order.lines), (Order, "user 1", [7]))
        self.assertEqual(await node.entity(Order, "2", timeout=PATIENCE).neighbour("1"), "user 1")
        await node.entity(Order, "2", timeout=PATIENCE).cancel()
        self.assertEqual([await node.state(Order, id, timeout=PATIENCE) for id in "23"], [None, None])
        self.assertEqual(await users(node), [("1", "user 1")])

    async def test_a_read_does_not_wait_for_a_call(self):
        node = await self.shop("slow")
        call = asyncio.create_task(node.entity(Order, "slow", timeout=PATIENCE).hang())
        while "slow" not in BEGUN:
            await asyncio.sleep(0.001)
        self.assertEqual(await users(node), [("slow", "user slow")])
        call.cancel()

    async def test_bad_arguments(self):
        class Unknown(hardtack.Entity):
            pass

        node = await self.shop("1")
        with self.assertRaisesRegex(TypeError, "subclass of hardtack.Entity"):
            await node.state("order", "1")
        with self.assertRaisesRegex(hardtack.Error, "without a slash"):
            await users(node, prefix="order/")
        with self.assertRaisesRegex(hardtack.Error, "no node has this type"):
            await users(node, Unknown)

    async def test_from_clients_that_are_no_members(self):
        node = await self.shop("1", "2", kv={"directory": folder(), "bootstrap": True})
        async with hardtack.Client(address(node), **OWN) as client:
            self.assertEqual(await users(client), [("1", "user 1"), ("2", "user 2")])

        def without_asyncio():
            with hardtack.blocking.Client(address(node), **OWN) as client:
                ids = [id for id, _ in client.states(Order, prefix="2", timeout=PATIENCE)]
                return ids, client.state(Order, "1", timeout=PATIENCE).user

        self.assertEqual(await asyncio.to_thread(without_asyncio), (["2"], "user 1"))
