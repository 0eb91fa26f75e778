# SPDX-License-Identifier: Apache-2.0
"""The tables of entities: their declarations, what a read shows, and what is taken back."""

import asyncio
import dataclasses
import itertools
import random
from collections.abc import AsyncIterator
from decimal import Decimal
from unittest import mock

import hardtack
from support import PATIENCE, Case, Pair, address, folder, settings, until

JOBS = []  # the functions that Book.run() can run as its handler
STOPPED = {}  # what a read has given in each on_stop()
ids = map(str, itertools.count())


class Book(hardtack.Entity, shards=4):
    count: int = 0
    words: hardtack.Rows[str, str] = hardtack.Rows(str, str)
    words2 = hardtack.Rows(str, list["Line"])
    lines = hardtack.Rows(int, "Line")

    async def run(self, job: int) -> None:
        await JOBS[job](self)

    def put(self, key: str, value: str) -> None:
        self.words[key] = value

    async def read(self) -> dict[str, str]:
        return dict(await self.words.list(limit=10000))


@dataclasses.dataclass
class Line:
    text: str
    price: Decimal = Decimal(0)


class Watched(Book, shards=4):
    async def watch(self, late: bool = False) -> AsyncIterator[list[str]]:
        self.words["came"] = ""
        self._news = asyncio.Queue()
        while True:
            yield list(await self.read())
            if late:
                self.words["late"] = ""
            await self._news.get()


class Sleeper(Book, shards=4, idle=0.05):
    async def on_start(self) -> None:
        self.words["wakes"] = (await self.words.get("wakes") or "") + "x"

    async def on_stop(self) -> None:
        [STOPPED[self.id]] = await asyncio.gather(self.words.get("wakes"), return_exceptions=True)


class Waker(Book, shards=4):
    on_start = Sleeper.on_start


async def within(book, function, fails=False):
    """Returns what the function gives as a handler of the book.  With `fails`, the call fails afterwards."""
    results = []

    async def job(entity):
        result = function(entity)
        results.append(await result if asyncio.iscoroutine(result) else result)
        if fails:
            raise hardtack.Refused("after all")

    JOBS.append(job)
    try:
        await book.run(len(JOBS) - 1)
    except hardtack.Refused:
        assert fails
    return results[0]


class Tables(Pair):
    @classmethod
    def server_settings(cls):
        return {"kv": {"directory": folder(), "bootstrap": True}}

    @classmethod
    async def prepare(cls):
        for hosted in Book, Watched, Sleeper, Waker:
            cls.server.host(hosted)

    def book(self, cls=Book, id=None):
        return self.server.entity(cls, id or next(ids), timeout=PATIENCE)

    async def test_reads_match_a_model_before_and_after_the_answer(self):
        book, rng, kept = self.book(), random.Random(1), {}

        def key():
            return "".join(rng.choices("a/\uffff😀", k=rng.randint(0, 3)))

        async def step(entity):
            model = dict(kept)
            for kind in rng.choices(["put", "delete", "clear", "forget", "read"], [60, 15, 2, 0.5, 30], k=20):
                one = key()
                if kind == "put":
                    entity.words[one] = model[one] = key()
                elif kind == "delete":
                    del entity.words[one]
                    model.pop(one, None)
                elif kind == "clear":
                    entity.words.clear(one)
                    model = {k: v for k, v in model.items() if not k.startswith(one)}
                elif kind == "forget":
                    entity.forget()
                    model = {}
                else:
                    after, before, prefix = rng.choice([None, key()]), rng.choice([None, key()]), rng.choice(["", one[:1]])
                    reverse, limit = rng.random() < 0.5, rng.choice([0, 1, 3, 100])
                    keys = [k for k in model if k.startswith(prefix) and (after is None or k > after) and (before is None or k < before)]
                    found = await entity.words.list(prefix=prefix, after=after, before=before, reverse=reverse, limit=limit)
                    self.assertEqual(found, [(k, model[k]) for k in sorted(keys, reverse=reverse)[:limit]])
                    self.assertEqual(await entity.words.get(one), model.get(one))
            return model

        for number in range(100):
            model = await within(book, step, fails=number % 4 == 3)
            kept = kept if number % 4 == 3 else model
        self.assertEqual(await book.read(), kept)

    async def test_a_list_crosses_pages_in_the_order_of_numbers(self):
        def fill(entity):
            for number in range(0, 2400, 2):
                entity.lines[number] = Line("")

        async def read(entity):
            async def keys(**how):
                return [key for key, _ in await entity.lines.list(**how)]

            entity.lines[1] = entity.lines[2**64 - 1] = Line("")
            del entity.lines[2]
            expected = [0, 1, *range(4, 2400, 2), 2**64 - 1]
            self.assertEqual(await keys(), expected)
            self.assertEqual(await keys(limit=1100, reverse=True), expected[::-1][:1100])
            self.assertEqual([await keys(after=-5, limit=100), await keys(after=0, before=6, limit=9)], [expected[:100], [1, 4]])
            self.assertEqual([await keys(before=0, limit=9), await keys(before=-1, reverse=True, limit=9)], [[], []])

        await within(book := self.book(), fill)
        await within(book, read)

    async def test_reads_beyond_256_wait_for_their_turn(self):
        async def read(entity):
            with mock.patch.object(hardtack._native, "read_rows") as held:
                reads = asyncio.gather(*(entity.words.get("k") for _ in range(1100)))
                await until(lambda: held.called)  # All reads begin in the same round of the loop.
            for call in held.call_args_list:
                hardtack._native.read_rows(*call.args)
            return held.call_count, await reads

        await (book := self.book()).put("k", "v")
        self.assertEqual(await within(book, read), (256, ["v"] * 1100))

    async def test_a_read_that_the_storage_refuses_says_why(self):
        async def read(entity):
            for error, text in (
                (hardtack.Unsupported, "keeps no rows"),
                (hardtack.Failed, "needs the table hardtack_row"),
                (hardtack.Timeout, "the storage was unreachable"),
            ):
                with mock.patch.object(hardtack._native, "read_rows"), self.assertRaisesRegex(error, text):
                    task = asyncio.create_task(entity.words.get("k"))
                    [answer] = await until(lambda: entity._runner()._reads)
                    task.get_loop().call_soon(answer.deliver, (hardtack.errors.number(error), b""))
                    await task

        await within(self.book(), read)

    async def test_tables_are_apart_and_hold_copies(self):
        async def change(entity):
            entity.words2["k"] = lines = [Line("kept", Decimal("1.50"))]
            lines.clear()
            (await entity.words2.get("k")).clear()
            entity.words.clear()

        await within(book := self.book(), change)
        self.assertEqual(await within(book, lambda entity: entity.words2.list()), [("k", [Line("kept", Decimal("1.50"))])])
        self.assertEqual(await book.read(), {})

    async def test_bad_input_is_refused_at_once_and_changes_nothing(self):
        async def misuse(entity):
            words, lines = entity.words, entity.lines
            for error, text, function in [
                (TypeError, "words are str, not int", lambda: entity.put(1, "")),
                (TypeError, "lines are int, not str", lambda: lines.get("1")),
                (TypeError, "lines are int, not bool", lambda: lines.list(after=True, limit=9)),
                (TypeError, "have no prefix", lambda: lines.clear("0")),
                (TypeError, "not NoneType", lambda: words.clear(None)),
                (ValueError, "from 0 to", lambda: lines.__delitem__(-1)),
                (ValueError, "from 0 to", lambda: lines.get(2**64)),
                (ValueError, "at most 506 bytes", lambda: entity.put("é" * 253 + "x", "")),
                (ValueError, "no NUL", lambda: entity.put("a\0", "")),
                (ValueError, "surrogates", lambda: entity.put("\ud800", "")),
                (ValueError, "more than 768 KiB", lambda: entity.put("k", "x" * 768 * 1024)),
                (TypeError, "words", lambda: entity.put("k", 1)),
                (TypeError, "lines", lambda: lines.__setitem__(1, None)),
                (ValueError, "limit", lambda: words.list(limit=-1)),
                (TypeError, "needs a limit", lambda: words.list(after="")),
                (TypeError, "needs a limit", lambda: lines.list(before=0)),
                (TypeError, "needs a limit", lambda: words.list(reverse=True)),
                (TypeError, r"await self.words.get\(key\)", lambda: words["k"]),
                (TypeError, "not in memory", lambda: "k" in words),
                (TypeError, "not in memory", lambda: bool(words)),
                (TypeError, "through self", Book.words.clear),
                (AttributeError, "cannot be assigned", lambda: setattr(entity, "words", {})),
            ]:
                with self.assertRaisesRegex(error, text):
                    await function()
            words["é" * 253] = "x" * 767 * 1024

        await within(book := self.book(), misuse)
        self.assertEqual(await book.read(), {"é" * 253: "x" * 767 * 1024})

    async def test_rows_that_are_too_large_together_fail_their_call(self):
        await (book := self.book()).put("a", "kept")
        with self.assertRaisesRegex(hardtack.TooBig, "rows"):
            await within(book, lambda entity: [entity.put(key, "x" * 400_000) for key in "ab"])
        self.assertEqual(await book.read(), {"a": "kept"})

    async def test_casts_and_posts_read_and_change_in_their_turns(self):
        async def grow(entity):
            entity.words["k"] = (await entity.words.get("k") or "") + "x"

        async def is_done():
            return await book.read() == {"k": "x" * 20}

        book, job = self.book(), len(JOBS)
        JOBS.append(grow)
        await within(book, lambda entity: [entity.post(entity.run, job) for _ in range(10)])
        for _ in range(10):
            await book.run.cast(job)
        await until(is_done)

    async def test_a_cancel_during_a_read_takes_the_rows_back(self):
        async def spin(entity):
            entity.words["k"] = ""
            while await entity.words.list():
                reads.set()

        book, reads = self.book(), asyncio.Event()
        call = asyncio.create_task(within(book, spin))
        await reads.wait()
        call.cancel()
        self.assertEqual(await book.read(), {})

    async def test_a_task_may_read_but_not_change_and_a_copy_may_do_neither(self):
        await (book := self.book(id="copied")).put("k", "v")
        words = await within(book, lambda entity: setattr(entity, "count", 1) or entity.words)
        self.assertEqual(await words.get("k"), "v")
        with self.assertRaisesRegex(RuntimeError, "only a handler"):
            del words["k"]
        with self.assertRaisesRegex(RuntimeError, "does not run on a node"):
            await (await self.server.state(Book, "copied")).words.get("k")

    async def test_the_rows_of_on_start_outlast_a_failed_call(self):
        await within(book := self.book(Waker), lambda entity: entity.put("lost", ""), fails=True)
        for _ in range(2):
            self.assertEqual(await book.read(), {"wakes": "x"})

    async def test_rows_outlast_a_sleep_and_on_stop_cannot_read_them(self):
        self.assertEqual(await (book := self.book(Sleeper, "tired")).read(), {"wakes": "x"})
        self.assertIsInstance(await until(lambda: STOPPED.get("tired")), hardtack.NoActor)
        self.assertEqual(await book.read(), {"wakes": "xx"})

    async def test_the_read_of_a_task_ends_with_its_entity(self):
        async def spin(words):
            while True:
                await words.get("k")

        await (book := self.book()).put("k", "v")
        words = await within(book, lambda entity: entity.words)
        reads = asyncio.gather(*(spin(words) for _ in range(20)), return_exceptions=True)
        with self.assertRaises(hardtack.TooBig):  # This ends the entity's actor.
            await within(book, lambda entity: [entity.put(key, "x" * 400_000) for key in "ab"])
        self.assertEqual({type(error) for error in await reads}, {hardtack.NoActor})

    async def test_a_stream_changes_rows_only_in_its_turn(self):
        stream = (book := self.book(Watched)).watch.stream(late=True)
        self.assertEqual(await anext(stream), ["came"])
        with self.assertRaisesRegex(hardtack.Failed, "until it first yields or waits"):
            await anext(stream)
        self.assertEqual(await book.read(), {"came": ""})

    async def test_rows_that_are_taken_back_end_the_streams(self):
        for change in (lambda entity: entity.put("lost", "")), Watched.forget:
            stream = (book := self.book(Watched)).watch.stream()
            await anext(stream)
            await within(book, Watched.read, fails=True)
            await within(book, lambda entity: entity.put("kept", "") or entity._news.put(None))
            self.assertEqual(await anext(stream), ["came", "kept"])
            await within(book, lambda entity, change=change: change(entity) or entity._news.put(None), fails=True)
            with self.assertRaises(hardtack.NodeDown):
                await anext(stream)
            self.assertEqual(list(await book.read()), ["came", "kept"])


class Declarations(Case):
    async def test_a_row_keeps_the_fields_that_only_a_later_release_knows(self):
        @dataclasses.dataclass
        class Earlier:
            text: str

        class RolledBack(hardtack.Entity, name="book", shards=4):
            lines = hardtack.Rows(int, Earlier)
            run = Book.run

        async def edit(entity):
            line = await entity.lines.get(1) or Line("", Decimal(7))
            line.text += "x"
            entity.lines[1] = line
            return line

        store = await self.node(kv={"directory": folder(), "bootstrap": True})
        for cls in Book, RolledBack, Book:
            async with hardtack.Node(**settings(peers=[address(store)])) as node:
                node.host(cls)
                line = await within(node.entity(cls, "a", timeout=PATIENCE), edit)
        self.assertEqual(line, Line("xxx", Decimal(7)))

    def test_a_wrong_table_is_refused_with_its_class(self):
        for text, base, members in [
            ("only an Entity", hardtack.Actor, {"a": hardtack.Rows(int, str)}),
            ("Entity uses that name", hardtack.Entity, {"post": hardtack.Rows(int, str)}),
            ("Wrong.a.* unsupported type hint object", hardtack.Entity, {"a": hardtack.Rows(int, object)}),
            ("of its own", hardtack.Entity, dict.fromkeys("ab", hardtack.Rows(int, str))),
            ("ASCII", hardtack.Entity, {"é": hardtack.Rows(int, str)}),
            ("write a = hardtack.Rows", hardtack.Entity, {"__annotations__": {"a": hardtack.Rows[int, str]}}),
        ]:
            with self.assertRaisesRegex(TypeError, text):
                type("Wrong", (base,), members)
        with self.assertRaisesRegex(TypeError, "int or str"):
            hardtack.Rows(float, str)

    def test_a_dataclass_has_a_table_in_a_blocking_node(self):
        @dataclasses.dataclass
        class Notes(Book):
            words: hardtack.Rows[str, str] = hardtack.Rows(str, str)  # noqa: RUF009

        with hardtack.blocking.Node(**settings(entities_alone=True)) as node:
            node.host(Notes)
            notes = node.entity(Notes, "a", timeout=PATIENCE)
            notes.put("k", "v")
            self.assertEqual(notes.read(), {"k": "v"})
