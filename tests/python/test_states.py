# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""node.state() and node.states(), which read entities without waking them."""

import asyncio
import dataclasses
import itertools
import re

import hardtack
import hardtack.blocking
from support import COOKIE, PATIENCE, Case, address, folder, until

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

    async def test_a_read_waits_for_a_host(self):
        store = await self.node(kv={"directory": folder(), "bootstrap": True})
        first, second = [await self.node(peers=[address(store)], entities={}) for _ in range(2)]
        first.host(Order)
        await first.entity(Order, "1", timeout=PATIENCE).place("ann")
        await first.close()
        with self.assertRaises((hardtack.Expired, hardtack.Timeout)):
            await second.state(Order, "1", timeout=0.2)
        read = asyncio.create_task(second.state(Order, "1", timeout=PATIENCE))
        with self.assertRaises((hardtack.Expired, hardtack.Timeout)):
            await second.state(Order, "1", timeout=0.2)
        second.host(Order)
        self.assertEqual((await read).user, "ann")

    async def test_a_type_with_states_and_no_host_is_named(self):
        """The type `unused` has no states, and would be named before the other."""
        unused, renamed = (type(name, (hardtack.Entity,), {"get": lambda self: None}, shards=1) for name in ("Unused", "Purchase"))
        store = await self.node(kv={"directory": folder(), "bootstrap": True})
        store.host(renamed)
        with self.assertLogs("hardtack", "WARNING") as logs:
            for cls, call in (unused, lambda entity: entity.get()), (Order, lambda entity: entity.place("ann")):
                node = await self.node(peers=[address(store)], entities={})
                node.host(cls)
                await call(node.entity(cls, "1", timeout=PATIENCE))
                await node.close()
            named = await until(lambda: re.findall(r"type=(\w+) text=no node hosts this type", str(logs.output)))
        self.assertEqual(named, ["order"])


def release(version, **attributes):
    """Returns a class of the type `bill`."""
    hints = {name: type(value) for name, value in attributes.items() if not callable(value)}
    return type("Bill", (hardtack.Entity,), {"__annotations__": hints, **attributes}, version=version, shards=2)


def pay(self, cents: int) -> None:
    self.cents, self.user = cents, "ann"


def to_euros(to):
    def convert(self, cents: int = 0) -> None:
        self.total = cents / 100 + 0 / (cents - 13)

    return hardtack.migration(to=to)(convert)


class Versions(Case):
    async def test_readers_go_first_and_no_read_fails(self):
        old, new = release(0, cents=0, user="", pay=pay), release(2, total=0.0, user="", convert=to_euros(2), touch=lambda self: None)
        reader = await self.node(kv={"directory": folder(), "bootstrap": True})
        first, second = [await self.node(peers=[address(reader)], entities={}) for _ in range(2)]
        first.host(old)
        for id, cents in ("a1", 1250), ("a2", 50), ("bad", 13):
            await first.entity(old, id, timeout=PATIENCE).pay(cents)

        async def check():
            bills = [(id, bill.total, bill.user) async for id, bill in reader.states(new, prefix="a", timeout=PATIENCE)]
            self.assertEqual(bills, [("a1", 12.5, "ann"), ("a2", 0.5, "ann")])
            with self.assertRaisesRegex(hardtack.Corrupt, "bill/bad .* version 2 has failed: ZeroDivisionError"):
                await reader.state(new, "bad", timeout=PATIENCE)

        await check()
        await first.close()
        second.host(new)
        await check()
        await second.entity(new, "a1", timeout=PATIENCE).touch()
        await check()
        with self.assertRaisesRegex(hardtack.Unsupported, "bill has version 2, but Bill here has version 0"):
            await reader.state(old, "a1", timeout=PATIENCE)
        with self.assertRaisesRegex(hardtack.Corrupt, "awaits the migration"):
            await reader.state(release(2, total=0.0), "a2", timeout=PATIENCE)

    async def test_a_reader_that_lacks_a_migration_gets_no_zeros(self):
        node, old = await self.node(entities_alone=True), release(1, cents=0, user="", pay=pay)
        node.host(old)
        await node.entity(old, "1", timeout=PATIENCE).pay(1250)
        later = hardtack.migration(to=3)(lambda self: None)
        for cls in release(2, total=0.0, user=""), release(2, cents=0.0, user=""), release(3, total=0.0, user="", convert=later):
            with self.assertRaisesRegex(hardtack.Unsupported, "version 1, but .* no migration for the field cents"):
                await node.state(cls, "1", timeout=PATIENCE)
        for cls in release(2, cents=0, user="", note=""), release(2, user=""), release(5, total=0.0, user="", convert=to_euros(5)):
            self.assertEqual((await node.state(cls, "1", timeout=PATIENCE)).user, "ann")


class Factories(Case):
    async def test_a_nested_default_factory_is_stored_before_an_answer_shows_it(self):
        numbers = itertools.count()

        def hall(*more):
            ticket = dataclasses.make_dataclass("Ticket", [("seat", str, ""), *more])

            class Hall(hardtack.Entity, shards=2):
                tickets: dict[str, list[ticket]] = {}
                spare: ticket

                def buy(self) -> None:
                    self.tickets["ann"] = [ticket("A1")]

                def look(self) -> str:
                    return repr((self.tickets, self.spare))

            return Hall

        old, new = hall(), hall(("code", int, dataclasses.field(default_factory=lambda: next(numbers))))
        store = await self.node(kv={"directory": folder(), "bootstrap": True})
        shown = []
        for cls in old, new, new:
            node = await self.node(peers=[address(store)], entities={})
            node.host(cls)
            if cls is old:
                await node.entity(cls, "sold", timeout=PATIENCE).buy()
            shown.append([await node.entity(cls, id, timeout=PATIENCE).look() for id in ("sold", "new")])
            await node.close()
        self.assertEqual((shown[1], "code" in shown[1][0]), (shown[2], True))

    async def test_a_constant_factory_does_not_store_an_entity_that_is_only_read(self):
        @dataclasses.dataclass
        class Settings:
            tags: list[str] = dataclasses.field(default_factory=lambda: ["new"])

        class Reader(hardtack.Entity):
            settings: Settings

            def look(self) -> list[str]:
                return self.settings.tags

        node = await self.node(entities_alone=True)
        node.host(Reader)
        self.assertEqual(await node.entity(Reader, "1", timeout=PATIENCE).look(), ["new"])
        self.assertIsNone(await node.state(Reader, "1", timeout=PATIENCE))
