# SPDX-License-Identifier: Apache-2.0
"""A program finds out that its node has begun to stop, while the node still has work."""

import inspect
import os
import sys

from support import BUILD, CLI, COOKIE, Case, folder

# The stop waits for the cast, so it succeeds only if the handler notices the stop.
ASYNC_PROGRAM = """
    class Poller(hardtack.Actor):
        @hardtack.cast
        async def poll(self) -> None:
            print(self.node.is_stopping)
            while not self.node.is_stopping:
                await asyncio.sleep(0.01)
            print(await self.node.actor("echo", Echo).echo("stopping"), self.node.upgrade_is_waiting)

    class Echo(hardtack.Actor):
        def echo(self, text: str) -> str:
            return text

    async def main():
        async with hardtack.Node(**SETTINGS) as node:
            node.spawn(Echo(), name="echo")
            await node.ready()
            await node.actor(node.spawn(Poller()), Poller).poll.cast()
            await node.serve()

    asyncio.run(main())
"""
BLOCKING_PROGRAM = """
    import hardtack.blocking

    class Poller(hardtack.Actor):
        @hardtack.cast
        def poll(self) -> None:
            print(node.is_stopping)
            while not node.is_stopping:
                time.sleep(0.01)
            print("stopping", node.upgrade_is_waiting)

    with hardtack.blocking.Node(**SETTINGS) as node:
        node.actor(node.spawn(Poller()), Poller).poll.cast()
        node.serve()
"""


class Stopping(Case):
    async def check(self, process):
        self.assertEqual(await self.line(process), "False")
        process.terminate()
        self.assertEqual(await self.line(process), "stopping False")
        self.assertEqual(await process.wait(), 0)

    async def test_an_asynchronous_node(self):
        await self.check(await self.script(ASYNC_PROGRAM))

    async def test_a_blocking_node(self):
        await self.check(await self.script(BLOCKING_PROGRAM))

    async def test_a_subprocess_follows_its_parent(self):
        work = folder()
        (work / "program.py").write_text(f"import asyncio, hardtack\nSETTINGS = {{}}\n{inspect.cleandoc(ASYNC_PROGRAM)}\n")
        (work / "conf").touch(0o600)
        (work / "conf").write_text(f"[subprocess app]\nprogram = {sys.executable}\nscript = program.py\n")
        command = CLI, "start", "-c", "conf", "--name", "parent", "--cookie-file", COOKIE, "--socket", work / "socket"
        environment = {**os.environ, "PYTHONPATH": str(BUILD / "python"), "PYTHONUNBUFFERED": "1"}
        await self.check(await self.process(*command, cwd=work, env=environment))
