# SPDX-License-Identifier: Apache-2.0
"""A proxy with the option `user` sends in that user's name."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator

import hardtack
from support import BUILD, CLI, FOLDER, PATIENCE, ROOT, Case, Pair, address, folder, run, until


class Porter(hardtack.Actor):
    def __init__(self):
        self.knocks = []

    def who(self, user: str = "") -> str:
        return f"{self.node.user()}{user}"

    async def watch(self) -> AsyncIterator[str]:
        yield str(self.node.user())

    @hardtack.cast
    def knock(self) -> None:
        self.knocks.append(self.node.user())


class Desk(hardtack.Entity, shards=1):
    def who(self) -> str:
        return str(self.node.user())

    async def ask(self, user: str) -> str:
        return await self.node.entity(Desk, "inner", user=user or None).who()

    def plan(self) -> None:
        self.post(self.node.entity(Desk, "inner", user="ann").who)


class Users(Pair):
    @classmethod
    def server_settings(cls):
        return {"entities_alone": True}

    @classmethod
    async def prepare(cls):
        cls.server.host(Desk)

    async def test_calls_casts_and_streams_have_the_user_of_their_proxy(self):
        users = ["ann", None, "zoë"]
        for node, service in (self.server, Porter), (self.client, Porter), (self.client, None):
            ref = self.server.spawn(porter := Porter())
            proxies = [node.actor(ref, service, user=user, timeout=PATIENCE, tries=2) for user in users]
            due = [str(user) if service else {"value": str(user)} for user in users]
            self.assertEqual(await asyncio.gather(*(proxy.who() for proxy in proxies)), due)
            self.assertEqual([item for proxy in proxies async for item in proxy.watch.stream()], due)
            for proxy in proxies:
                await proxy.knock()
            await proxies[0].who()
            self.assertEqual(porter.knocks, users)

    async def test_each_member_of_a_group_sees_the_user(self):
        porters = [Porter(), Porter(), Porter()]
        for node, porter in zip((self.server, self.server, self.client), porters):
            node.spawn(porter, groups=["porters"])
        await until(lambda: len(self.client.members("porters")) == 3)
        everybody = self.client.group("porters", Porter, all=True, user="ann", timeout=PATIENCE)
        await everybody.knock()
        self.assertEqual(await everybody.who(), ["ann"] * 3)
        self.assertEqual([porter.knocks for porter in porters], [["ann"]] * 3)

    async def test_a_handler_does_not_pass_its_user_on(self):
        desk = self.server.entity(Desk, "outer", user="ann", timeout=PATIENCE)
        self.assertEqual([await desk.who(), await desk.ask(""), await desk.ask("bob")], ["ann", "None", "bob"])

    async def test_a_parameter_may_be_named_user(self):
        self.assertEqual(await self.remote(Porter()).who(user=" bob"), "None bob")

    async def test_mistakes_are_named(self):
        for user, error in (7, TypeError), ("", ValueError), ("a\0b", ValueError), ("a" * 256, ValueError):
            with self.assertRaisesRegex(error, "a user must"):
                self.client.actor("porter", user=user)
        with self.assertRaisesRegex(hardtack.Failed, "a post has no user"):
            await self.server.entity(Desk, "planner", timeout=PATIENCE).plan()


class Roles(Case):
    async def edge(self, **role):
        """Returns a node with a role, which may send to the first of the two porters that it also returns."""
        cookie = folder() / "cookie"
        await run(CLI, "cookie", "-o", cookie)
        core = await self.node(role={"edge": {"cookie_file": cookie, "names": "*", **role}}, allow={"edge": {"role": "edge", "targets": "send front, send hardtack.users"}})
        porters = [core.spawn(Porter(), name=name) for name in ("front", "back")]
        return await self.node(cookie_file=cookie, peers=[address(core)]), *porters

    async def test_a_user_adds_no_rights(self):
        edge, front, back = await self.edge()
        self.assertEqual(await edge.actor(front, Porter, user="ann", timeout=PATIENCE).who(), "ann")
        with self.assertRaises(hardtack.Denied):
            await edge.actor(back, Porter, user="ann", timeout=PATIENCE).who()

    async def test_a_role_can_deny_users(self):
        edge, front, _ = await self.edge(deny_user=True)
        ann = edge.actor(front, Porter, user="ann", timeout=PATIENCE)
        for attempt in ann.who(), anext(ann.watch.stream()):
            with self.assertRaises(hardtack.Denied):
                await attempt
        self.assertEqual(await edge.actor(front, Porter, timeout=PATIENCE).who(), "None")


class Example(Case):
    async def test_the_room_passes_its_own_test(self):
        environment = {**os.environ, "PYTHONPATH": str(BUILD / "python")}
        status, output = await run(sys.executable, ROOT / "examples/room/room_test.py", stream="stderr", cwd=FOLDER, env=environment)
        self.assertEqual(status, 0, output)
        self.assertRegex(output, r"Ran [1-9]")
