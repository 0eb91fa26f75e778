# SPDX-License-Identifier: Apache-2.0
"""The recent lines of examples/room after a take-back and an upgrade.  tests/javascript/room.cases.js tests the rest."""

import sys

import hardtack
from support import PATIENCE, ROOT, Case, address, folder, settings

sys.path.append(str(ROOT / "examples/room"))
from room import Line, Room


class Released(hardtack.Entity, name="room"):
    """It stores what the room of release 0.10.0 does."""

    guests: list[str]
    lines: list[Line]

    def fill(self, lines: list[Line]) -> None:
        self.guests, self.lines = ["ann"], lines


class Failing(Room, name="room", version=2):
    def say_and_fail(self) -> None:
        self.say("lost")
        raise hardtack.Refused("after all")


class Rooms(Case):
    async def test_an_old_room_keeps_its_lines_and_shows_none_that_was_taken_back(self):
        store = await self.node(kv={"directory": folder(), "bootstrap": True})
        lines = [Line(number, "ann", "old") for number in range(21, 121)]
        async with hardtack.Node(**settings(peers=[address(store)])) as node:
            node.host(Released)
            await node.entity(Released, "deck", timeout=PATIENCE).fill(lines)
        store.host(Failing)
        room = store.entity(Failing, "deck", user="ann", timeout=PATIENCE)
        for number in 121, 122:
            with self.assertRaises(hardtack.Refused):
                await room.say_and_fail()
            self.assertEqual((await anext(tab := room.join.stream())).lines, lines[-100:])
            self.assertEqual((await room.history()).lines, lines[-100:])
            await room.say("kept")
            lines.append(Line(number, "ann", "kept"))
            self.assertEqual((await anext(tab)).lines, lines[-1:])
        self.assertEqual((await room.history(23)).lines, lines[:2])
