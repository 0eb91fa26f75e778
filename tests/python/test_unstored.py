# SPDX-License-Identifier: Apache-2.0
"""What an entity has changed is stored, or the call fails.  A change outside any call is logged."""

import asyncio
import contextlib
import dataclasses
import functools
import logging
import uuid
from typing import ClassVar

import hardtack
from support import PATIENCE, Case, until


@dataclasses.dataclass
class Address:
    city: str = ""


@dataclasses.dataclass
class Price:
    cents: int = 0

    def __post_init__(self):
        self.euros = self.cents / 100


class Unstored(Case):
    async def warnings_of(self, cls):
        """Calls work() of two entities twice, and ends them.  Returns the warnings that name the class."""
        node = await self.node(entities_alone=True)
        with self.assertLogs("hardtack", logging.WARNING) as logged:
            logging.getLogger("hardtack").warning("the test begins")
            node.host(cls)
            for id in "abab":
                with contextlib.suppress(hardtack.Refused):
                    await node.entity(cls, id, timeout=PATIENCE).work()
            await node.close()
        return [line for line in logged.output if cls.__qualname__ in line]

    async def assert_fails(self, cls, text, **arguments):
        node = await self.node(entities_alone=True)
        node.host(cls)
        for _ in range(2):
            with self.assertRaisesRegex(hardtack.Failed, text):
                await node.entity(cls, "a", timeout=PATIENCE).work(**arguments)

    async def test_attributes_that_lack_their_annotation(self):
        class Cart(hardtack.Entity):
            articles = []  # noqa: RUF012
            address: Address = Address()
            count: int = 0

            def __init__(self):
                self.counts = {"rum": [0]}
                self.total: int = 0

            def work(self, code: str) -> None:
                exec(code, {"self": self, "Cart": Cart})  # noqa: S102

        for code, text in {
            "self.articles.append('rum')": "Cart.articles .* ClassVar",
            "self.counts['rum'][0] += 1": "Cart.counts is changed by a handler, but is not stored.",
            "self.total += 1": "Cart.total is changed",
            "self.is_paid = True": "Cart.is_paid is changed",
            "self.address.town = 'Hull'": "Cart.address.town is changed",
            "Cart.count += 1": "Change self.count instead",
        }.items():
            with self.subTest(code):
                await self.assert_fails(Cart, text, code=code)

    async def test_a_start_value_of_init(self):
        class Account(hardtack.Entity):
            balance: int
            debt: int

            def __init__(self):
                self.balance, self.debt = 100, 0

            def work(self) -> None:
                self.debt += 1

        await self.assert_fails(Account, "Account.balance would lose the value that __init__ gives it")

    async def test_a_change_after_the_answer(self):
        class Account(hardtack.Entity):
            balance: int = 0

            def work(self) -> None:
                asyncio.get_running_loop().call_soon(setattr, self, "balance", self.balance + 1)

        (line,) = await self.warnings_of(Account)
        self.assertIn("after its last answer", line)

    async def test_a_change_that_the_next_refusal_takes_back(self):
        class Account(hardtack.Entity):
            balance: int = 0

            def work(self) -> None:
                if self.balance:
                    raise hardtack.Refused
                asyncio.get_running_loop().call_soon(setattr, self, "balance", 1)

        (line,) = await self.warnings_of(Account)
        self.assertIn("after its last answer", line)

    async def test_constants_caches_and_connections_get_no_warning(self):
        @dataclasses.dataclass
        class Cart(hardtack.Entity):
            PRICES = dict.fromkeys(range(1000), float("nan"))
            seen: ClassVar[list[str]] = []
            key: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)
            total: int = 0
            price: Price = dataclasses.field(default_factory=Price)

            def __post_init__(self):
                self.currency, self.connection, self.waiters, self._cache = "EUR", None, [], {}

            def on_start(self):
                self.title = f"cart {self.id}"

            @functools.cached_property
            def rate(self):
                return 5

            def work(self) -> None:
                self.total += self.rate
                self.price = Price(self.total)
                self.seen.append(self.id)
                self._cache[self.total] = 1
                self.connection = None if self.connection else asyncio.Lock()
                self.waiters.append(asyncio.Event())

        self.assertEqual(await self.warnings_of(Cart), [])

    async def test_a_cast_to_a_full_entity_is_logged(self):
        class Journal(hardtack.Entity):
            text: str = ""

            def fill(self) -> None:
                self.text = "x" * 800_000

        node = await self.node(entities_alone=True)
        node.host(Journal)
        with self.assertLogs("hardtack", logging.WARNING) as logged:
            await node.entity(Journal, "1").fill.cast()
            (line,) = await until(lambda: [line for line in logged.output if "HT-ENTITY-CAST-FAILED" in line])
        self.assertRegex(line, "journal/1.*768 KiB")
