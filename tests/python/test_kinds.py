# SPDX-License-Identifier: Apache-2.0
"""Spawning on other nodes, and children that are supervised across nodes."""

import asyncio
import dataclasses
import signal

import hardtack
from hardtack import Exit, RemoteChild
from support import PATIENCE, Case, Pair, address, until

LIVING = set()


@dataclasses.dataclass
class Job:
    x: int
    tags: list[str] = dataclasses.field(default_factory=list)


class Square(hardtack.Actor):
    def __init__(self, x: int, tags: list[str] = [], quits: bool = False):  # noqa: B006
        if x < 0:
            raise ValueError("negative")
        self.x, self.tags, self.quits = x, tags, quits

    def on_start(self):
        LIVING.add(self.x)
        if self.quits:
            self.stop(str(self.x**2))

    def on_stop(self):
        LIVING.discard(self.x)

    def get(self) -> str:
        return f"{self.x**2} {''.join(self.tags)} on {self.node.name}"


class Idle(hardtack.Actor):
    pass


class Kinds(Pair):
    @classmethod
    async def prepare(cls):
        cls.server.offer(Square)
        cls.server.offer(Idle, limit=1)

        async def is_known():
            result = (await asyncio.gather(cls.client.spawn_on(Square, 0, quits=True), return_exceptions=True))[0]
            return isinstance(result, hardtack.Ref)

        await until(is_known)

    def spawn(self, *args, **options):
        return self.client.spawn_on(*args, timeout=PATIENCE, **options)

    async def test_each_form_of_arguments(self):
        for args, fields in (
            ((Square, 3, ["a"]), {"node": self.server.name}),
            (("square",), {"x": 3, "tags": ["a"]}),
            (("square", {"x": 3, "tags": ["a"]}), {}),
            (("square", b'{"x": 3, "tags": ["a"]}'), {}),
            (("square", Job(3, ["a"])), {}),
        ):
            ref = await self.spawn(*args, **fields)
            self.assertEqual(await self.client.actor(ref, Square).get(), f"9 a on {self.server.name}")
        ref = await self.spawn(Square, 2, ["b" * 200], name="four")
        self.assertIn("4 " + "b" * 200, await self.client.actor(f"{self.server.name}:four", Square).get())

    async def test_a_late_monitor_learns_the_reason(self):
        ref = await self.spawn(Square, 7, quits=True)
        for _ in range(2):
            self.assertEqual(await self.client.monitor(ref), Exit("normal", "49"))
        why = await self.client.monitor(await self.spawn(Square, -1))
        self.assertEqual(why.kind, "failed")
        self.assertIn("ValueError: negative", why.reason)
        with self.assertRaises((hardtack.Failed, hardtack.NoActor)):  # It depends on which comes first.
            await self.client.actor(await self.spawn(Square, -1), Square).get()

    async def test_refusals(self):
        for kind, text, args, options in (
            (hardtack.NoActor, "cube", ["cube"], {}),
            (hardtack.NotConnected, "", [Square, 1], {"node": "nobody@localhost"}),
            (hardtack.BadArguments, "x: ", ["square"], {"x": "many"}),
            (hardtack.BadArguments, "", ["square"], {}),
            (hardtack.BadArguments, "JSON", ["square", b"\0\1"], {}),
            (hardtack.BadArguments, "JSON", ["square", b"{"], {}),
            (TypeError, "x", [Square, "many"], {}),
            (TypeError, "keywords", ["square", 1], {}),
        ):
            with self.subTest(args=args, options=options), self.assertRaisesRegex(kind, text):
                await self.spawn(*args, **options)
        await self.spawn(Idle, node=self.server.name)
        with self.assertRaises(hardtack.Overloaded):
            await self.spawn(Idle, node=self.server.name)
        with self.assertRaises(hardtack.Exists):
            self.server.offer(Square)

    async def test_a_cancel_leaves_no_child(self):
        for rounds in range(1, 30):
            task = asyncio.create_task(self.spawn(Square, 100))
            for _ in range(rounds**2):
                if not task.done():
                    await asyncio.sleep(0)
            if not task.cancel():
                self.client.stop(task.result())
        await self.client.monitor(await self.spawn(Square, 0, quits=True))
        await until(lambda: 100 not in LIVING)

    async def test_a_linked_child_reports_its_end_and_ends_with_its_spawner(self):
        class Mapper(hardtack.Actor):
            async def on_start(self):
                await self.node.spawn_on(Square, 200, link=True)
                for x in 2, 3:
                    await self.node.spawn_on(Square, x, quits=True, link=True)

            @hardtack.on_exit
            def _done(self, ref, why):
                squares.add(why.reason)

        squares, ref = set(), self.client.spawn(Mapper())
        await until(lambda: squares == {"4", "9"} and 200 in LIVING)
        self.client.kill(ref)
        await until(lambda: 200 not in LIVING)


class Signals(Case):
    async def test_a_signal_that_interrupts_a_constructor_ends_the_program(self):
        program = await self.script(
            """
            import logging, signal

            class Interrupted(hardtack.Actor):
                def __init__(self):
                    signal.raise_signal(signal.SIGTERM)

            async def main():
                async with hardtack.Node(**SETTINGS) as node:
                    node.offer(Interrupted)
                    await node.monitor(await node.spawn_on(Interrupted, timeout=60))

            logging.disable()
            signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
            asyncio.run(main())
            """
        )
        self.assertEqual(await program.wait(), 7)


class RemoteChildren(Case):
    async def doomed(self, here):
        return await self.script(
            """
            class Square(hardtack.Actor):
                def __init__(self, x: int):
                    pass

                def get(self) -> str:
                    return "doomed"

            async def main():
                async with hardtack.Node(**SETTINGS) as node:
                    node.offer(Square)
                    await node.serve()

            asyncio.run(main())
            """,
            settings={"peers": [address(here)]},
        )

    async def test_stop_waits_for_a_child_that_the_supervisor_no_longer_lists(self):
        here = await self.node()
        doomed = await self.doomed(here)
        supervisor = await here.supervise(hardtack.Child(Square, 400), RemoteChild(Square, 0, id="far", shutdown=0.1))
        await supervisor.child("far", timeout=PATIENCE)
        doomed.send_signal(signal.SIGSTOP)  # The remote child must end first, and now takes all its time.
        here.kill(supervisor.ref)
        await here.monitor(supervisor.ref)
        await until(lambda: not here._link.recipes)
        await supervisor.stop()
        self.assertNotIn(400, LIVING)

    async def test_a_child_moves_when_its_node_is_killed(self):
        here = await self.node()
        doomed = await self.doomed(here)
        supervisor = await here.supervise(RemoteChild(Square, 300))
        first = await supervisor.child("Square", timeout=PATIENCE)
        self.assertEqual(await here.actor(first, Square, timeout=PATIENCE).get(), "doomed")
        spare = await self.node(peers=[address(here)])
        spare.offer(Square)
        doomed.kill()
        self.assertEqual((await here.monitor(first)).kind, "noconnection")
        await until(lambda: 300 in LIVING)
        second = await supervisor.child("Square", timeout=PATIENCE)
        self.assertEqual(await here.actor(second, Square).get(), f"90000  on {spare.name}")
        await supervisor.stop()
        await until(lambda: 300 not in LIVING)
