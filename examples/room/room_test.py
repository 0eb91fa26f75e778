# SPDX-License-Identifier: Apache-2.0
import unittest

import hardtack
from room import Line, Room


class RoomTest(unittest.IsolatedAsyncioTestCase):
    async def test_only_guests_take_part(self) -> None:
        async with hardtack.Node(cookie_file="cookie", entities_alone=True) as node:
            node.host(Room)
            ann, bob = (node.entity(Room, "deck", user=user, timeout=60) for user in ("ann", "bob"))
            await ann.say("Ahoy")
            with self.assertRaises(hardtack.Denied):
                await bob.say("Let me in")
            await ann.invite("bob")
            news = await anext(bob.join.stream())
            self.assertEqual((news.present, news.lines), (["bob"], [Line(1, "ann", "Ahoy")]))


if __name__ == "__main__":
    unittest.main()
