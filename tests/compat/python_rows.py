# SPDX-License-Identifier: Apache-2.0
"""A subprocess for release 0.11.0, whose entities have rows.  Do not adapt it to a later release.

usage: python_rows.py first|wrong

It hosts the same code as the types `shelf` and `crate`, so that one of them can be in PostgreSQL.  The code `wrong` changes a table's type.
"""
import asyncio
import sys
from dataclasses import dataclass
from decimal import Decimal

import hardtack


@dataclass
class Item:
    name: str
    price: Decimal


class Shelf(hardtack.Entity, shards=2):
    title: str = ""
    items = hardtack.Rows(int, Item)
    notes = hardtack.Rows(str, str)

    def rename(self, title: str) -> None:
        self.title = title

    def stock(self, first: int, count: int) -> None:
        for number in range(first, first + count):
            self.items[number] = Item(f"item {number}", Decimal(number) / 4)

    def note(self, key: str, text: str) -> None:
        self.notes[key] = text

    def remove(self, number: int, prefix: str) -> None:
        del self.items[number]
        self.notes.clear(prefix)

    def reorganise(self, first: int, count: int) -> None:
        """With more items than one write applies, the backlog gets each kind of change."""
        self.stock(first, count)
        self.remove(1, "old/")
        self.note("old/again", "kept")

    async def show(self, reverse: bool = False) -> list[str]:
        items = await self.items.list(reverse=reverse, limit=sys.maxsize)
        notes = await self.notes.list(reverse=reverse, limit=sys.maxsize)
        return [self.title, *(f"{key}: {item.name} at {item.price}" for key, item in items), *(f"{key}: {text}" for key, text in notes)]


class Crate(Shelf, shards=2):
    pass


class WrongShelf(Shelf, name="shelf", shards=2):
    notes = hardtack.Rows(str, float)


async def main() -> None:
    async with hardtack.Node() as node:
        node.host({"first": Shelf, "wrong": WrongShelf}[sys.argv[1]])
        node.host(Crate)
        await node.serve()


asyncio.run(main())
