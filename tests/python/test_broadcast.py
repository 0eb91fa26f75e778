# SPDX-License-Identifier: Apache-2.0
"""A cast to all members of a group crosses a link once, and still treats each member by its own service and mailbox."""

import asyncio
from unittest import mock

import hardtack
from hardtack.proxy import Target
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
        await plain.Note.cast(n=0)  # Each member gets this one as soon as it is described.
        await typed.note.cast(1, FILLING)
        await plain.Note.cast(n=2, filling=FILLING)
        self.assertEqual(await typed.note(3, FILLING), [None] * 20)
        await until(lambda: all(member.seen == [0, 1, 2, 3] for member in members))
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

    async def test_a_burst_of_tasks_keeps_its_order(self):
        members = [Member() for _ in range(10)]
        (ref, *_) = await self.join("burst", members)
        crew = self.client.group("burst", Member, all=True, timeout=PATIENCE)
        casts = [asyncio.create_task(crew.note.cast(n, bytes(10_000))) for n in range(30)]
        for _ in range(2):
            await asyncio.sleep(0)
        await asyncio.gather(self.client.actor(ref, Member).note.cast(30), *casts)
        await until(lambda: sum(len(member.seen) for member in members) == 301)
        for member in members:
            self.assertEqual(member.seen, sorted(member.seen))

    async def test_the_send_command_sends_one_copy(self):
        members = [Member() for _ in range(20)]
        await self.join("told", members)
        before = await self.sent_bytes()
        reply = await self.client.actor(":hardtack.admin", timeout=PATIENCE).Send(
            target={"group": "told"}, all=True, variant="Unknown", args=FILLING
        )
        self.assertEqual(reply["count"], 20)
        while (sent := await self.sent_bytes() - before) < len(FILLING):
            pass
        self.assertLess(sent, 2 * len(FILLING))

    async def test_a_slow_description_does_not_let_later_casts_overtake(self):
        quick, slow = members = [Member(), Member()]
        refs = await self.join("ordered", members)
        describe, asked, gate = Target._describe, asyncio.Event(), asyncio.Event()

        async def delayed(target, key):
            if target.label == repr(refs[1]):
                asked.set()
                await gate.wait()
            return await describe(target, key)

        with mock.patch.object(Target, "_describe", delayed):
            room = self.client.group("ordered", all=True, timeout=PATIENCE)
            first = asyncio.create_task(room.Note.cast(n=1))
            await asked.wait()
            await self.client.actor(refs[0], timeout=PATIENCE).Note.cast(n=2)
            last = asyncio.create_task(room.Note.cast(n=3))
            await until(lambda: 3 in quick.seen)
            gate.set()
            await asyncio.gather(first, last)
        await until(lambda: len(quick.seen + slow.seen) == 5)
        self.assertEqual((quick.seen, slow.seen), ([1, 2, 3], [1, 3]))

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

    async def test_a_cast_raises_busy_only_if_no_member_has_it(self):
        slow, quick = Member(), Member()
        (ref,) = await self.join("partial", [slow])
        with self.assertRaises(hardtack.Busy):
            while True:
                await self.server.actor(ref, Member, timeout=0.05).block.cast()
        crew = self.server.group("partial", Member, all=True, timeout=0.02)
        with self.assertRaises(hardtack.Busy):
            await crew.note.cast(1)
        self.server.spawn(quick, groups=["partial"])
        with self.assertRaises(hardtack.Partial):
            await crew.note.cast(2)
        await until(lambda: quick.seen == [2])
        slow.gate.set()


class Crowd(Pair):
    async def test_more_members_than_the_node_describes_at_once(self):
        members = [Member() for _ in range(3000)]
        for member in members:
            self.server.spawn(member, groups=["crowd"])
        await until(lambda: len(self.client.members("crowd")) == len(members))
        crowd = self.client.group("crowd", all=True, timeout=PATIENCE)
        describe, open_calls = Target._describe, set()

        async def counted(target, key):
            open_calls.add(key)
            self.assertLess(len(open_calls), 1024)  # The node would refuse more if the peer were slow.
            found = await describe(target, key)
            open_calls.remove(key)
            return found

        with mock.patch.object(Target, "_describe", counted):
            await asyncio.gather(crowd.Note.cast(n=1), crowd.Note.cast(n=2))
        await until(lambda: all(member.seen == [1, 2] for member in members))
