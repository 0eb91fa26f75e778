# SPDX-License-Identifier: Apache-2.0
"""Which proxies of entities a node reuses."""

from unittest import mock

import hardtack
from support import Case


class Lamp(hardtack.Entity):
    def who(self) -> str:
        return f"lamp {self.id}"


class Fan(hardtack.Entity):
    def who(self) -> str:
        return f"fan {self.id}"


class Proxies(Case):
    async def test_only_a_typed_proxy_without_options_is_reused(self):
        node, other = await self.node(entities_alone=True), await self.node()
        node.host(Lamp)
        node.host(Fan)
        lamp = node.entity(Lamp, "1")
        self.assertIs(node.entity(Lamp, "1"), lamp)
        self.assertEqual([await node.entity(*key).who() for key in ((Lamp, "1"), (Lamp, "2"), (Fan, "1"))], ["lamp 1", "lamp 2", "fan 1"])
        self.assertIsNot(other.entity(Lamp, "1"), lamp)
        self.assertIsNot(node.entity(Lamp, "1", user="ann"), lamp)
        self.assertIsNot(node.entity(Lamp._hardtack_name, "1"), node.entity(Lamp._hardtack_name, "1"))
        self.assertRaisesRegex(TypeError, "an id must be a str", node.entity, Lamp, ["1"])
        await node.close()
        self.assertRaises(hardtack.Closed, node.entity, Lamp, "1")

    async def test_the_least_recently_used_proxy_is_dropped(self):
        with mock.patch.object(hardtack.node, "PROXIES_MAX", 2):
            node = await self.node()
        first, second = node.entity(Lamp, "1"), node.entity(Lamp, "2")
        node.entity(Lamp, "1")
        node.entity(Lamp, "3")
        self.assertIs(node.entity(Lamp, "1"), first)
        self.assertIsNot(node.entity(Lamp, "2"), second)
