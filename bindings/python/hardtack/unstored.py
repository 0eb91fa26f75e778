# SPDX-License-Identifier: Apache-2.0
"""Warns of the data that an entity changes, and that is not stored.

The runner takes a snapshot of the object before and after the program's code.  It does so only for a sample of the calls.
"""

import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import itertools
import uuid
from collections.abc import Iterator
from typing import Any

from . import hints, models
from .actors import Entity, shape_of
from .arguments import warn_once

FIRST, EVERY = 100, 1024  # The first so many runs are checked, and later one in so many.
VALUES_MAX, DEPTH_MAX = 256, 8  # Of a larger value, a snapshot has only the beginning and the lengths.
_SCALARS = (type(None), int, float, str, bytes, decimal.Decimal, uuid.UUID, datetime.date, datetime.timedelta, enum.Enum)
_SEQUENCES = (list, tuple, set, frozenset, bytearray, collections.deque)

# The plain values within each attribute, or None if the attribute has something that is no data.
Snapshot = dict[str, list[Any] | None]


def is_sampled(runs: dict[Any, int], what: object) -> bool:
    """Counts a run, and returns whether it is checked.  A test sees each mistake, and a long run hardly pays for it."""
    runs[what] = count = runs.get(what, 0) + 1
    return count <= FIRST or count % EVERY == 0


def _flatten(value: Any, depth: int) -> Iterator[Any]:
    """It avoids isinstance(), which would make a lazy object load itself."""
    cls = type(value)
    if issubclass(cls, _SCALARS):
        yield value
        return
    if issubclass(cls, dict):
        parts: Any = dict.items(value)
    elif cls in _SEQUENCES or issubclass(cls, tuple):
        parts = value
    elif dataclasses.is_dataclass(cls):
        parts = [getattr(value, field.name) for field in dataclasses.fields(cls) if not field.name.startswith("_")]
    elif models.is_model(cls):
        parts = vars(value).values()
    else:
        raise TypeError
    yield len(parts)
    for part in parts if depth < DEPTH_MAX else ():
        yield from _flatten(part, depth + 1)


def _contents(value: Any) -> list[Any] | None:
    try:
        return list(itertools.islice(_flatten(value, 0), VALUES_MAX))
    except Exception:  # noqa: BLE001 (another thread may change the value, and a check must fail no call)
        return None


def _changed(before: Snapshot, after: Snapshot) -> Iterator[str]:
    """An attribute that was or has become something like a connection does not count."""
    for name, contents in after.items():
        earlier = before.get(name, [None])
        if contents is not None and earlier is not None and contents != earlier:
            yield name


def snapshot(entity: Entity) -> Snapshot:
    """Takes the public attributes that are not stored, also those of the class."""
    cls, own = type(entity), vars(entity)
    stored = {field.name for field in shape_of(cls).state.fields}
    shared = {name: value for base in reversed(cls.__mro__[:-1]) for name, value in vars(base).items()}
    return {
        name: _contents(value)
        for name, value in (shared | own).items()
        if name[:1] != "_"
        and name not in stored
        and not hasattr(type(shared.get(name)), "__get__")  # a method, or a property that caches its value
        and (name in own or not issubclass(type(value), _SCALARS))
    }


@functools.cache
def _warn_of_attribute(cls: type, name: str, is_shared: bool) -> None:
    if is_shared and not hints.is_annotated(cls, name):
        warn_once(
            f"{cls.__qualname__}.{name} is changed by a handler, but is not stored, and all entities share it.  "
            "To store it, annotate it in the body of the class.  To share it, annotate it as a ClassVar."
        )
    elif not is_shared and name not in dict(hints.in_methods(cls)):  # host() has warned of those.
        warn_once(
            f"{cls.__qualname__}.{name} is changed by a handler, but is not stored.  "
            "To store it, annotate it in the body of the class.  Otherwise, begin its name with an underscore."
        )


def check_handler(entity: Entity, before: Snapshot) -> None:
    cls: type = type(entity)
    for name in _changed(before, snapshot(entity)):
        _warn_of_attribute(cls, name, name not in vars(entity))


def start_values(entity: Entity) -> Snapshot:
    """Takes the stored attributes.  The __init__ of a dataclass calls their factories again, so those are left out."""
    shape = shape_of(type(entity))
    names = {field.name for field in shape.state.fields} - set(shape.factories if dataclasses.is_dataclass(entity) else ())
    return {name: _contents(value) for name, value in vars(entity).items() if name in names}


def check_init(entity: Entity, before: Snapshot) -> None:
    for name in _changed(before, start_values(entity)):
        warn_once(
            f"{type(entity).__qualname__}.{name} loses the value that __init__ gives it.  "
            "Give it a default in the body of the class, or set it in on_start()."
        )


def check_end(entity: Entity, stored: bytes) -> None:
    try:
        is_stored = shape_of(type(entity)).save(entity) == stored
    except Exception:  # noqa: BLE001 (the stored value could be encoded, so this is another one)
        is_stored = False
    if not is_stored:
        warn_once(
            f"An entity of the class {type(entity).__qualname__} loses a change that a task or on_stop() has made "
            "after its last answer.  Make the change in a handler, which post() can run later."
        )
