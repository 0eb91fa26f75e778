# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""The trails by which an entity with open streams finds out, without encoding its state, that it has not changed."""

import asyncio
import collections
import contextlib
import dataclasses
import gc
import random
import weakref
from collections.abc import AsyncIterator
from datetime import date
from unittest import mock

import hardtack
from hardtack import _native, schema, unstored
from support import PATIENCE, Case
from test_values import holder, load, random_hint, save


def trail_of(value):
    trail = []
    _native.encode(schema.dataclass_type(type(value)).native, value, True, False, trail)
    return trail


def containers_in(value):
    if isinstance(value, list | set | dict):
        yield value
    if isinstance(value, list | tuple | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from containers_in(item)


@dataclasses.dataclass
class Cell:
    n: int = 0


class Number:
    value = 1

    def __index__(self):
        return self.value


class Sheet(hardtack.Entity):
    cells: list[Cell] = [Cell(n) for n in range(3)]

    def __init__(self) -> None:
        self._changes: list[asyncio.Event] = []

    def bump(self) -> None:
        self.cells[1].n += 1
        for change in self._changes:
            change.set()

    async def follow(self, bumps: bool = False) -> AsyncIterator[int]:
        self._changes.append(change := asyncio.Event())
        while True:
            yield self.cells[1].n
            await change.wait()
            change.clear()
            self.cells[2].n += bumps


class Trails(Case):
    def test_every_change_inside_a_random_value_is_noticed(self):
        changes = 0
        for seed in range(400):
            rng = random.Random(seed)
            hint, make = random_hint(rng, 3)
            value = holder(hint)(make(rng))
            for container in reversed([c for c in containers_in(value.x) if c]):
                with self.subTest(seed=seed, hint=hint):
                    trail = trail_of(value)
                    self.assertTrue(_native.is_unchanged(trail) or not trail)
                    changes += bool(trail)
                    (container.popitem if isinstance(container, dict) else container.pop)()
                    self.assertFalse(_native.is_unchanged(trail))
        self.assertGreater(changes, 200)

    def test_changes_that_keep_every_length_are_noticed(self):
        days = date(2030, 1, 1), date(2030, 1, 2)
        for hint, x, change in (
            (float, 0.0, lambda v: setattr(v, "x", -0.0)),
            (int | None, None, lambda v: setattr(v, "x", 0)),
            (list[int], [1, 2], lambda v: v.x.reverse()),
            (list[Cell], [Cell()], lambda v: setattr(v.x[0], "n", 1)),
            (Cell, {"n": 1}, lambda v: v.x.update(n=2)),
            (dict[str, int], {"a": 1}, lambda v: v.x.update(a=2)),
            (dict[str, int], {"a": 1, "b": 1}, lambda v: v.x.update(a=v.x.pop("a"))),
            (dict[date, Cell], {days[0]: Cell()}, lambda v: setattr(v.x[days[0]], "n", 1)),
            (dict[date, int], collections.OrderedDict.fromkeys(days, 1), lambda v: v.x.move_to_end(days[0])),
            (set[int], {1}, lambda v: v.x.symmetric_difference_update({1, 2})),
            (set[int], (keys := {1: 0}).keys(), lambda v: keys.update({2: keys.pop(1)})),
            (list[tuple[int, int]], [[1, 2]], lambda v: v.x[0].reverse()),
            (bytes, bytearray(b"ab"), lambda v: v.x.reverse()),
            (int, Number(), lambda v: setattr(v.x, "value", 2)),
        ):
            with self.subTest(hint=hint, x=x):
                value = holder(hint)(x)
                before, trail = save(value), trail_of(value)
                change(value)
                self.assertNotEqual(save(value), before)
                self.assertFalse(_native.is_unchanged(trail))

    def test_a_deleted_attribute_is_a_change(self):
        trail = trail_of(value := holder(int)(1))
        del value.x
        self.assertFalse(_native.is_unchanged(trail))

    def test_losing_the_fields_of_newer_code_is_a_change(self):
        newer = dataclasses.make_dataclass("Holder", [("x", int), ("y", int)])
        trail = trail_of(value := load(holder(int), save(newer(1, 2))))
        del value._hardtack_unknown
        self.assertFalse(_native.is_unchanged(trail))

    async def sheet(self):
        node = await self.node(entities_alone=True)
        node.host(Sheet)
        return node, node.entity(Sheet, "a", timeout=PATIENCE)

    async def test_a_change_with_all_its_items_is_encoded_once(self):
        _, sheet = await self.sheet()
        streams = [sheet.follow.stream() for _ in range(3)]
        for stream in streams:
            await anext(stream)
        with mock.patch.object(unstored, "FIRST", 0), mock.patch.object(_native, "encode", wraps=_native.encode) as encode:
            await sheet.bump()
            streams.append(sheet.follow.stream())
            self.assertEqual([await anext(stream) for stream in streams], [2] * 4)
        self.assertEqual(sum(isinstance(call.args[1], Sheet) for call in encode.call_args_list), 1)
        for stream in streams:
            await stream.aclose()

    async def test_a_change_deep_in_the_state_is_stored_before_the_next_item(self):
        node, sheet = await self.sheet()
        async with contextlib.aclosing(sheet.follow.stream(bumps=True)) as stream:
            await anext(stream)
            await sheet.bump()
            await anext(stream)
            self.assertEqual((await node.state(Sheet, "a")).cells, [Cell(0), Cell(2), Cell(3)])

    def test_a_trail_does_not_keep_its_owner_alive(self):
        value = holder(int)(1)
        value.trail, alive = trail_of(value), weakref.ref(value)
        del value
        gc.collect()
        self.assertIsNone(alive())
