# SPDX-License-Identifier: Apache-2.0
"""Looking inside Python's actors, following groups and nodes, and the targets that begin with a colon."""

import asyncio
import contextlib
import dataclasses
import json
import os
import subprocess
import threading

import hardtack
from hardtack import MemberChange, NodeChange
from support import CLI, FOLDER, PATIENCE, Case, Pair, address, run, settings, until


class Session(hardtack.Actor):
    def __init__(self):
        self.password, self.gate, self.seen = "hunter2", asyncio.Event(), []

    def login(self, user: str) -> None:
        self.node.label(f"session {user}")

    @hardtack.cast
    async def wait(self) -> None:
        self.seen.append("wait")
        await self.gate.wait()


class Shown(Session):
    def __repr__(self):
        return f"seen={len(self.seen)}"


@dataclasses.dataclass
class Tally(hardtack.Entity):
    total: int = 0

    def add(self) -> None:
        self.total += 5
        if self.total > 5:
            raise hardtack.Refused("enough")


async def showing(part, look, *args):
    """On a busy machine, Python's answer may come too late for one inspection."""

    async def has_part():
        text = await look(*args)
        return part in text and text

    return await until(has_part)


class Looking(Pair):
    @classmethod
    def server_settings(cls):
        return {"admin_socket": str(FOLDER / "looking"), "entities_alone": True}

    environment = {**os.environ, "HARDTACK_NODE": f"unix:{FOLDER}/looking"}  # noqa: RUF012

    async def command(self, *words):
        status, output = await run(CLI, *words, env=self.environment)
        self.assertEqual(status, 0, output)
        return output

    async def test_the_default_shows_no_values(self):
        session = Session()
        await self.remote(session).login("alice")
        text = await showing("Session(password: str, gate: Event, seen: list)", self.client.inspect, session.ref)
        self.assertIn("session alice", text)
        self.assertNotIn("hunter2", text)
        self.assertIn("session alice", await self.command("actors"))

    async def test_a_full_mailbox_and_a_handler_that_waits(self):
        shown = Shown()
        ref = self.server.spawn(shown, name="stuck", mailbox=2, label="jam")
        with self.assertRaises(hardtack.Busy):
            while True:
                await self.server.actor(ref, Shown, timeout=0.05).wait()
        await until(lambda: shown.seen)
        text = await showing("seen=1", self.command, "inspect", "stuck")
        for part in "jam", f"wait() has not returned at {__file__}:", "Messages that wait in Python: ":
            self.assertIn(part, text)
        await self.command("stop", "stuck")
        await self.server.monitor(ref)
        with self.assertRaises(hardtack.NoActor):
            await self.server.inspect("stuck")

    async def test_a_waiting_cast_is_dropped_only_at_its_timeout(self):
        ref = self.server.spawn(Shown(), name="crowded", mailbox=2)
        for _ in range(66):  # Python takes 64.
            await self.server.actor(ref, Shown, timeout=PATIENCE).wait()
        with self.assertLogs("hardtack", "WARNING") as logs:
            with self.assertRaises(hardtack.Busy):
                await self.server.actor(ref, Shown, timeout=0.05).wait()
            await until(lambda: any('HT-CAST-TIMEOUT actor="crowded"' in line for line in logs.output))
        self.assertEqual(json.loads(await self.command("inspect", "crowded", "--json"))["actor"]["dropped"], 1)
        await self.command("stop", "crowded")

    async def test_a_broken_repr_harms_nothing(self):
        class Broken(Session):
            def __repr__(self):
                raise KeyError("hunter2")

        broken = Broken()
        proxy = self.remote(broken)
        self.assertNotIn("hunter2", await showing("has raised KeyError", self.client.inspect, broken.ref))
        await proxy.login("bob")

    async def test_a_blocked_loop_leaves_the_view_from_outside(self):
        class Blocker(hardtack.Actor):
            @hardtack.cast
            def block(self) -> None:
                entered.set()
                gate.wait()

        def look():
            with hardtack.blocking.Node(**settings(peers=[address(self.server)])) as node:
                try:
                    node.actor(ref, Blocker).block()
                    entered.wait()
                    return node.inspect(ref, timeout=PATIENCE)
                finally:
                    gate.set()

        entered, gate, ref = threading.Event(), threading.Event(), self.server.spawn(Blocker(), label="the blocker")
        text = await asyncio.to_thread(look)
        self.assertIn("the blocker", text)
        self.assertNotIn("Blocker()", text)

    async def test_an_entity(self):
        self.server.host(Tally)
        await self.server.entity(Tally, "t", timeout=PATIENCE).add()
        self.assertIn("tally/t", await showing("Tally(total=5)", self.command, "inspect", "tally/t"))
        with self.assertRaises(hardtack.Refused):
            await self.server.entity(Tally, "t", timeout=PATIENCE).add()
        self.assertIn("Tally(total=5)", await showing("Tally(", self.command, "inspect", "tally/t"))

    async def test_a_tap(self):
        proxy = self.server.actor(self.server.spawn(Session(), name="tapped"), Session)
        words = "tap", "tapped", "--payload", "--count", "1"
        tap = await self.process(CLI, *words, env=self.environment, stderr=subprocess.DEVNULL)

        async def is_over():
            await proxy.login("carol")
            return tap.returncode is not None

        await until(is_over)
        self.assertRegex((await tap.stdout.read()).decode(), "(?s)Login.*carol")


class Changes(Case):
    async def test_a_group_begins_with_its_members(self):
        here = await self.node()
        there = await self.node(peers=[address(here)])
        first = there.spawn(Session(), groups=["room"])
        await until(lambda: here.members("room"))
        async with contextlib.aclosing(here.follow("room")) as changes:
            self.assertEqual(await anext(changes), MemberChange(first, True))
            second = here.spawn(Session(), groups=["hall", "room"])
            self.assertEqual(await anext(changes), MemberChange(second, True))
            await there.close()
            self.assertEqual(await anext(changes), MemberChange(first, False))

    async def test_the_nodes_begin_with_those_that_are_connected(self):
        first = await self.node()
        here = await self.node(peers=[address(first)])
        changes = here.follow_nodes()
        self.assertEqual(await anext(changes), NodeChange(first.name, True))
        await self.node(peers=[address(here)], hidden=True)
        await first.close()
        self.assertEqual(await anext(changes), NodeChange(first.name, False))
        await here.close()
        with self.assertRaises(hardtack.Closed):
            await anext(changes)


class Targets(Pair):
    async def test_a_colon_means_this_node(self):
        far, near = Session(), Session()
        self.server.spawn(far, name="twin")
        with self.assertRaises(hardtack.NoActor):
            await self.client.actor(":twin", Session).login("nobody")
        self.client.spawn(near, name="twin")
        await self.client.actor(":twin").Login(user="near")
        self.assertIn("session near", await self.client.inspect(":twin", timeout=PATIENCE))
        self.client.stop(":twin")
        await self.client.monitor(near.ref)
