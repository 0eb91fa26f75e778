# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""The classes that test_callers.py calls from other languages."""

import enum
from collections.abc import Iterator
from dataclasses import dataclass

import hardtack


class Wrapping(enum.Enum):
    NONE = "none"
    PAPER = "paper"


class Delivery(enum.IntEnum):
    NONE = 0
    SHIP = 1


@dataclass
class Receipt:
    counts: dict[str, hardtack.int32]
    wrapping: Wrapping = Wrapping.PAPER


class Cart(hardtack.Entity):
    counts: dict[str, hardtack.int32] = {}

    def add_item(self, name: str, count: hardtack.int32 = 1) -> Receipt:
        self.counts[name] = self.counts.get(name, 0) + count
        if sum(self.counts.values()) > 3:
            raise ValueError("the cart is full")
        return Receipt(self.counts)


class Clerk(hardtack.Actor):
    def __init__(self):
        self.notes = []

    @hardtack.cast
    def note(self, text: str) -> None:
        self.notes.append(text)

    def read(self) -> list[str]:
        return self.notes

    def count(self, below: hardtack.int32) -> Iterator[hardtack.int32]:
        yield from range(below)

    def odd(self, grid: dict[int, list[list[float | None]]], how: Delivery, who: hardtack.Ref | None) -> None: ...
