# SPDX-License-Identifier: Apache-2.0
"""Converts between Python types that protobuf lacks, such as Decimal and set, and types that protobuf has.

The extension converts a whole field at a time, so the conversion for a list or a dict applies the conversions for its elements.
"""

import dataclasses
import datetime
import decimal
import functools
import math
import reprlib
import uuid
from collections import abc
from collections.abc import Callable, Sequence
from typing import Any

from . import _native
from .errors import BadArguments


class Conversion:
    """The base class for conversions, which leaves values unchanged. `where` names the field in error messages."""

    def __init__(self, where: str = "") -> None:
        self.where = where

    def dump(self, value: Any) -> Any:
        return value

    def load(self, plain: Any, restores: bool) -> Any:
        """Converts a decoded protobuf value to its Python type. `restores` is False for call arguments, which are untrusted."""
        return plain

    def _expect(self, value: Any, classes: Any, name: str) -> None:
        if not isinstance(value, classes):
            raise TypeError(f"{self.where} must be {name}, not {type(value).__name__}")

    def _unreadable(self, plain: Any, wanted: str, restores: bool) -> Exception:
        return (ValueError if restores else BadArguments)(f"{self.where} must be {wanted}, not {reprlib.repr(plain)}")


UNCHANGED = Conversion()


@dataclasses.dataclass(frozen=True)
class Scalar:
    """Describes a Python class whose instances are stored as a single string or number."""

    cls: type
    kind: str
    write: Callable[[Any], Any]
    read: Callable[[Any], Any]
    zero: Any  # the value to use if the field is missing from the data and has no default
    example: str


def _read_decimal(text: str) -> decimal.Decimal:
    """Parses a Decimal using a strict context, because the program's own context might turn invalid text into NaN."""
    return decimal.Decimal(text, _STRICT)


def _read_seconds(seconds: float) -> datetime.timedelta:
    """Converts seconds to a timedelta. timedelta.max, often used for "forever", needs a special case: as a float, it is out of range."""
    longest = datetime.timedelta.max
    return longest if seconds == longest.total_seconds() else datetime.timedelta(seconds=seconds)


def _write_seconds(value: datetime.timedelta) -> float:
    if _read_seconds(seconds := value.total_seconds()) != value:
        raise OverflowError("is too long to keep its microseconds")
    return seconds


_STRICT = decimal.Context(traps=[decimal.InvalidOperation])
_EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
_DATETIME, _DATE, _UTC = datetime.datetime, datetime.date, datetime.UTC
SCALARS = {
    scalar.cls: scalar
    for scalar in (
        Scalar(_DATETIME, "string", _DATETIME.isoformat, _DATETIME.fromisoformat, _EPOCH, "2030-01-31T12:00:00Z"),
        Scalar(_DATE, "string", _DATE.isoformat, _DATE.fromisoformat, _EPOCH.date(), "2030-01-31"),
        Scalar(decimal.Decimal, "string", _STRICT.to_sci_string, _read_decimal, decimal.Decimal(0), "12.50"),
        Scalar(uuid.UUID, "string", uuid.UUID.__str__, uuid.UUID, uuid.UUID(int=0), str(uuid.UUID(int=1))),
        Scalar(datetime.timedelta, "double", _write_seconds, _read_seconds, datetime.timedelta(), "1.5"),
    )
}


class Single(Conversion):
    """Converts a single value of one of the classes in SCALARS."""

    def __init__(self, where: str, scalar: Scalar) -> None:
        super().__init__(where)
        self.scalar = scalar

    def dump(self, value: Any) -> Any:
        cls = self.scalar.cls
        if cls is decimal.Decimal and type(value) is int:  # sum() over an empty list of Decimals returns the int 0.
            return str(value)
        self._expect(value, cls, cls.__name__)
        if cls is datetime.date and isinstance(value, datetime.datetime):
            raise TypeError(f"{self.where} must be date, not datetime, whose time would be lost")
        try:
            return self.scalar.write(value)
        except OverflowError as error:
            raise OverflowError(f"{self.where} {error}") from None

    def load(self, plain: Any, restores: bool) -> Any:
        if restores and plain == "":
            return self.scalar.zero
        try:
            return self.scalar.read(plain)
        except (ValueError, ArithmeticError):
            wanted = f"a {self.scalar.cls.__name__} such as {self.scalar.example}"
            raise self._unreadable(plain, wanted, restores) from None


@functools.lru_cache(256)
def _offset_text(offset: datetime.timedelta | None) -> str:
    """Returns the suffix that isoformat() writes for an offset from UTC."""
    zone = None if offset is None else datetime.timezone(offset)
    return datetime.time(tzinfo=zone).isoformat().removeprefix("00:00:00")


class Time(Single):
    """Converts a datetime. It gives the same text as Single would, but several times faster; see native/times.c."""

    def dump(self, value: Any) -> Any:
        if type(value) is not _DATETIME:
            return super().dump(value)
        return _native.time_text(value, "+00:00" if value.tzinfo is _UTC else _offset_text(value.utcoffset()))


class Choice(Conversion):
    """Checks a call argument against a Literal. A saved value is accepted as it is, even if a later release no longer lists it."""

    def __init__(self, where: str, choices: Sequence[Any]) -> None:
        super().__init__(where)
        self.choices = choices

    def load(self, plain: Any, restores: bool) -> Any:
        if not restores and plain not in self.choices:
            raise self._unreadable(plain, " or ".join(map(repr, self.choices)), restores)
        return plain


class Items(Conversion):
    """Converts a list or a variable-length tuple, item by item."""

    def __init__(self, where: str, cls: type, item: Conversion) -> None:
        super().__init__(where)
        self.cls, self.item = cls, item

    def dump(self, value: Any) -> Any:
        self._expect(value, list | tuple, self.cls.__name__)
        return list(map(self.item.dump, value))

    def load(self, plain: Any, restores: bool) -> Any:
        return self.cls([self.item.load(item, restores) for item in plain])


def _nan_last(number: float) -> tuple[bool, float]:
    return (True, 0) if math.isnan(number) else (False, number)


class Members(Items):
    """Converts a set to a sorted list. Equal sets must encode to the same bytes, or a read-only call would cause a write."""

    def __init__(self, where: str, cls: type, item: Conversion, kind: str, encode: Callable[[Any], bytes]) -> None:
        super().__init__(where, cls, item)
        keys: dict[str, Any] = {"message": encode, "enum": encode, "float": _nan_last, "double": _nan_last}
        self.key = keys.get(kind)

    def dump(self, value: Any) -> Any:
        self._expect(value, abc.Set, self.cls.__name__)
        items = list(map(self.item.dump, value))
        try:
            return sorted(items, key=self.key)
        except TypeError:
            return items  # An element has the wrong type. The extension will reject it, with an error that names the field.


class Entries(Conversion):
    """Converts the keys and values of a dict."""

    def __init__(self, where: str, key: Conversion, value: Conversion) -> None:
        super().__init__(where)
        self.key, self.value = key, value

    def dump(self, value: Any) -> Any:
        self._expect(value, dict, "dict")
        return {self.key.dump(key): self.value.dump(item) for key, item in value.items()}

    def load(self, plain: Any, restores: bool) -> Any:
        return {self.key.load(key, restores): self.value.load(item, restores) for key, item in plain.items()}


class Positions(Conversion):
    """Converts a fixed-length tuple to a dict that has one message field per position."""

    def __init__(self, where: str, names: Sequence[str]) -> None:
        super().__init__(where)
        self.names = names

    def dump(self, value: Any) -> Any:
        self._expect(value, tuple | list, "tuple")
        if len(value) != len(self.names):
            raise TypeError(f"{self.where} must have {len(self.names)} items, not {len(value)}")
        return dict(zip(self.names, value, strict=True))

    def load(self, plain: Any, restores: bool) -> Any:
        return tuple(plain[name] for name in self.names)
