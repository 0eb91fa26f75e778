# SPDX-License-Identifier: Apache-2.0
"""The rows of tests/age for the Python package.  They have real nodes and asyncio's clock, so no month passes.

Each row runs in a process of its own, in which heap.so counts the blocks of both Python and C.  Their bytes would vary
too much, because dicts and the buffers of links change their sizes.
"""

import asyncio
import contextlib
import ctypes
import gc
import itertools
import os
import sys
import unittest
from collections.abc import AsyncIterator

import hardtack
from support import BUILD, PATIENCE, Case, address, run, settings, until

HEAP = BUILD / "tests/age/heap.so"
COUNT = 300
NAMES = (f"thing-{number:07}" for number in itertools.count())


class Thing(hardtack.Actor):
    def echo(self, text: str) -> str:
        return text

    def fail(self, text: str) -> None:
        raise KeyError(text)

    async def endless(self, text: str) -> AsyncIterator[str]:
        yield text
        await asyncio.Event().wait()


async def actors(server, client, name):
    ref = server.spawn(Thing(), name=name)
    assert await client.actor(f"{server.name}:{name}", timeout=PATIENCE).Echo(text=name) == {"value": name}
    client.stop(ref, name)
    await client.monitor(ref)


async def errors(server, client, name):
    calls = (client.actor(f"{server.name}:{target}", Thing, timeout=PATIENCE).fail(name) for target in ("lasting", name))
    for error in await asyncio.gather(*calls, return_exceptions=True):
        assert name in str(error)


async def streams(server, client, name):
    stream = client.actor(f"{server.name}:lasting", Thing, timeout=PATIENCE).endless.stream(name)
    async with contextlib.aclosing(stream) as items:
        assert await anext(items) == name


async def groups(server, client, name):
    ref = server.spawn(Thing())
    server.join(name, ref)
    async with contextlib.aclosing(client.follow(name)) as changes:
        await anext(changes)
        assert await client.group(name, Thing, timeout=PATIENCE).echo(name) == name
        server.stop(ref)
        await anext(changes)


async def check(row):
    hardtack.proxy.SERVICES_MAX = COUNT // 4  # so that a round fills this cache
    heap_blocks = ctypes.CDLL(None).age_heap_blocks
    heap_blocks.restype = ctypes.c_int64

    def in_use():
        sys._clear_type_cache()  # It keeps the latest 4,096 names of attributes.
        gc.collect()
        return heap_blocks()

    async with hardtack.Node(**settings()) as server, hardtack.Node(**settings(peers=[address(server)])) as client:
        server.spawn(Thing(), name="lasting")
        for _ in range(2):
            before = in_use()
            for name in itertools.islice(NAMES, COUNT):
                await row(server, client, name)
            print(f"{COUNT} more things add {in_use() - before} blocks")
        await until(lambda: in_use() - before < COUNT // 2)


@unittest.skipUnless(HEAP.exists(), "a build with a sanitizer has no heap.so")
class Age(Case):
    async def check(self, row):
        env = {**os.environ, "LD_PRELOAD": str(HEAP), "PYTHONMALLOC": "malloc", "PYTHONPATH": os.pathsep.join(sys.path)}
        status, text = await run(sys.executable, __file__, row.__name__, env=env)
        self.assertEqual(status, 0, text)

    async def test_actors(self):
        await self.check(actors)

    async def test_errors(self):
        await self.check(errors)

    async def test_streams(self):
        await self.check(streams)

    async def test_groups(self):
        await self.check(groups)


if __name__ == "__main__":
    asyncio.run(check(globals()[sys.argv[1]]))
