# SPDX-License-Identifier: Apache-2.0
"""Finds out which mutable objects of an entity's state are shared, either within the state or with an index."""

import dataclasses
import gc
import types
from collections.abc import Iterable
from typing import Any

from . import models
from .actors import Entity

_SCALARS = frozenset({type(None), bool, int, float, str, bytes})
# Everything can be reached from these types and from the objects of these packages, but they are not indexes.
_ROOTS = (type, types.ModuleType, types.FunctionType, types.FrameType, Entity)
_ROOT_PACKAGES = frozenset({__package__, "asyncio", "_asyncio"})


def mutable_parts(values: Iterable[Any]) -> list[int]:
    """Returns the id() of each mutable object in the values, once for each place that has it. The values must be storable."""
    found, todo = [], list(values)
    for value in todo:
        cls: Any = type(value)
        if cls in _SCALARS:
            continue
        if isinstance(value, dict):
            todo += value.values()
        elif isinstance(value, (list, tuple, set, frozenset)):
            todo += value
        elif dataclasses.is_dataclass(cls):
            todo += [getattr(value, field.name, None) for field in dataclasses.fields(cls) if field.name[:1] != "_"]
        elif models.is_model(cls):
            todo += vars(value).values()
        if cls.__hash__ is None or cls.__hash__ is object.__hash__:
            found.append(id(value))
    return found


def refer_to(values: Iterable[Any], ids: set[int]) -> bool:
    """Returns whether any of the values is, or contains, one of the objects with these ids."""
    seen, todo = set(), list(values)
    for value in todo:
        if id(value) in ids:
            return True
        cls = type(value)  # isinstance() would make a lazy object load itself.
        if id(value) not in seen and not issubclass(cls, _ROOTS) and str(cls.__module__).partition(".")[0] not in _ROOT_PACKAGES:
            seen.add(id(value))
            todo += gc.get_referents(value)
    return False
