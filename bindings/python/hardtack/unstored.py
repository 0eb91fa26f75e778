# SPDX-License-Identifier: Apache-2.0
"""Fails a call that changes public data that is not stored, before its reply can confirm the change.

The runner compares snapshots of the object from before and after the program's code runs. It checks the entity's own attributes in every
call, and those of its class and its stored dataclasses in a sample of the calls.
"""

import collections
import dataclasses
import datetime
import decimal
import enum
import itertools
import uuid
from collections.abc import Iterator
from collections.abc import Set as AbstractSet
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


def _contents(value: Any, most: int = VALUES_MAX) -> list[Any] | None:
    try:
        return list(itertools.islice(_flatten(value, 0), most))
    except Exception:  # noqa: BLE001  # another thread may be changing the value, and a check must never fail a call
        return None


def _changed(before: Snapshot, after: Snapshot) -> Iterator[str]:
    """Yields the attributes that differ between two snapshots, ignoring any that held or now hold non-data, such as a connection."""
    for name, contents in after.items():
        earlier = before.get(name, [None])
        if contents is not None and earlier is not None and contents != earlier:
            yield name


def _unstored(owner: Any, attributes: dict[str, Any], stored: AbstractSet[str], prefix: str, most: int = VALUES_MAX) -> Snapshot:
    """Snapshots the public `attributes` of `owner` that are not in `stored`, skipping methods and cached properties."""
    return {
        prefix + name: _contents(attributes.get(name), most)
        for name in attributes.keys() - stored
        if name[:1] != "_" and not any(hasattr(type(vars(base).get(name)), "__get__") for base in owner.__mro__)
    }


def _is_plain_dataclass(cls: Any) -> bool:
    """Returns whether `cls` is a dataclass with no custom constructor. Such a constructor may derive extra attributes on each load."""
    source = getattr(getattr(cls.__init__, "__code__", None), "co_filename", "")
    return source == "<string>" and dataclasses.is_dataclass(cls) and not hasattr(cls, "__post_init__")


def snapshot(entity: Entity, is_deep: bool) -> Snapshot:
    """Snapshots the entity's public attributes that are not stored.

    Unless `is_deep`, it has only scalars and the lengths of containers, and omits the class and the stored dataclasses.
    """
    cls, stored = type(entity), shape_of(type(entity)).stored_names
    found = _unstored(cls, vars(entity), stored, "", VALUES_MAX if is_deep else 1)
    if is_deep:
        shared = {name: value for base in reversed(cls.__mro__[:-1]) for name, value in vars(base).items()}
        found |= _unstored(cls, shared, set(), _OF_CLASS)
        for name in stored:
            value: Any = vars(entity).get(name)
            if _is_plain_dataclass(type(value)):
                found |= _unstored(type(value), getattr(value, "__dict__", {}), value.__dataclass_fields__.keys(), name + ".")
    return found


def find_change(entity: Entity, before: Snapshot, is_deep: bool) -> str:
    """Returns an error message if a handler has changed an attribute in the snapshot `before` or has added one, and otherwise nothing."""
    cls = type(entity)
    for key in _changed(before, snapshot(entity, is_deep)):
        name, cure = key.removeprefix(_OF_CLASS), "To store it, annotate it in the body of its class."
        if name == key:
            cure += "  Otherwise, begin its name with an underscore."
        elif name in shape_of(cls).stored_names:
            cure = f"Change self.{name} instead of the class."
        elif hints.is_annotated(cls, name):
            continue
        else:
            cure += "  To share it between all entities, annotate it as a ClassVar."
        shape_of(cls).runs.clear()  # Keep sampling every call, so that the mistake never starts to pass.
        return f"{cls.__qualname__}.{name} is changed by a handler, but is not stored.  {cure}"
    return ""


def start_values(entity: Entity) -> Snapshot:
    """Snapshots the stored attributes for check_init(). In a dataclass, skips those with a factory, which __init__ calls again."""
    shape = shape_of(type(entity))
    names = shape.stored_names - set(shape.factories if dataclasses.is_dataclass(entity) else ())
    return {name: _contents(value) for name, value in vars(entity).items() if name in names}


def check_init(entity: Entity, before: Snapshot) -> None:
    for name in _changed(before, start_values(entity)):
        raise TypeError(
            f"{type(entity).__qualname__}.{name} would lose the value that __init__ gives it.  "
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
