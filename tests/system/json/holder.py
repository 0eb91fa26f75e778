# SPDX-License-Identifier: Apache-2.0
"""The actor "holder" of holder.c in Python, as the program of a subprocess."""
import asyncio
import unittest

import hardtack
from holder_pb2 import DESCRIPTOR, Reason


class Holder(hardtack.Actor, service=DESCRIPTOR.services_by_name["Other"]):
    def echo(self, request):
        return request


async def main():
    for wrong in int, Reason(), Reason.Kind:
        unittest.TestCase().assertRaisesRegex(TypeError, "a message class", hardtack.declare_type, wrong)
    hardtack.declare_type(Reason)
    async with hardtack.Node() as node:
        node.spawn(Holder(), name="holder")
        await node.serve()


asyncio.run(main())
