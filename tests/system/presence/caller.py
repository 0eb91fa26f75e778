# SPDX-License-Identifier: Apache-2.0
"""Calls the service of item.proto in C and in Python.  It takes an address, a cookie file and the defaults as JSON."""
import asyncio
import json
import sys

import hardtack
import item_pb2


class Items(hardtack.Actor, service=item_pb2.DESCRIPTOR.services_by_name["Items"]):
    def put(self, item):
        return item


async def main(address, cookie, defaults):
    async with hardtack.Node(cookie_file=cookie, peers=[address], entities={}) as node:
        for items in node.actor("item/python", timeout=60), node.actor(node.spawn(Items()), timeout=60):
            assert (got := await items.Put(terms={})) == {"terms": defaults}, got
            got = await items.Put(discount=0, note="", terms={"active": False})
            assert got == {"discount": 0, "note": "", "terms": {**defaults, "active": False}}, got


asyncio.run(main(sys.argv[1], sys.argv[2], json.loads(sys.argv[3])))
