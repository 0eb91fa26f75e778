# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""Times, decimals, UUIDs, sets and tuples, and the models of Pydantic."""

import asyncio
import dataclasses
import decimal
import enum
import json
import math
import os
import random
import re
import unittest
import urllib.error
import urllib.request
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone, tzinfo
from decimal import Decimal
from typing import Annotated, Literal
from uuid import UUID

import hardtack
from hardtack import _native, schema
from hardtack.proto import proto_file
from support import CLI, PATIENCE, ROOT, Case, folder, run, until

try:
    import pydantic
except ImportError:
    pydantic = None


def save(value):
    return _native.encode(schema.dataclass_type(type(value)).native, value, True)


def load(cls, data):
    return _native.decode(schema.dataclass_type(cls).native, data, True, True)


def argument(cls, fields):
    form = schema.dataclass_type(cls).native
    return _native.decode(form, _native.encode(form, fields))


def holder(hint, *default):
    return dataclasses.make_dataclass("Holder", [("x", hint, *default)])


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


@dataclass(frozen=True)
class Seat:
    row: int
    price: Decimal


def random_time(rng):
    zone = rng.choice([None, UTC, timezone(timedelta(minutes=rng.randrange(-1439, 1440)))])
    return (datetime.min + timedelta(microseconds=rng.randrange(3 * 10**17))).replace(tzinfo=zone)


def random_decimal(rng):
    return Decimal(f"{rng.randrange(-(10**40), 10**40)}e{rng.randrange(-50, 9)}")


KEYS = {
    datetime: random_time,
    date: lambda rng: random_time(rng).date(),
    Decimal: random_decimal,
    UUID: lambda rng: UUID(int=rng.getrandbits(128)),
    int: lambda rng: rng.randrange(-9, 9),
    str: lambda rng: "é" * rng.randrange(3),
}
LEAVES = KEYS | {
    timedelta: lambda rng: timedelta(microseconds=rng.randrange(-(10**15), 10**15)),
    float: lambda rng: rng.random(),
    bytes: lambda rng: rng.randbytes(2),
    Size: lambda rng: rng.choice(list(Size)),
    Seat: lambda rng: Seat(rng.randrange(9), random_decimal(rng)),
}


def random_hint(rng, depth, hashable=False):
    """Returns a hint, and a function that makes a value of it."""
    kind = rng.choice(["leaf", "optional", "pair", tuple, frozenset] + [list, set, dict] * (not hashable))
    if depth == 0 or kind == "leaf":
        return rng.choice(list(LEAVES.items()))
    hint, make = random_hint(rng, depth - 1, hashable or kind in (set, frozenset))
    key, make_key = rng.choice(list(KEYS.items()))
    if kind == "optional":
        return hint | None, lambda rng: rng.choice([None, make(rng)])
    if kind == "pair":
        return tuple[key, hint], lambda rng: (make_key(rng), make(rng))
    if kind is dict:
        return dict[key, hint], lambda rng: {make_key(rng): make(rng) for _ in range(rng.randrange(4))}
    return (tuple[hint, ...] if kind is tuple else kind[hint]), lambda rng: kind(
        make(rng) for _ in range(rng.randrange(4))
    )


class Values(Case):
    def test_random_values_survive_two_reloads_with_equal_bytes(self):
        for seed in range(400):
            rng = random.Random(seed)
            hint, make = random_hint(rng, 3)
            default = make(rng)
            cls = holder(hint, field(default_factory=lambda default=default: default)) if seed % 2 else holder(hint)
            for value in (cls(make(rng)) for _ in range(4)):
                with self.subTest(seed=seed, hint=hint):
                    first = load(cls, save(value))
                    second = load(cls, save(first))
                    self.assertEqual((second, type(second.x)), (value, type(value.x)))
                    self.assertEqual({save(first), save(second)}, {save(value)})

    def test_values_at_the_edges_come_back_as_they_were(self):
        for value in (
            *(datetime.min, datetime.max, datetime(2030, 1, 1, tzinfo=timezone(timedelta(seconds=-1))), date.max),
            *(timedelta.max, timedelta.min, timedelta.resolution, timedelta(days=365_000)),
            *map(Decimal, ("1.50", "-0", "1E+3", "NaN", "-Infinity", "0." + "1" * 99)),
        ):
            cls = holder(type(value))
            self.assertEqual(repr(load(cls, save(cls(value))).x), repr(value))

    def test_a_time_is_stored_as_its_isoformat(self):
        class Seasons(tzinfo):
            def utcoffset(self, time):
                return None if time.month == 1 else timedelta(hours=time.fold, microseconds=time.month - 2)

        class Later(datetime):
            year = 0

        rng = random.Random(1)
        times = [random_time(rng) for _ in range(500)] + [datetime.min, datetime.max, Later(2030, 1, 1, tzinfo=UTC)]
        times += [time.replace(microsecond=n % 2, tzinfo=Seasons(), fold=n % 3 % 2) for n, time in enumerate(times[:100])]
        self.assertEqual(load(holder(list[str]), save(holder(list[datetime])(times))).x, [time.isoformat() for time in times])

    def test_equal_sets_have_equal_bytes(self):
        for hint, items in (int, [0, 8, 16]), (float, [math.nan, 8.0, 0.0]), (int | None, [None, 0, 8]):
            cls = holder(set[hint])
            self.assertEqual(save(cls(set(items))), save(cls(set(reversed(items)))))  # noqa: C414 (the order of insertion matters)
        self.assertEqual(load(holder(list[int]), save(holder(set[int])({8, 0, -1}))).x, [-1, 0, 8])

    def test_a_field_that_the_data_lacks_is_zero(self):
        for hint, zero in (
            (datetime, datetime(1970, 1, 1, tzinfo=UTC)),
            (UUID, UUID(int=0)),
            (set[date], set()),
            (tuple[Decimal, timedelta], (0, timedelta())),
        ):
            self.assertEqual(load(holder(hint), b"").x, zero)

    def test_a_wrong_value_names_its_field(self):
        for hint, value, error, text in (
            (Decimal, 0.1, TypeError, "must be Decimal, not float"),
            (Decimal, None, TypeError, "must be Decimal, not NoneType"),
            (date, datetime.min, TypeError, "time would be lost"),
            (list[UUID], ["1"], TypeError, "must be UUID, not str"),
            (timedelta, timedelta(days=10**8, microseconds=1), OverflowError, "microseconds"),
            (set[int], [1, 1], TypeError, "must be set, not list"),
            (set[int], {1, "a"}, TypeError, "must be int, not str"),
            (tuple[str, ...], "ab", TypeError, "must be tuple, not str"),
            (tuple[int, int], (1, 2, 3), TypeError, "must have 2 items, not 3"),
        ):
            with self.subTest(hint=hint), self.assertRaisesRegex(error, f"field x of .*Holder .*{text}"):
                save(holder(hint)(value))

    def test_a_stored_text_that_is_no_decimal_names_its_field_in_any_context(self):
        with decimal.localcontext(traps=[]), self.assertRaisesRegex(ValueError, "field x of .* not 'much'"):
            load(holder(Decimal), save(holder(str)("much")))

    def test_hints_whose_values_could_not_be_loaded_are_refused(self):
        frozen = dataclasses.make_dataclass("Frozen", [("items", list[int])], frozen=True)
        for hint in set, tuple, tuple[()], set[set[int]], set[tuple[int, list[int]]], set[holder(int)], set[frozen]:
            with self.subTest(hint=hint), self.assertRaisesRegex(TypeError, "Holder: x has"):
                schema.dataclass_type(holder(hint))

    def test_a_constructor_does_not_change_a_saved_set(self):
        @dataclass
        class Visits:
            days: set[date]

            def __post_init__(self):
                self.days.add(date.min)

        visits = Visits({date.max})
        visits.days.remove(date.min)
        with self.assertLogs("hardtack", "WARNING"):
            self.assertEqual(load(Visits, save(visits)).days, {date.max})


class Booking(hardtack.Entity, idle=0.01):
    prices: dict[date, Decimal] = {}
    seats: set[tuple[str, int]] = set()
    held: timedelta | None = None

    def book(self, day: date, price: Decimal, seat: tuple[str, int], kind: Literal["a", "b"] = "a") -> Decimal:
        self.prices[day] = price
        self.seats.add(seat)
        self.post(self.hold, timedelta(minutes=1.5))
        return sum(self.prices.values())

    def hold(self, time: timedelta) -> None:
        self.held = time

    def show(self) -> tuple[set[tuple[str, int]], timedelta | None]:
        return self.seats, self.held


async def sleeps(node):
    await until(lambda: "one" not in [runner.id for runner in node._link.runners.values()])


class Callers(Case):
    async def test_python_the_command_line_and_the_gateway_call_an_entity(self):
        socket = folder() / "socket"
        gateway = {"address": "127.0.0.1", "port": "any", "public": "send booking/*"}
        ready, told = os.pipe()
        self.addCleanup(os.close, ready)
        node = await self.node(entities_alone=True, admin_socket=str(socket), gateway=gateway, ready_fd=told)
        node.host(Booking)
        await node.ready()
        port = int(re.search(rb"gateway=(\d+)", os.read(ready, 1000))[1])
        booking = node.entity(Booking, "one", timeout=PATIENCE)
        self.assertEqual(str(await booking.book(date(2030, 1, 1), Decimal("0.10"), ("A", 1))), "0.10")
        await sleeps(node)

        fields = {"day": "2030-01-02", "price": "0.20", "seat": {"item1": "B", "item2": 2}}
        call = (CLI, "call", "--node", f"unix:{socket}", "-t", f"{PATIENCE}s", "booking/one", "Book")
        status, output = await run(*call, json.dumps(fields))
        self.assertEqual((status, json.loads(output)), (0, {"value": "0.30"}))

        def post(**changes):
            url = f"http://127.0.0.1:{port}/call/booking/one/Book"
            request = urllib.request.Request(url, json.dumps(fields | changes).encode())
            try:
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
                    return answer.status, answer.read().decode()
            except urllib.error.HTTPError as error:
                with error:
                    return error.code, error.read().decode()

        for changes, status, text in (
            ({"day": "2030-01-03"}, 200, '"0.50"'),
            ({"day": "tomorrow"}, 400, "must be a date such as"),
            ({"price": ""}, 400, "must be a Decimal such as"),
            ({"kind": "c"}, 400, "must be 'a' or 'b'"),
        ):
            answer = await asyncio.to_thread(post, **changes)
            self.assertEqual(answer[0], status, answer)
            self.assertIn(text, answer[1])

        async def is_held():
            return (await booking.show())[1]

        await until(is_held)
        await sleeps(node)
        self.assertEqual(await booking.show(), ({("A", 1), ("B", 2)}, timedelta(seconds=90)))

    async def test_protoc_accepts_the_proto_file(self):
        path = folder() / "booking.proto"
        path.write_text(proto_file("booking", [Booking], [holder(dict[UUID, tuple[int, tuple[date, list[int]]]])]))
        self.assertEqual(await run("protoc", f"-I{path.parent}", f"-I{ROOT}/include", f"-o{path}.set", path, stream="stderr"), (0, ""))

    async def test_protoc_accepts_a_method_with_the_name_of_a_message(self):
        @dataclass
        class Invoice:
            cents: int

        class Billing(hardtack.Actor):
            def invoice(self) -> Invoice:
                return Invoice(0)

        path = folder() / "billing.proto"
        path.write_text(proto_file("billing", [Billing]))
        self.assertEqual(await run("protoc", f"-I{path.parent}", f"-I{ROOT}/include", f"-o{path}.set", path, stream="stderr"), (0, ""))


@unittest.skipUnless(pydantic and hasattr(pydantic.BaseModel, "model_fields"), "Pydantic 2 is not installed")
class Models(Case):
    def test_a_saved_model_passes_no_validator_again(self):
        class Weight(pydantic.BaseModel):
            grams: int = pydantic.Field(gt=0, alias="kilos")
            notes: list[str] = ["new"]
            inner: "Weight | None" = None  # noqa: UP037
            _cache: dict = pydantic.PrivateAttr(default_factory=dict)
            _uses: int = 3

            @pydantic.field_validator("grams")
            @classmethod
            def convert(cls, kilos):
                return kilos * 1000

            def model_post_init(self, context):
                self.notes.append("made")

        weight = Weight(kilos=2, inner=Weight(kilos=3))
        weight.grams, weight.notes = -1, []
        again = load(Weight, save(load(Weight, save(weight))))
        self.assertEqual((again, save(again), again.model_dump()), (weight, save(weight), weight.model_dump()))
        self.assertEqual(argument(Weight, {"grams": 2}), Weight(kilos=2))
        for fields, text in ({"grams": 0}, "Weight.* greater than 0"), ({}, "Field required"):
            with self.assertRaisesRegex(hardtack.BadArguments, text):
                argument(Weight, fields)

    def test_fields_may_be_added_and_old_code_keeps_them(self):
        class Before(pydantic.BaseModel):
            name: Annotated[str, hardtack.Field(1)]

        class After(pydantic.BaseModel, frozen=True, extra="forbid"):
            title: Annotated[str, hardtack.Field(1)]
            count: hardtack.int32
            tags: frozenset[str] = pydantic.Field(default_factory=lambda: frozenset("a"))
            at: pydantic.AwareDatetime | None = None

        self.assertEqual(load(After, save(Before(name="x"))), After(title="x", count=0))
        after = After(title="x", count=2, tags=frozenset(), at=datetime.now(UTC))
        before = load(Before, save(after))
        self.assertEqual((before, before.model_dump_json()), (Before(name="x"), '{"name":"x"}'))
        self.assertEqual(load(After, save(before.model_copy())), after)

    def test_what_would_be_lost_is_refused(self):
        class Open(pydantic.BaseModel, extra="allow"):
            pass

        class Base(pydantic.BaseModel):
            a: int = 0

        class More(Base):
            b: int = 0

        with self.assertRaisesRegex(TypeError, "further fields would be lost"):
            schema.dataclass_type(Open)
        with self.assertRaisesRegex(TypeError, "subclass that has further fields"):
            save(holder(Base)(More()))

    def test_a_root_model(self):
        cls = pydantic.RootModel[list[Decimal]]
        self.assertEqual(load(cls, save(cls([1]))), cls([1]))
        self.assertEqual(argument(cls, {"root": [1]}), cls([1]))

    async def test_models_are_states_arguments_results_and_publications(self):
        class Line(pydantic.BaseModel):
            price: Decimal = pydantic.Field(gt=0)

        class Cart(hardtack.Entity, idle=0.01):
            lines: list[Line] = []

            def add(self, line: Line) -> Line:
                self.lines.append(line)
                self.publish("lines", line)
                return self.lines[0]

        node = await self.node(entities_alone=True)
        node.host(Cart)
        cart, news = node.entity(Cart, "one", timeout=PATIENCE), node.subscribe("lines", Line)
        first = asyncio.ensure_future(anext(news))
        await asyncio.sleep(0)
        self.assertEqual((await cart.add(Line(price=1)), await first), (Line(price=1), Line(price=1)))
        await news.aclose()
        await sleeps(node)
        plain = node.entity("cart", "one", timeout=PATIENCE)
        self.assertEqual(await plain.Add(line={"price": "2"}), {"price": "1"})
        with self.assertRaisesRegex(hardtack.BadArguments, "Line.price: .*greater than 0"):
            await plain.Add(line={"price": "-2"})
