# SPDX-License-Identifier: Apache-2.0
"""Migrates entity states that were stored by an earlier version of their class."""

import contextvars
import inspect
import logging
import types
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NoReturn

from . import _native, hints, schema
from .actors import Entity, shape_of
from .runner import obey_signal
from .schema import MessageType

if TYPE_CHECKING:
    from .link import Link

log = logging.getLogger("hardtack")


def migration[F: Callable[..., None]](*, to: int) -> Callable[[F], F]:
    """Marks the method of an Entity that migrates states older than version `to`. Each state is migrated once.

    The method's parameters are old attributes, with their old names and types. These are removed from the state and passed to the method,
    the rest of the state is loaded as usual, and the method then sets the new attributes. It is not part of the service, and must not be
    async.
    """
    if type(to) is not int or not 0 < to < 2**32:
        raise ValueError(f"a migration leads to a version from 1 on, not to {to!r}")

    def mark(function: F) -> F:
        if not inspect.isfunction(function) or inspect.iscoroutinefunction(function):
            raise TypeError(
                f"a migration must be a plain method that is not async, not {function!r}"
            )
        vars(function).update(_hardtack_role="migration", _hardtack_to=to)
        return function

    return mark


class _NotRunning:
    """A placeholder for the entity's runner during a migration. The real runner is created only afterwards."""

    def __init__(self, id: str) -> None:
        self.id = id

    def __getattr__(self, name: str) -> NoReturn:
        raise RuntimeError("a migration can use only self.id and the stored attributes")


class Migration:
    """An entity class's migration method, together with `old`, the message type of the old attributes that it takes."""

    def __init__(self, cls: type[Entity], attribute: str) -> None:
        self._cls, self._function = cls, getattr(cls, attribute)
        self.to: int = self._function._hardtack_to
        where, version = f"{cls.__name__}.{attribute}", cls._hardtack_options[0]
        if self.to > version:
            raise TypeError(
                f"{where} migrates to version {self.to}, but the class has version {version}"
            )
        found, fields = hints.of_method(cls, attribute), []
        for p in list(hints.signature(self._function).parameters.values())[1:]:
            if (
                p.kind not in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)
                or p.name not in found
            ):
                raise TypeError(
                    f"{where}: the parameter {p.name} needs the name and the type hint of an old attribute"
                )
            fields.append(
                (
                    p.name,
                    found[p.name],
                    schema.NO_DEFAULT if p.default is p.empty else p.default,
                )
            )
        old = MessageType(
            schema.full_name(cls) + "OldState", Entity, types.SimpleNamespace
        )
        self.old = schema.define(old, fields, where)

    def _convert(self, id: str, old: bytes, rest: bytes) -> bytes:
        entity, shape = object.__new__(self._cls), shape_of(self._cls)
        entity._hardtack_runner = _NotRunning(id)
        shape.load(entity, rest)
        fields = vars(_native.decode(self.old.native, old, True, True))
        fields.pop("_hardtack_unknown", None)
        self._function(entity, **fields)
        return shape.save(entity)

    def convert_copy(self, id: str, state: bytes) -> bytes:
        """Migrates a copy of a complete state for a reader such as node.state().

        Decoding the state as `self.old` splits it in two: the fields that the migration does not take end up as unknown fields.
        """
        rest = getattr(_native.decode(self.old.native, state, True, True), "_hardtack_unknown", b"")
        return contextvars.Context().run(self._convert, id, state, rest)

    def run(self, link: Link, pid: int, head: bytes, rest: bytes) -> None:
        """Handles a MIGRATE event: converts one entity's state, and passes the result or the error back to the library."""
        name, _, old = head.partition(b"\0")
        id = name.decode(errors="replace")
        state = None
        try:
            data = contextvars.Context().run(self._convert, id, old, rest)
            state = shape_of(self._cls).state.native
        except (Exception, SystemExit) as error:
            obey_signal(link, error)
            log.exception(
                "The migration of %s/%s has failed.", self._cls._hardtack_name, id
            )
            reason = f"the migration to version {self.to} has failed: {type(error).__name__}: {error}"
            data = reason.encode(errors="replace")
        try:
            _native.migrated(link.bridge, pid, state, data)
        except _native.Failure:
            log.debug(
                "The node has closed during the migration of %s/%s.",
                self._cls._hardtack_name,
                id,
            )


def migration_of(cls: type[Entity]) -> Migration | None:
    members: dict[str, Any] = {
        name: value
        for base in reversed(cls.__mro__)
        for name, value in vars(base).items()
    }
    names = [
        name
        for name, value in members.items()
        if inspect.isfunction(value) and "_hardtack_to" in vars(value)
    ]
    if len(names) > 1:
        raise TypeError(
            f"{cls.__name__} has the migrations {' and '.join(names)}, but a type has one at a time; "
            "finish the older one with `hardtack entities rewrite`, and remove it"
        )
    return Migration(cls, names[0]) if names else None
