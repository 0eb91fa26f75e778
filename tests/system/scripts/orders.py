# SPDX-License-Identifier: Apache-2.0
"""Hosts the orders of postgres_scenarios.py.  Its argument, if any, is the JSON of the node's settings."""
import asyncio
import dataclasses
import datetime
import decimal
import enum
import json
import logging
import math
import sys
import uuid

import hardtack


class Status(enum.Enum):
    OPEN = 0
    PAID = 1


@dataclasses.dataclass
class Line:
    item: str = ""
    count: int = 0
    parts: list["Line"] = dataclasses.field(default_factory=list)  # noqa: UP037
    sent: datetime.date | None = None


class Order(hardtack.Entity, name="order", shards=4):
    user: str = ""
    cents: int = 0
    serial: hardtack.uint64 = 0
    rates: list[float]
    paid: bool = False
    status: Status = Status.OPEN
    note: str | None = None
    photo: bytes = b""
    stock: dict[str, int]
    seats: dict[int, str]
    lines: list[Line]
    total: decimal.Decimal = decimal.Decimal(0)
    placed: datetime.datetime | None = None
    ticket: uuid.UUID | None = None
    tags: set[str]

    def buy(self, user: str = "", cents: int = 0) -> int:
        self.user = user
        self.cents += cents
        return self.cents

    def fill(self) -> None:
        self.user, self.cents, self.serial = 'a\1b "\\\n\u00e4\U0001f600', -2**63, 2**64 - 1
        self.rates = [0.1, -0.0, 1e308, 2.5e-300, math.nan, math.inf, -math.inf]
        self.paid, self.status, self.photo = True, Status.PAID, b"\0\xff"
        self.stock, self.seats, self.lines = {"x": 0, "": 2}, {-7: "ann"}, [Line("tea", 2)]
        self.total, self.ticket, self.tags = decimal.Decimal("19.90"), uuid.UUID(int=17), {"gift", "fast"}
        self.placed = datetime.datetime(2026, 3, 1, 12, tzinfo=datetime.timezone(datetime.timedelta(hours=2)))

    def nest(self, levels: int = 0) -> None:
        self.lines = []
        for _ in range(levels - 1):
            self.lines = [Line(parts=self.lines)]

    def swell(self) -> None:
        """JSON needs six bytes for each of these characters."""
        self.user = "\1" * 750000

    def plan(self) -> None:
        self.post(self.buy, "later", 1, after=86400)

    def drop(self) -> None:
        self.forget()


async def main():
    async with hardtack.Node(**(json.loads(sys.argv[1]) if sys.argv[1:] else {})) as node:
        node.host(Order)
        await node.serve()


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    asyncio.run(main())
