# SPDX-License-Identifier: Apache-2.0
"""Warns when an entity changes data that is not stored.

The runner compares snapshots of the object from before and after the program's code runs. It does so only for a sample of the calls.
"""

import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import itertools
import uuid
from collections.abc import Container, Iterator
from typing import Any

from . import hints, models
from .actors import Entity, shape_of
from .arguments import warn_once

FIRST, EVERY = 100, 1024  # The first FIRST runs are all checked, and after that one run in EVERY.
# The limits on a snapshot of a value. Beyond them, it holds only the first items, and the length of each container that was reached.
VALUES_MAX, DEPTH_MAX = 256, 8
_SCALARS = (type(None), int, float, str, bytes, decimal.Decimal, uuid.UUID, datetime.date, datetime.timedelta, enum.Enum)
_SEQUENCES = (list, tuple, set, frozenset, bytearray, collections.deque)

# Maps each attribute to the scalar values it contains, or to None if it holds something other than plain data.
Snapshot = dict[str, list[Any] | None]
_OF_CLASS = "class "  # the prefix of the snapshot key for a class attribute


def is_sampled(runs: dict[Any, int], what: object) -> bool:
    """Counts one run of `what`, and returns whether to check it.

    The first runs are all checked, so that tests catch every mistake. Later ones are sampled, so that a long-running program pays little.
    """
    runs[what] = count = runs.get(what, 0) + 1
    return count <= FIRST or count % EVERY == 0


def _flatten(value: Any, depth: int) -> Iterator[Any]:
    """Yields the scalars and container lengths in a value. Avoids isinstance(), which would make a lazy object load itself."""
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
    except Exception:  # noqa: BLE001  # another thread may be changing the value, and a check must never fail a call
        return None


def _changed(before: Snapshot, after: Snapshot) -> Iterator[str]:
    """Yields the attributes that differ between two snapshots, ignoring any that held or now hold non-data, such as a connection."""
    for name, contents in after.items():
        earlier = before.get(name, [None])
        if contents is not None and earlier is not None and contents != earlier:
            yield name


def _unstored(owner: Any, stored: Container[str], prefix: str) -> Snapshot:
    """Snapshots the public attributes of `owner` that are not in `stored`, skipping methods and cached properties."""
    cls = owner if issubclass(type(owner), type) else type(owner)
    shared = {name: value for base in reversed(cls.__mro__[:-1]) for name, value in vars(base).items()}
    return {
        prefix + name: _contents(value)
        for name, value in (shared if owner is cls else dict(getattr(owner, "__dict__", ()))).items()
        if name[:1] != "_" and name not in stored and not hasattr(type(shared.get(name)), "__get__")
    }


def _is_plain_dataclass(cls: Any) -> bool:
    """Returns whether `cls` is a dataclass with no custom constructor. Such a constructor may derive extra attributes on each load."""
    source = getattr(getattr(cls.__init__, "__code__", None), "co_filename", "")
    return source == "<string>" and dataclasses.is_dataclass(cls) and not hasattr(cls, "__post_init__")


def snapshot(entity: Entity) -> Snapshot:
    """Snapshots the public attributes that are not stored: those of the entity, of its class, and of its stored dataclasses."""
    stored = {field.name for field in shape_of(type(entity)).state.fields}
    found = _unstored(entity, stored, "") | _unstored(type(entity), (), _OF_CLASS)
    for name in stored:
        value: Any = vars(entity).get(name)
        if _is_plain_dataclass(type(value)):
            found |= _unstored(value, value.__dataclass_fields__, name + ".")
    return found


@functools.cache
def _warn_of_attribute(cls: Any, key: str) -> None:
    name = key.removeprefix(_OF_CLASS)
    fault = f"{cls.__qualname__}.{name} is changed by a handler, but is not stored"
    cure = "To store it, annotate it in the body of its class."
    if name == key:
        if name not in dict(hints.in_methods(cls)):  # host() has already warned about attributes annotated in methods.
            warn_once(f"{fault}.  {cure}  Otherwise, begin its name with an underscore.")
    elif any(field.name == name for field in shape_of(cls).state.fields):
        warn_once(f"{fault}, because the change is made to the class.  Change self.{name} instead.")
    elif not hints.is_annotated(cls, name):
        warn_once(f"{fault}, and all entities share it.  {cure}  To share it, annotate it as a ClassVar.")


def check_handler(entity: Entity, before: Snapshot) -> None:
    cls: Any = type(entity)
    for key in _changed(before, snapshot(entity)):
        _warn_of_attribute(cls, key)


def start_values(entity: Entity) -> Snapshot:
    """Snapshots the stored attributes for check_init(). In a dataclass, skips those with a factory, which __init__ calls again."""
    shape = shape_of(type(entity))
    names = {field.name for field in shape.state.fields} - set(shape.factories if dataclasses.is_dataclass(entity) else ())
    return {name: _contents(value) for name, value in vars(entity).items() if name in names}


def check_init(entity: Entity, before: Snapshot) -> None:
    for name in _changed(before, start_values(entity)):
        warn_once(
            f"{type(entity).__qualname__}.{name} loses the value that __init__ gives it.  "
            "Give it a default in the body of the class, or set it in on_start()."
        )


def differs(entity: Entity, stored: bytes) -> bool:
    try:
        return shape_of(type(entity)).save(entity) != stored
    except Exception:  # noqa: BLE001  # `stored` was encodable, so the current state must differ from it
        return True


def warn_of_late_change(entity: Entity) -> None:
    warn_once(
        f"An entity of the class {type(entity).__qualname__} loses a change that a task or on_stop() has made "
        "after its last answer.  Make the change in a handler, which post() can run later."
    )
