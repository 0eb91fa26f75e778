# SPDX-License-Identifier: Apache-2.0
"""Reads and makes the models of Pydantic 2.  It does not import Pydantic, so the package does not depend on it.

A model in a state, a post, an answer or a publication comes back as it was saved.  Neither its validators nor
model_post_init() run then, and its private attributes get their defaults.  A model with extra="allow" is refused,
because its further fields would be lost.  A field with exclude=True still reaches clients, and causes a warning.

As an argument, a model is validated, and an invalid one raises BadArguments.  If a Python caller has passed an instance
of the same model with the same validators, the handler gets the values and the model_fields_set that were sent, so no
value is converted twice.  Only private attributes come from the second validation.  That does not hold for a dict, a
restricted node or a gateway's client.

A parameter's constraint, such as PositiveInt, is checked in calls and casts, but not in posts.  It changes no value,
and its BeforeValidator, PlainValidator and WrapValidator do not run.
"""

import dataclasses
import datetime
import inspect
from collections.abc import Iterator
from typing import Annotated, Any

from .errors import BadArguments

# Pydantic's classes that only add a check to a plain type.
_CHECKED: dict[str, type] = {
    **dict.fromkeys(("AwareDatetime", "NaiveDatetime", "PastDatetime", "FutureDatetime"), datetime.datetime),
    **dict.fromkeys(("PastDate", "FutureDate"), datetime.date),
    "EmailStr": str,
}


def is_model(cls: Any) -> bool:
    return isinstance(cls, type) and hasattr(cls, "model_validate") and hasattr(cls, "model_fields")


def plain_type(hint: Any) -> Any:
    is_of_pydantic = isinstance(hint, type) and hint.__module__.startswith("pydantic.")
    return _CHECKED.get(hint.__name__, hint) if is_of_pydantic else hint


def _needs_other_fields(info: Any) -> bool:
    return bool(getattr(info, "default_factory_takes_validated_data", False))


def fields_of(cls: Any) -> Iterator[tuple[str, Any, Any]]:
    """Lists the name, the hint and the default of each field.  A hint that is not defined yet raises a NameError."""
    if cls.model_config.get("extra") == "allow":
        raise TypeError(f'the model {cls.__name__} has extra="allow", but its further fields would be lost')
    cls.model_rebuild()
    for name, info in cls.model_fields.items():
        hint = Annotated[(info.annotation, *info.metadata)] if info.metadata else info.annotation
        if info.is_required():
            yield name, hint, dataclasses.MISSING
        else:  # A default that cannot be known yet counts as one that is not empty.
            yield name, hint, _needs_other_fields(info) or info.get_default(call_default_factory=True)


def bad_arguments(where: str, error: Any) -> BadArguments:
    """Converts a ValidationError."""
    return BadArguments("; ".join(".".join(map(str, (where, *e["loc"]))) + f": {e['msg']}" for e in error.errors()))


class Maker:
    """Makes the objects of one model."""

    def __init__(self, cls: Any) -> None:
        self._cls = cls
        self._takes_names = "by_name" in inspect.signature(cls.model_validate).parameters  # from Pydantic 2.11 on

    def _key(self, name: str) -> str:
        alias = self._cls.model_fields[name].validation_alias
        return alias if isinstance(alias, str) else name

    def validate(self, /, **values: Any) -> Any:
        """Makes an argument of a call, which must pass the model's validators."""
        try:
            if self._cls.__pydantic_root_model__:
                return self._cls(**values)
            if self._takes_names:
                return self._cls.model_validate(values, by_alias=False, by_name=True)
            return self._cls.model_validate({self._key(name): value for name, value in values.items()})
        except ValueError as error:
            if not hasattr(error, "errors"):
                raise
            raise bad_arguments(self._cls.__name__, error) from None

    def restore(self, values: dict[str, Any], saved: list[str]) -> Any:
        """Runs no validator.  model_construct() would run model_post_init(), which may change the values."""
        fields: dict[str, Any] = {}
        for name, info in self._cls.model_fields.items():
            if name in values:
                fields[name] = values[name]
            elif _needs_other_fields(info):
                fields[name] = info.default_factory(fields)
            else:
                fields[name] = info.get_default(call_default_factory=True)
        made = self._cls.__new__(self._cls)
        made.__setstate__(
            {
                "__dict__": fields,
                "__pydantic_fields_set__": set(values),
                "__pydantic_extra__": None,
                "__pydantic_private__": None,
            }
        )
        if self._cls.__private_attributes__:
            object.__setattr__(made, "__pydantic_private__", dict(self._private_defaults()))
        return made

    def _private_defaults(self) -> Iterator[tuple[str, Any]]:
        for name, private in self._cls.__private_attributes__.items():
            if private.default_factory is not None:
                if not _needs_other_fields(private):
                    yield name, private.default_factory()
            elif type(private.default).__name__ != "PydanticUndefinedType":
                yield name, private.get_default()
