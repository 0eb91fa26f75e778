# SPDX-License-Identifier: Apache-2.0
"""A subprocess for release 0.4.0, with the stored types, migrations and limited posts that it has added.
Do not adapt it to a later release.

usage: python_orders.py first|second|wrong

The argument chooses the code of the type `order`.  The second has a migration and drops `note`.
The wrong one brings `note` back as a number.
"""
import asyncio
import sys
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any, Literal
from uuid import UUID

import hardtack

CODE = sys.argv[1]
DAY_S = 86400

try:
    from pydantic import BaseModel, field_validator  # noqa: F401 (Pydantic 1 lacks the second name)

    class Address(BaseModel):
        city: str
        since: date | None = None
except ImportError:
    import dataclasses

    @dataclasses.dataclass
    class Address:  # It is stored as the model is.
        city: str
        since: date | None = None


FULL: dict[str, Any] = {
    "aware": datetime(2026, 3, 1, 12, 0, 0, 250, timezone(timedelta(hours=2))), "naive": datetime.fromisoformat("1999-12-31T23:59"),
    "day": date(2024, 2, 29), "span": timedelta(days=-1, microseconds=500), "price": Decimal("19.90"), "ticket": UUID(int=17),
    "size": "large", "level": 3, "seats": {3, 1}, "frozen": frozenset([2]), "row": ("b", "a"), "pair": (2 ** 63 - 1, "x"),
    "by_day": {date(2030, 1, 31): Decimal("1E+3")}, "address": Address(city="Zoë", since=date(2001, 1, 1)), "ratio": float("inf"),
    "photo": b"\0\xff"}


class Values(hardtack.Entity, shards=4):
    aware: datetime | None = None
    naive: datetime | None = None
    day: date | None = None
    span: timedelta = timedelta(0)
    price: Decimal = Decimal(0)
    ticket: UUID | None = None
    size: Literal["small", "large"] = "small"
    level: Literal[1, 3] = 1
    seats: set[int]
    frozen: frozenset[int]
    row: tuple[str, ...]
    pair: tuple[int, str] | None = None
    by_day: dict[date, Decimal]
    address: Address | None = None
    ratio: float = 0.0
    photo: bytes = b""

    def fill(self) -> None:
        for name, value in FULL.items():
            setattr(self, name, value)

    def reprice(self, price: Decimal) -> None:
        self.price = price

    def differences(self) -> list[str]:
        """It compares the representations, because equal values may differ in their type, their digits or their offset."""
        return [f"{name} = {getattr(self, name)!r}" for name, value in FULL.items() if repr(getattr(self, name)) != repr(value)]


class FirstOrder(hardtack.Entity, name="order", version=1, shards=4):
    cents: int = 0
    note: str = ""

    def buy(self, cents: int) -> None:
        self.cents += cents
        self.note = "bought"


class SecondOrder(hardtack.Entity, name="order", version=2, shards=4):
    total: Decimal = Decimal(0)
    migrations: int = 0

    @hardtack.migration(to=2)
    def from_cents(self, cents: int = 0) -> None:
        self.total += Decimal(cents) / 100
        self.migrations += 1

    def buy(self, cents: int) -> None:
        self.total += Decimal(cents) / 100

    def show(self) -> str:
        return f"{self.total} after {self.migrations}"


class WrongOrder(SecondOrder, name="order", version=2, shards=4):
    note: float = 0.0


class Bank(hardtack.Entity, shards=4):
    cards: list[str] = []  # noqa: RUF012

    def charge(self, card: str) -> None:
        TRIES.append(card)
        raise hardtack.Refused("the card is blocked")

    def tries(self) -> list[str]:
        return TRIES


TRIES: list[str] = []  # A handler that fails cannot store anything, so the process counts the tries.


class Payer(hardtack.Entity, shards=4):
    declined: list[str] = []  # noqa: RUF012

    def prepare(self) -> None:
        """The first post is set aside at once, and the second stays stored."""
        bank = self.node.entity(Bank, "one")
        self.post(hardtack.limited(bank.charge, tries=1), "aside")
        self.post(hardtack.limited(bank.charge, tries=5, timeout=90, otherwise=self.decline), "tomorrow", after=DAY_S)

    def pay(self) -> None:
        self.post(hardtack.limited(self.node.entity(Bank, "one").charge, tries=2, otherwise=self.decline), "twice")

    def decline(self, card: str) -> None:
        self.declined.append(card)

    def show(self) -> list[str]:
        return self.declined


async def main() -> None:
    async with hardtack.Node() as node:
        for cls in Values, Bank, Payer, {"first": FirstOrder, "second": SecondOrder, "wrong": WrongOrder}[CODE]:
            node.host(cls)
        await node.serve()


asyncio.run(main())
