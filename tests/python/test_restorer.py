# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""A dataclass with a constructor of its own comes back with the values that were saved."""

import asyncio
import collections
import dataclasses
from dataclasses import dataclass, field

import hardtack
from hardtack import _native, schema
from support import PATIENCE, Case, until


def again(value, cls=None):
    data = _native.encode(schema.dataclass_type(type(value)).native, value)
    return _native.decode(schema.dataclass_type(cls or type(value)).native, data, True, True)


class Constructors(Case):
    def test_a_conversion_is_not_repeated_and_is_reported_once(self):
        @dataclass(frozen=True, slots=True)
        class Weight:
            grams: int

            def __post_init__(self):
                object.__setattr__(self, "grams", self.grams * 1000)

        with self.assertLogs("hardtack", "WARNING") as logs:
            self.assertEqual(again(again(Weight(2))).grams, 2000)
        self.assertEqual(len(logs.output), 1)
        self.assertRegex(logs.output[0], "Weight has changed the saved field grams")

    def test_a_value_that_the_constructor_refuses_comes_back(self):
        @dataclass
        class Span:
            low: int
            notes: list[str] = field(default_factory=list)

            def __init__(self, low, notes=()):
                if low < 0:
                    raise ValueError("negative")
                self.low, self.notes = low, list(notes)

        span = Span(0)
        span.low = -1
        with self.assertLogs("hardtack", "WARNING") as logs:
            self.assertEqual(again(span), span)
        self.assertIn("has raised ValueError", logs.output[0])

    def test_changes_within_a_field_are_taken_back(self):
        @dataclass
        class Branch:
            depth: int = 0
            twigs: list["Branch"] = field(default_factory=list)  # noqa: UP037
            seen: dict[str, int] = field(default_factory=dict)
            label: str | None = None

            def __post_init__(self):
                for twig in self.twigs:
                    twig.depth += 1
                self.twigs.reverse()
                self.seen["made"] = self.seen.get("made", 0) + 1
                self.label = self.label or "unnamed"

        tree = Branch()
        tree.seen, tree.label = {}, None
        for i in range(40):
            tree = Branch(i, [Branch(), tree])
        self.assertEqual(again(tree), tree)

    def test_caches_and_equivalent_containers_stay_without_a_warning(self):
        @dataclass
        class Book:
            title: str

        @dataclass
        class Shelf:
            books: list[Book]
            loans: dict[str, int]

            def __post_init__(self):
                self.books, self.loans = tuple(self.books), collections.Counter(self.loans)
                self.by_title = {book.title: book for book in self.books}

        with self.assertNoLogs("hardtack", "WARNING"):
            shelf = again(Shelf([Book("Tides")], {}))
        self.assertIs(shelf.by_title["Tides"], shelf.books[0])
        self.assertEqual((type(shelf.books), shelf.loans["Tides"]), (tuple, 0))

    def test_the_constructor_fills_a_field_that_was_never_saved(self):
        @dataclass
        class Before:
            name: str

        @dataclass
        class After:
            name: str
            key: str
            size: int = -1

            def __post_init__(self):
                self.key, self.size = self.key or self.name.lower(), len(self.name)

        self.assertEqual(dataclasses.astuple(again(Before("Ann"), After)), ("Ann", "ann", 3))

    def test_the_constructor_fills_a_new_empty_field_but_not_a_field_that_was_saved_empty(self):
        @dataclass
        class Before:
            name: str

        @dataclass
        class After:
            name: str
            key: str | None = None
            letters: list[str] = field(default_factory=list)

            def __post_init__(self):
                self.key, self.letters = self.key or self.name.lower(), self.letters or list(self.name)

        with self.assertNoLogs("hardtack", "WARNING"):
            after = again(Before("Al"), After)
        self.assertEqual(vars(after), {"name": "Al", "key": "al", "letters": ["A", "l"]})
        after.key, after.letters = None, []
        with self.assertLogs("hardtack", "WARNING"):
            self.assertEqual(vars(again(again(after))), {"name": "Al", "key": None, "letters": []})

    def test_a_cache_that_is_emptied_again_is_reported(self):
        @dataclass
        class Word:
            text: str
            letters: list[str] = field(init=False, default_factory=list)

            def __post_init__(self):
                self.letters = list(self.text)

        word = Word("ab")
        word.letters = []
        with self.assertLogs("hardtack", "WARNING") as logs:
            self.assertEqual(again(word).letters, [])
        self.assertIn("has changed the saved field letters", logs.output[0])


@dataclass
class Fee:
    cents: int

    def __post_init__(self):
        if self.cents <= 0:
            raise ValueError("a fee is positive")
        self.cents *= 100


class Till(hardtack.Entity, idle=0.01):
    fees: list[Fee] = []

    def waive(self) -> Fee:
        fee = Fee(1)
        fee.cents = 0
        self.fees.append(fee)
        self.post(self.take, fee)
        self.post(self.take, Fee(2))
        self.publish("fees", Fee(3))
        return Fee(4)

    def take(self, fee: Fee) -> None:
        self.fees.append(fee)

    def show(self) -> list[Fee]:
        return self.fees


class Messages(Case):
    async def till(self):
        node = await self.node(entities_alone=True)
        node.host(Till)
        return node, node.entity(Till, "one", timeout=PATIENCE)

    async def test_states_posts_answers_and_publications_keep_their_values(self):
        node, till = await self.till()
        news = node.subscribe("fees", Fee)
        first = asyncio.ensure_future(anext(news))
        await asyncio.sleep(0)
        self.assertEqual(((await till.waive()).cents, (await first).cents), (400, 300))
        await news.aclose()

        async def has_all():
            return len(await till.show()) == 3

        await until(has_all)
        await until(lambda: "one" not in [runner.id for runner in node._link.runners.values()])
        self.assertEqual(sorted(fee.cents for fee in await till.show()), [0, 0, 200])

    async def test_the_arguments_of_a_call_pass_the_constructor(self):
        _, till = await self.till()
        with self.assertRaisesRegex(hardtack.Failed, "a fee is positive"):
            await till.take({"cents": -1})
        await till.take({"cents": 5})
        self.assertEqual([fee.cents for fee in await till.show()], [500])
