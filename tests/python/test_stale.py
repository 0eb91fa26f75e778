# SPDX-License-Identifier: Apache-2.0
"""An entity's indexes and caches never outlive its state, and the fields of newer code are kept."""

import asyncio
import dataclasses
import logging

import hardtack
from hardtack import arguments, link
from support import PATIENCE, Case, until
from test_values import load, save


@dataclasses.dataclass
class Item:
    count: int = 0


class Logged(Case):
    def setUp(self):
        arguments.warn_once.cache_clear()  # An earlier test in this process may have logged the same text.
        self.logged = self.enterContext(self.assertLogs("hardtack", logging.INFO))
        logging.getLogger("hardtack").info("the test begins")  # assertLogs() fails without a line.

    def lines(self, words):
        return [line for line in self.logged.output if words in line]


class Rollbacks(Case):
    async def entity(self, cls):
        self.host = await self.node(entities_alone=True)
        self.host.host(cls)
        return self.host.entity(cls, "a", timeout=PATIENCE)

    async def cart(self):
        """Returns a cart that has had one tea, and the list of its hooks that have run."""
        hooks = []

        class Cart(hardtack.Entity):
            items: list[Item] = [Item()]  # noqa: RUF012
            notes = hardtack.Rows(int, str)

            def __init__(self):
                self._tea = self.items[0]

            def on_start(self):
                hooks.append("start")

            def on_stop(self):
                hooks.append(f"stop with {self.items[0].count}")

            async def work(self, steps: str) -> int:
                Cart.call = link.current.get()
                self._tea.count += "add" in steps
                if "note" in steps:
                    self.notes[0] = steps
                if "forget" in steps:
                    self.forget()
                    self.items[0].count += "refill" in steps
                if "wait" in steps:
                    hooks.append("wait")
                    await asyncio.Event().wait()
                if "gather" in steps:
                    await asyncio.gather(self._refuse())
                if "refuse" in steps:
                    await self._refuse()
                if "fail" in steps:
                    raise KeyError("bug")
                return self.items[0].count

            async def _refuse(self):
                raise hardtack.Refused("no")

        self.cls, cart = Cart, await self.entity(Cart)
        self.assertEqual(await cart.work("add"), 1)
        return cart, hooks

    async def hooks_after(self, steps):
        cart, hooks = await self.cart()
        with self.assertRaises(hardtack.Failed):
            await cart.work(steps)
        self.assertEqual(await cart.work("add"), 2)
        return hooks

    async def test_a_refusal_without_changes_keeps_the_object(self):
        self.assertEqual(await self.hooks_after("refuse"), ["start"])

    async def test_other_failures_replace_the_object(self):
        for steps in "add, refuse", "note, refuse", "fail", "gather":
            with self.subTest(steps):
                self.assertEqual(await self.hooks_after(steps), ["start", "stop with 1", "start"])

    async def test_a_cancellation_replaces_the_object(self):
        cart, hooks = await self.cart()
        caller = asyncio.create_task(cart.work("add, wait"))
        await until(lambda: "wait" in hooks)
        caller.cancel()
        self.assertEqual(await cart.work("add"), 2)
        self.assertEqual(hooks, ["start", "wait", "stop with 1", "start"])

    async def test_a_cancellation_that_crosses_the_answer_replaces_the_object(self):
        cart, _ = await self.cart()
        self.cls.call.runner.cancel(self.cls.call.id, b"")  # The node reports this if it has ignored the answer.
        self.assertEqual(await cart.work("add"), 1)

    async def test_forget_replaces_the_object(self):
        cart, hooks = await self.cart()
        await cart.work("forget")
        self.assertEqual(await cart.work("add"), 1)
        self.assertEqual(hooks, ["start", "stop with 0", "start"])

    async def test_forget_replaces_the_object_even_if_a_change_follows(self):
        cart, _ = await self.cart()
        await cart.work("forget, refill")
        self.assertEqual(await cart.work("add"), 2)

    async def test_a_forget_of_on_start_is_not_repeated_while_the_entity_is_awake(self):
        class Session(hardtack.Entity):
            notes = hardtack.Rows(int, str)

            def on_start(self):
                self.forget()

            async def note(self, number: int) -> int:
                self.notes[number] = "seen"
                return len(await self.notes.list())

        session = await self.entity(Session)
        self.assertEqual([await session.note(number) for number in range(3)], [1, 2, 3])

    async def test_an_index_of_init_outlasts_the_reload_of_another_attribute(self):
        class Cart(hardtack.Entity):
            items: list[Item] = [Item()]  # noqa: RUF012
            log: list[str] = []  # noqa: RUF012

            def __init__(self):
                self._tea = self.items[0]
                self.log.clear()

            def add(self, fails: bool = False) -> int:
                self._tea.count += 1
                self.log.append("added")
                if fails:
                    raise hardtack.Refused
                return self.items[0].count

        cart = await self.entity(Cart)
        await cart.add()
        with self.assertRaises(hardtack.Refused):
            await cart.add(fails=True)
        self.assertEqual(await cart.add(), 2)

    async def test_an_alias_of_a_container_that_init_makes_is_refused(self):
        class Queue(hardtack.Entity):
            jobs: list[str]

            def __init__(self):
                self.jobs = self._pending = []

            def add(self) -> None:
                self._pending.append("lost")

        with self.assertRaisesRegex(hardtack.Failed, "Queue._pending would not refer to the stored jobs"):
            await (await self.entity(Queue)).add()


class NewerFields(Logged):
    Newer = dataclasses.make_dataclass("Newer", [("street", str), ("floor", int)])

    def older(self, **options):
        return dataclasses.make_dataclass("Older", [("street", str)], **options)

    def floor_after(self, change, **options):
        """Returns the newer field after older code has loaded, changed and stored a value."""
        return load(self.Newer, save(change(load(self.older(**options), save(self.Newer("Quay", 3)))))).floor

    def assert_warned(self):
        (line,) = self.lines("have fields that this code does not know")
        self.assertRegex(line, "^WARNING.* Older ")

    def test_replace_drops_them(self):
        self.assertEqual(self.floor_after(dataclasses.replace), 0)
        self.assert_warned()

    def test_slots_keep_them_without_leaking(self):
        def load_others(value):
            for _ in range(1000):
                load(type(value), save(self.Newer("Dock", 4)))
            return value

        self.assertEqual(self.floor_after(load_others, slots=True), 3)
        self.assertLess(len(hardtack.restorer.unknown_fields._entries), 200)

    def test_an_assignment_keeps_them(self):
        def move(value):
            value.street = "Dock"
            return value

        self.assertEqual(self.floor_after(move), 3)
        self.assertEqual(self.lines("does not know"), [])

    def test_replace_is_fine_without_newer_code(self):
        cls = self.older(slots=True)
        self.assertEqual(load(cls, save(dataclasses.replace(load(cls, save(cls("Quay"))), street="Dock"))), cls("Dock"))
        self.assertEqual(self.lines("does not know"), [])
