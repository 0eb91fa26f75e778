# SPDX-License-Identifier: Apache-2.0
"""What one actor or task sends stays in order.  tests/cross/messages.py has the pairs of signals that C has too."""

import dataclasses
from collections.abc import AsyncIterator

import hardtack
from support import PATIENCE, Pair, until

BULK = bytes(3_000_000)  # It is still in the outbox when the next message is sent.


@dataclasses.dataclass
class News:
    text: str


class Log(hardtack.Actor):
    def __init__(self):
        self.seen = []

    @hardtack.cast
    def append(self, text: str, filling: bytes = b"") -> None:
        self.seen.append(text)

    @hardtack.cast
    def ht_deliver(self) -> None:
        self.seen.append("published")

    async def read(self) -> AsyncIterator[str]:
        for text in list(self.seen):
            yield text


async def send_bulk(log):
    for text in "first", "second":
        await log.append.cast(text, BULK)


class Order(Pair):
    @classmethod
    def server_settings(cls):
        return {"mailbox_bytes": 1 << 26}

    @classmethod
    async def prepare(cls):
        cls.actor = Log()
        cls.log = cls.client.actor(cls.server.spawn(cls.actor), Log, timeout=PATIENCE)

    def setUp(self):
        self.actor.seen = []

    async def expect(self, *texts):
        await until(lambda: len(self.actor.seen) >= len(texts))
        self.assertEqual(self.actor.seen, list(texts))

    async def test_a_stream_finds_the_casts_that_were_awaited(self):
        await send_bulk(self.log)
        self.assertEqual([text async for text in self.log.read.stream()], ["first", "second"])

    async def test_a_handler_does_not_overtake_on_start(self):
        log = self.log

        class Starter(hardtack.Actor):
            async def on_start(self):
                await send_bulk(log)

            async def go(self) -> None:
                await log.append.cast("handler")

        await self.client.actor(self.client.spawn(Starter()), Starter, timeout=PATIENCE).go()
        await self.expect("first", "second", "handler")

    async def test_on_stop_does_not_overtake_a_handler(self):
        log = self.log

        class Leaver(hardtack.Actor):
            async def go(self) -> None:
                await send_bulk(log)
                self.stop()

            async def on_stop(self):
                await log.append.cast("last")

        await self.client.actor(self.client.spawn(Leaver()), Leaver, timeout=PATIENCE).go()
        await self.expect("first", "second", "last")

    async def test_a_publication_does_not_overtake_casts(self):
        self.server._membership(hardtack.node.SUBSCRIBERS, "news", self.actor.ref, joins=True)
        # The client learns of this group after the subscription.
        self.server.join("subscribed", self.actor.ref)
        await until(lambda: self.client.members("subscribed"))
        await send_bulk(self.log)
        self.client.publish("news", News("hello"))
        await self.expect("first", "second", "published")

    async def test_a_stream_outlives_the_actor_whose_handler_has_opened_it(self):
        log, streams = self.log, []

        class Opener(hardtack.Actor):
            async def go(self) -> str:
                streams.append(log.read.stream())
                self.stop()
                return await anext(streams[0])

        self.actor.seen = ["first", "second"]
        ref = self.client.spawn(Opener())
        self.assertEqual(await self.client.actor(ref, Opener, timeout=PATIENCE).go(), "first")
        await self.client.monitor(ref)
        self.assertEqual([text async for text in streams[0]], ["second"])

    async def test_a_call_to_all_members_has_its_tries(self):
        class Reluctant(hardtack.Actor):
            refusals = 2

            def get(self) -> int:
                self.refusals -= 1
                if self.refusals >= 0:
                    raise hardtack.Overloaded("not yet")
                return 7

        self.client.spawn(Reluctant(), groups=["reluctant"])
        self.assertEqual(await self.client.group("reluctant", Reluctant, all=True, tries=3, timeout=PATIENCE).get(), [7])
