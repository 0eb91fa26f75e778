# SPDX-License-Identifier: Apache-2.0
"""Makes a random class, stores random values, and edits the class at random.  Then each value must read as before, or
the check of a changed type must have named the edited field.  That also holds for an entity that has stored nothing.

For a longer run, set EDITS_EXAMPLES to at most 1000, and EDITS_SEED to any number.
"""

import collections
import copy
import dataclasses
import datetime
import decimal
import enum
import itertools
import logging
import os
import re
import time
import unittest
import uuid

import hardtack
import hardtack.blocking
from hardtack.actors import shape_of
from support import PATIENCE, address, folder, settings

try:
    import hypothesis.configuration
    import pydantic
    from hypothesis import strategies as st
except ImportError:
    raise unittest.SkipTest("needs Hypothesis and Pydantic 2") from None

hypothesis.configuration.set_hypothesis_home_dir(folder())
EXAMPLES, SEED = int(os.environ.get("EDITS_EXAMPLES", "40")), int(os.environ.get("EDITS_SEED", "1"))
TEXTS = st.text("ab1é", max_size=3)
SCALARS = {
    "int": (int, st.integers(-(2**63), 2**63 - 1)),
    "int32": (hardtack.int32, st.integers(-(2**31), 2**31 - 1)),
    "uint32": (hardtack.uint32, st.integers(0, 2**32 - 1)),
    "uint64": (hardtack.uint64, st.integers(0, 2**64 - 1)),
    "bool": (bool, st.booleans()),
    "str": (str, TEXTS),
    "date": (datetime.date, st.dates()),
    "datetime": (datetime.datetime, st.datetimes().map(lambda time: time.replace(fold=0))),
    "Decimal": (decimal.Decimal, st.decimals(-99, 99, places=2)),
    "UUID": (uuid.UUID, st.uuids()),
    "bytes": (bytes, st.binary(max_size=3)),
    "float": (float, st.floats(allow_nan=False)),
    "float32": (hardtack.float32, st.floats(allow_nan=False, width=32)),
    "timedelta": (datetime.timedelta, st.timedeltas(datetime.timedelta(days=-9), datetime.timedelta(days=9))),
}
KEYS = list(SCALARS)[:10]
SEQUENCES = ["list", "tuple", "set"]
RECORDS = ["dataclass", "model"]
numbers = itertools.count()


@dataclasses.dataclass
class Type:
    """A key of SCALARS, an enum, a record or a container.  `parts` has its members' names, its Fields or its Types."""

    kind: str
    parts: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Field:
    name: str
    type: Type
    default: list = dataclasses.field(default_factory=list)  # It has one value, or none.


def within(type):
    """Lists a type and its parts, except the fields of a record."""
    yield type
    for part in type.parts:
        if isinstance(part, Type):
            yield from within(part)


def has_plain_keys(type):
    """An edit may have made a key or the member of a set that Hardtack does not take."""
    if type.kind == "set":
        return type.parts[0].kind in SCALARS or type.parts[0].kind.endswith("enum")
    return type.kind != "dict" or type.parts[0].kind in KEYS


def fields_in(record):
    """Lists each field at every depth, with its record."""
    for field in record.parts:
        yield record, field
        for inner in (type for type in within(field.type) if type.kind in RECORDS):
            yield from fields_in(inner)


def values(type):
    """The value of a record is a Namespace, and that of an enum a Member, so that they outlive their classes."""
    if type.kind in SCALARS:
        return SCALARS[type.kind][1]
    if type.kind.endswith("enum"):
        return st.sampled_from(type.parts).map(Member)
    if type.kind in RECORDS:
        return st.fixed_dictionaries({field.name: values(field.type) for field in type.parts}).map(Namespace)
    inner = list(map(values, type.parts))
    if type.kind in SEQUENCES:
        return st.lists(inner[0], max_size=3).map({"list": list, "tuple": tuple, "set": set}[type.kind])
    if type.kind == "dict":
        return st.dictionaries(*inner, max_size=2)
    return st.tuples(*inner) if type.kind == "pair" else st.none() | inner[0]


class Member(str):
    __slots__ = ()


class Namespace(dict):
    pass


class Dice:
    """Draws the types and edits of one example."""

    def __init__(self, data):
        self.draw, self.names = data.draw, (f"f{n}" for n in itertools.count())
        self.random = data.draw(st.randoms(use_true_random=True))  # Hypothesis itself would favour the first choices.
        self.choose = self.random.choice
        self.has_made_list = False

    def type(self, depth):
        kind = self.choose(["scalar", "scalar", "enum", *([*SEQUENCES, *RECORDS, "dict", "pair", "optional"] if depth else [])])
        if kind == "scalar":
            return Type(self.choose(list(SCALARS)))
        if kind == "enum":
            return Type(self.choose(["auto enum", "text enum"]), ["A", "B", "C"])
        if kind in RECORDS:
            return self.record(kind, depth - 1)
        first = [Type(self.choose(KEYS))] if kind == "dict" else [self.type(depth - 1)] if kind == "pair" else []
        return Type(kind, [*first, self.type(0 if kind == "set" else depth - 1)])

    def record(self, kind, depth):
        return Type(kind, [self.with_default(Field(next(self.names), self.type(depth))) for _ in range(2)])

    def with_default(self, field):
        """A default contains no record, because an edit of that would change the default too."""
        has_one = self.random.random() < 0.4 and not any(type.kind in RECORDS for type in within(field.type))
        field.default = [self.draw(values(field.type))] if has_one else []
        return field

    def edit(self, root):
        """Changes one field, and returns its name."""
        record, field = self.choose(list(fields_in(root)))
        name, edit = field.name, self.choose(["add", "remove", "rename", "move", "default", *["type"] * 10])
        if edit == "add":
            record.parts.append(added := self.with_default(Field(next(self.names), self.type(1))))
            return added.name
        if edit == "remove":
            record.parts.remove(field)
        elif edit == "rename":
            field.name = next(self.names)
        elif edit == "move":
            record.parts.reverse()
        elif edit == "default":
            self.with_default(field)
        else:
            type = self.choose(list(within(field.type)))
            other = self.other_type(copy.deepcopy(type))
            self.has_made_list = other.kind in SEQUENCES and type.kind not in SEQUENCES
            vars(type).update(vars(other))
            hypothesis.assume(all(map(has_plain_keys, within(field.type))))
            if field.default:
                self.with_default(field)
        return name

    def other_type(self, type):
        kind, parts = type.kind, type.parts
        choices = [Type("list", [type]), Type("optional", [type]), self.type(1)]
        choices += [part for part in parts if isinstance(part, Type)]
        if kind in SCALARS:
            choices += [Type(self.choose(list(SCALARS))) for _ in range(5)]
        elif kind.endswith("enum"):
            members = ["N", *parts], [*parts, "N"], parts[1:], parts[:-1], parts[::-1], ["N", *parts[1:]]
            choices += [Type(kind, list(names)) for names in members] + [Type("auto enum", parts), Type("text enum", parts)]
        elif kind in RECORDS:
            choices += [Type(other, parts) for other in RECORDS]
        elif len(parts) == 1:
            choices += [Type(other, parts) for other in (*SEQUENCES, "optional")]
        else:
            choices += [Type(kind, parts[::-1]), Type("list", [Type("pair", parts)])]
        return self.choose(choices)


class Release:
    """The classes of one description."""

    def __init__(self, name, root):
        self.classes = {}  # by the id of a Type
        self.computed = set()  # the names of the fields whose default_factory is no literal
        members = {"__annotations__": {field.name: self.hint(field.type) for field in root.parts} | {"filled": bool}}
        members |= {field.name: self.value(field.type, field.default[0]) for field in root.parts if field.default}

        def fill(entity) -> None:
            entity.filled = True  # An entity that has only its defaults would store nothing.
            vars(entity).update({field.name: self.value(field.type, self.row[field.name]) for field in root.parts})

        self.entity = type("Thing", (hardtack.Entity,), {**members, "fill": fill}, name=name, shards=1)

    def hint(self, type):
        if type.kind in SCALARS:
            return SCALARS[type.kind][0]
        if type.kind.endswith("enum") or type.kind in RECORDS:
            return self.classes.setdefault(id(type), self.make_class(type))
        inner = tuple(map(self.hint, type.parts))
        if type.kind == "optional":
            return inner[0] | None
        origin = {"list": list, "set": set, "dict": dict}.get(type.kind, tuple)
        return origin[(*inner, ...) if type.kind == "tuple" else inner]

    def make_class(self, type):
        name = f"Class{next(numbers)}"
        if type.kind not in RECORDS:
            return enum.Enum(name, type.parts if type.kind == "auto enum" else {part: part.lower() for part in type.parts})
        make = pydantic.Field if type.kind == "model" else dataclasses.field
        fields = {field.name: (self.hint(field.type), make(**self.default(field))) for field in type.parts}
        if type.kind == "model":
            return pydantic.create_model(name, **fields)
        return dataclasses.make_dataclass(name, [(key, *rest) for key, rest in fields.items()], kw_only=True)

    def default(self, field):
        """A mutable default becomes a lambda with a literal, as a programmer would write it."""
        if not field.default:
            return {}
        value = self.value(field.type, field.default[0])
        if not isinstance(value, list | set | dict):
            return {"default": value}
        literal = eval(f"lambda: {value!r}") if re.fullmatch(r"[^<(]*", repr(value)) and "inf" not in repr(value) else None
        if literal is None:
            self.computed.add(field.name)
        return {"default_factory": literal or value.copy}

    def blank(self):
        """Returns an entity that has stored nothing."""
        entity = object.__new__(self.entity)
        shape_of(self.entity).load(entity, b"")
        return entity

    def value(self, type, plain):
        if type.kind in SCALARS or plain is None:
            return plain
        if type.kind in RECORDS:
            fields = {field.name: self.value(field.type, plain[field.name]) for field in type.parts}
            return self.classes[id(type)](**fields)
        if type.kind.endswith("enum"):
            return self.classes[id(type)][plain]
        if type.kind == "dict":
            return {key: self.value(type.parts[1], item) for key, item in plain.items()}
        if type.kind == "pair":
            return tuple(map(self.value, type.parts, plain))
        if type.kind == "optional":
            return self.value(type.parts[0], plain)
        return plain.__class__(self.value(type.parts[0], item) for item in plain)


def plain_of(value):
    """Turns a loaded value into one like those of values()."""
    if isinstance(value, enum.Enum):
        return Member(value.name)
    if dataclasses.is_dataclass(value) or isinstance(value, pydantic.BaseModel | hardtack.Entity):
        return Namespace({name: plain_of(item) for name, item in vars(value).items() if not name.startswith("_")})
    if isinstance(value, dict):
        return {key: plain_of(item) for key, item in value.items()}
    return type(value)(map(plain_of, value)) if isinstance(value, list | tuple | set) else value


def is_as_before(old, new):
    """The manual also lets a string become bytes, and one value a list of it."""
    if isinstance(new, list | tuple | set) and len(new) == 1 and old is not None and is_as_before(old, *new):
        return True
    if isinstance(old, Namespace):
        return all(hasattr(new, name) and is_as_before(item, getattr(new, name)) for name, item in old.items())
    if isinstance(old, Member):
        return isinstance(new, enum.Enum) and new.name == old
    if isinstance(old, dict):
        return isinstance(new, dict) and is_as_before(list(old.items()), list(new.items()))
    if isinstance(old, list | tuple | set):
        if not isinstance(new, list | tuple | set) or len(old) != len(new):
            return False
        if isinstance(old, set) or isinstance(new, set):
            return all(any(is_as_before(item, other) for other in new) for item in old)
        return all(map(is_as_before, old, new))
    return repr(old) == repr(new) or (isinstance(old, str) and new == old.encode())


def wait_until(condition):
    end = time.monotonic() + PATIENCE
    while not condition() and time.monotonic() < end:
        time.sleep(0.002)
    return condition()


class Edits(unittest.TestCase):
    def setUp(self):
        store = {"directory": folder(), "bootstrap": True}
        self.old = self.enterContext(hardtack.blocking.Node(**settings(kv=store)))
        self.new = self.enterContext(hardtack.blocking.Node(**settings(peers=[address(self.old)], entities={})))
        self.logs = self.enterContext(self.assertLogs("hardtack", logging.WARNING))
        self.counts = collections.Counter()

    def new_node_knows(self, cls):
        try:
            self.new.state(cls, "a", timeout=PATIENCE)
        except hardtack.BadArguments:
            return False
        return True

    def reads_as_before(self, cls, rows):
        try:
            return all(is_as_before(row, self.new.state(cls, id, timeout=PATIENCE)) for id, row in rows.items())
        except hardtack.Corrupt:
            return False

    def example(self, dice):
        name, before = f"t{next(numbers)}", dice.record("dataclass", 2)
        rows = {id: dice.draw(values(before)) for id in "abc"}
        after = copy.deepcopy(before)
        edited = dice.edit(after)
        hypothesis.note(f"{edited} was edited:\n{before}\n{after}")
        old, new = Release(name, before), Release(name, after)
        self.old.host(old.entity)
        for id, old.row in rows.items():
            self.old.entity(old.entity, id, timeout=PATIENCE).fill()
        self.assertTrue(wait_until(lambda: self.new_node_knows(old.entity)))
        self.assertTrue(self.reads_as_before(old.entity, rows), "the class does not read its own values")
        is_same = self.reads_as_before(new.entity, rows)
        # A list of nothing is empty, and the check cannot know what a computed default is.
        if not dice.has_made_list and edited not in old.computed | new.computed:
            is_same = is_same and is_as_before(plain_of(old.blank()), new.blank())
        self.counts[is_same] += 1
        if not is_same:
            self.assertTrue(wait_until(lambda: list(self.new.store.entries(f"hardtack/entity-form/{name}/"))))
            self.new.host(new.entity)
            findings = lambda: [line for line in self.logs.output if f"type={name} " in line]
            self.assertTrue(wait_until(lambda: re.search(rf"\b{edited}\b", str(findings()))), findings())

    def test_each_value_reads_as_before_or_its_field_is_named(self):
        @hypothesis.seed(SEED)
        @hypothesis.settings(
            max_examples=EXAMPLES,
            deadline=None,
            database=None,
            phases=[hypothesis.Phase.generate],  # Each failure takes a whole wait, so none is shrunk.
            suppress_health_check=list(hypothesis.HealthCheck),
        )
        @hypothesis.given(st.data())
        def run(data):
            self.example(Dice(data))

        run()
        self.assertGreater(min(self.counts[True], self.counts[False]), EXAMPLES // 10, self.counts)
