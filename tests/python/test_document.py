# SPDX-License-Identifier: Apache-2.0
"""The entity of examples/document, with the real pycrdt."""

import sys
import unittest
from unittest import mock

import hardtack
from support import PATIENCE, ROOT, Pair, until

try:
    import pycrdt
except ImportError:
    raise unittest.SkipTest("needs pycrdt") from None

sys.path.append(str(ROOT / "examples/document"))
import document


class Probed(document.Document):
    async def edit_and_fail(self, data: bytes) -> None:
        await self.edit(1, data)
        raise hardtack.Refused("after all")

    async def compact_once(self, generation: int = 0, part: int = 0) -> None:
        await self.compact(generation, part)
        self.unpost("compact")

    def lose_memory(self) -> None:
        self.__init__()

    async def keys(self) -> list[str]:
        return [key for key, _ in await self.parts.list()]


class Tab:
    def __init__(self, remote, number=1):
        self.remote, self.number, self.doc = remote, number, pycrdt.Doc()
        self.text = self.doc.get("text", type=pycrdt.Text)

    def type(self, text):
        before = self.doc.get_state()
        self.text += text
        return self.doc.get_update(before)

    async def write(self, text):
        data, update, size = self.type(text), 0, document.PART_BYTES
        for part, at in enumerate(range(0, len(data), size)):
            update = await self.remote.edit(self.number, data[at:at + size], at + size < len(data), update, part)

    async def join(self):
        self.stream = self.remote.join.stream(self.number, self.doc.get_state())
        return await self.read()

    async def read(self):
        data = b""
        while (news := await anext(self.stream)).more or not news.update:
            data += news.update
        self.doc.apply_update(data + news.update)
        return str(self.text)


class Documents(Pair):
    @classmethod
    def server_settings(cls):
        return {"entities_alone": True}

    @classmethod
    async def prepare(cls):
        cls.server.host(Probed)

    def setUp(self):
        self.doc = self.server.entity(Probed, self._testMethodName, timeout=PATIENCE)
        self.ann, self.bob = Tab(self.doc, 1), Tab(self.doc, 2)

    async def stored(self):
        await self.doc.lose_memory()
        return await Tab(self.doc, 9).join()

    async def test_nobody_builds_on_an_edit_that_was_taken_back(self):
        await self.ann.write("kept")
        await self.bob.join()
        with self.assertRaises(hardtack.Refused):
            await self.doc.edit_and_fail(self.ann.type(", lost"))
        with self.assertRaises(hardtack.NodeDown):
            await self.bob.read()
        self.assertEqual(await self.bob.join(), "kept")
        await self.bob.write(", later")
        self.assertEqual(await self.stored(), "kept, later")

    async def test_a_large_edit_travels_in_parts_and_a_snapshot_replaces_the_rows(self):
        async def is_compact():
            return len(await self.doc.keys()) == 3

        self.enterContext(mock.patch.object(document, "EDITS_PER_SNAPSHOT", 2))
        await self.bob.join()
        await self.ann.write(text := "0123456789" * 120_000)
        self.assertTrue(await self.bob.read() == text)
        self.assertEqual(len(await self.doc.keys()), 27)
        await self.bob.write("!")
        await until(is_compact)
        self.assertTrue(await self.stored() == text + "!")

    async def test_a_snapshot_that_is_cut_loses_nothing_and_begins_again(self):
        self.enterContext(mock.patch.object(document, "SNAPSHOT_PART_BYTES", 100))
        await self.ann.write("a" * 100)
        await self.doc.compact_once()
        await self.ann.write("b")
        self.assertEqual(await self.stored(), "a" * 100 + "b")
        await self.doc.compact_once(1, 1)
        await self.ann.write("c")
        await self.doc.compact_once(2, 1)
        self.assertEqual([int(key[:10]) for key in await self.doc.keys()], [2, 2, 2])
        self.assertEqual(await self.stored(), "a" * 100 + "bc")

    async def test_an_edit_counts_only_with_all_its_parts(self):
        await self.ann.write("one")
        data = self.ann.type(" two")
        update = await self.doc.edit(1, data[:5], more=True)
        await self.doc.compact()
        self.assertEqual(await self.doc.edit(1, data[5:], update=update, part=1), 0)
        update = await self.doc.edit(1, data[:5], more=True)
        self.assertEqual(await self.stored(), "one")
        answers = [await self.doc.edit(1, data[5:], update=update, part=part) for part in (2, 1, 1, 2)]
        self.assertEqual((answers, await self.stored()), ([0, update, 0, 0], "one two"))

    async def test_bad_edits_change_nothing_and_end_no_stream(self):
        await self.bob.join()
        for bad in {"data": b"\xff\xff"}, {"data": bytes(document.PART_BYTES + 1)}, {"data": b"", "part": document.PARTS_MAX}:
            with self.assertRaises(hardtack.BadArguments):
                await self.doc.edit(1, **bad)
        await self.ann.write("good")
        self.assertEqual((await self.bob.read(), len(await self.doc.keys())), ("good", 1))

    async def test_a_cursor_is_shown_until_its_tab_leaves(self):
        await self.ann.join()
        await self.doc.point(1, b"here")
        await self.bob.join()
        self.assertEqual((await anext(self.bob.stream)).cursor, b"here")
        await self.ann.stream.aclose()
        self.assertEqual((await anext(self.bob.stream)).gone, 1)
