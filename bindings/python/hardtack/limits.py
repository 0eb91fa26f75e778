# SPDX-License-Identifier: Apache-2.0
"""The limits with which a post gives up."""

import dataclasses
from collections.abc import Callable
from typing import Any

from . import _native
from .link import Seconds, milliseconds
from .schema import BOX_SUFFIX, FieldType, MessageType
from .service import MethodType

TIMEOUT_MS_MAX = 3_600_000


@dataclasses.dataclass(frozen=True)
class Limited:
    """A method together with its limits, which only Entity.post() takes."""

    method: Callable[..., Any]
    tries: int = 0
    timeout_ms: int = 0
    otherwise: Callable[..., Any] | None = None


def limited(
    method: Callable[..., Any],
    /,
    *,
    tries: int | None = None,
    timeout: Seconds | None = None,
    otherwise: Callable[..., Any] | None = None,
) -> Limited:
    """Gives limits to a post, as in `self.post(hardtack.limited(self.charge, tries=10), card)`.

    The post gives up when `method` has raised an exception `tries` times.  It then becomes a post to `otherwise`, a
    method of the sending entity that gets the same arguments.  Without `otherwise`, it is set aside for an operator.
    `timeout` is how long one try may take; the default is 30 seconds.  A try that takes longer does not count.
    """
    if tries is not None and (type(tries) is not int or not 1 <= tries < 2**32):
        raise ValueError(f"tries must be a positive int, not {tries!r}")
    if otherwise is not None and tries is None:
        raise ValueError("otherwise needs tries, because a timeout never makes a post give up")
    timeout_ms = 0 if timeout is None else milliseconds(timeout, "timeout")
    if timeout is not None and not 0 < timeout_ms <= TIMEOUT_MS_MAX:
        raise ValueError(f"timeout must be more than 0 and at most an hour, not {timeout!r}")
    return Limited(method, tries or 0, timeout_ms, otherwise)


def _is_alike(one: FieldType, other: FieldType) -> bool:
    if (one.kind, one.meaning, one.label == "repeated") != (other.kind, other.meaning, other.label == "repeated"):
        return False
    if one.inner is None or other.inner is None or one.inner.name == other.inner.name:
        return True
    parts, other_parts = _parts_of(one), _parts_of(other)
    return 0 < len(parts) == len(other_parts) and all(map(_is_alike, parts, other_parts))


def _parts_of(field: FieldType) -> list[FieldType]:
    """The message of a map, a tuple or a nested list is named after its request, so its fields are compared."""
    inner = field.inner
    if isinstance(inner, MessageType) and (field.flags & _native.MAP or inner.name.endswith(("Tuple", BOX_SUFFIX))):
        return inner.fields
    return []


def check_otherwise(target: MethodType, otherwise: MethodType, data: bytes) -> None:
    """Raises a TypeError unless `otherwise` can read these arguments of `target`.

    The mistake would otherwise show only after the last try, as a post that fails for ever.
    """
    sent = {field.number: field for field in target.request.fields}
    for field in otherwise.request.fields:
        if field.number in sent and not _is_alike(field, sent[field.number]):
            raise TypeError(f"{otherwise.attribute} must take {field.name} with the same type as {target.name} does")
        if field.number not in sent and field.label == "required":
            raise TypeError(f"{otherwise.attribute} needs the argument {field.name}, which {target.name} does not take")
    try:
        _native.decode(otherwise.request.native, data, False, True)
    except (TypeError, ValueError) as error:
        raise TypeError(f"{otherwise.attribute} cannot take the arguments of this post: {error}") from None
