# SPDX-License-Identifier: Apache-2.0
"""A cast to all members of a group crosses a link once, and still treats each member by its own service and mailbox."""

import asyncio

import hardtack
from support import PATIENCE, Pair, until

FILLING = bytes(100_000)


class Member(hardtack.Actor):
    def __init__(self):
        self.seen = []
        self.gate = asyncio.Event()

    @hardtack.cast
    def note(self, n: int, filling: bytes = b"") -> None:
        self.seen.append(n)

    @hardtack.cast
    async def block(self) -> None:
        await self.gate.wait()


class Reordered(Member):
    @hardtack.cast
    def note(self, other: int = 0, n: int = 0) -> None:
        self.seen.append(n)


class Stranger(hardtack.Actor):
    def greet(self) -> None:
        pass


class Broadcast(Pair):
    @classmethod
    def server_settings(cls):
        return {"mailbox_messages": 64}

    async def join(self, group, members):
        refs = [self.server.spawn(member, groups=[group]) for member in members]
        await until(lambda: len(self.client.members(group)) == len(members))
        return refs

    async def sent_bytes(self):
        return (await self.client.actor(":hardtack.admin", timeout=PATIENCE).Nodes())["nodes"][0]["sent_bytes"]

    async def test_each_way_sends_one_copy(self):
        members = [Member() for _ in range(20)]
        await self.join("crew", members)
        before = await self.sent_bytes()
        typed, plain = (self.client.group("crew", cls, all=True, timeout=PATIENCE) for cls in (Member, None))
        await typed.note.cast(1, FILLING)
        await plain.Note.cast(n=2, filling=FILLING)
        self.assertEqual(await typed.note(3, FILLING), [None] * 20)
        await until(lambda: all(member.seen == [1, 2, 3] for member in members))
        self.assertLess(await self.sent_bytes() - before, 4 * len(FILLING))

    async def test_a_cast_leaves_in_the_next_round_of_the_loop(self):
        member = Member()
        (ref,) = await self.join("prompt", [member])
        first = asyncio.create_task(self.client.group("prompt", Member, all=True).note.cast(1))
        for _ in range(2):
            await asyncio.sleep(0)
        await self.client.actor(ref, Member).note.cast(2)
        await first
        await until(lambda: len(member.seen) == 2)
        self.assertEqual(member.seen, [1, 2])

    async def test_members_with_different_services(self):
        members = [Member(), Reordered(), Stranger()]
        await self.join("mixed", members)
        with self.assertRaises(hardtack.NoMethod):
            await self.client.group("mixed", all=True, timeout=PATIENCE).Note.cast(n=7)
        await until(lambda: members[0].seen == members[1].seen == [7])

    async def test_only_a_full_member_is_tried_again(self):
        members = [Member() for _ in range(3)]
        slow, *_ = refs = await self.join("uneven", members)
        with self.assertRaises(hardtack.Busy):
            while True:
                await self.server.actor(slow, Member, timeout=0.05).block.cast()
        results = await self.server.group("uneven", Member, all=True, timeout=0.02).note(1)
        self.assertEqual(self.server.members("uneven"), refs)
        self.assertIsInstance(results[0], hardtack.Busy)
        self.assertEqual(results[1:], [None, None])
        waiting = asyncio.create_task(self.server.group("uneven", Member, all=True, timeout=PATIENCE).note.cast(2))
        await until(lambda: 2 in members[2].seen)
        members[0].gate.set()
        await waiting
        await until(lambda: [member.seen for member in members] == [[2], [1, 2], [1, 2]])
