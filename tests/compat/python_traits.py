# SPDX-License-Identifier: Apache-2.0
"""A subprocess for release 0.5.0, which records the defaults and traits of a type's fields.  Do not adapt it to a later release.

usage: python_traits.py first|default|required|set|added

The argument chooses the code of the type `crate`.  Each code after the first adds a field, and all but the last also change one.
"""
import asyncio
import sys

import hardtack


class Crate(hardtack.Entity, shards=4):
    size: int = 7
    label: str | None = None
    marks: list[int]
    seals: set[int]

    def fill(self) -> str:
        self.marks, self.seals = [2, 2], {5}
        return self.show()

    def show(self) -> str:
        return f"{self.size} {self.label} {self.marks} {self.seals}"


class AddedField(Crate, name="crate", shards=4):
    weight: int = 0


class OtherDefault(AddedField, name="crate", shards=4):
    size: int = 8


class RequiredLabel(AddedField, name="crate", shards=4):
    label: str = ""


class SetOfMarks(AddedField, name="crate", shards=4):
    marks: set[int]


CODES = {"first": Crate, "default": OtherDefault, "required": RequiredLabel, "set": SetOfMarks, "added": AddedField}


async def main() -> None:
    async with hardtack.Node() as node:
        node.host(CODES[sys.argv[1]])
        await node.serve()


asyncio.run(main())
