# SPDX-License-Identifier: Apache-2.0
"""Inspects and constructs Pydantic 2 models. Pydantic is not imported here, so the package does not depend on it.

A model in a state, a post, a reply or a publication is restored exactly as it was saved. Its validators and model_post_init() do not run,
and its private attributes get their defaults. A model with extra="allow" is rejected, because its extra fields would be lost. A field with
exclude=True is still sent to clients, and causes a warning.

A model that is passed as an argument is validated, and raises BadArguments if it is invalid. If a Python caller passed an instance of the
same model with the same validators, the handler gets the values and the model_fields_set that were sent, so that no value is converted
twice. Only the private attributes then come from the second validation. This does not apply if the caller passed a dict, or is a restricted
node or a gateway client.

A constraint on a parameter, such as PositiveInt, is checked for calls and casts, but not for posts. The check never changes the value, and
does not run a BeforeValidator, PlainValidator or WrapValidator.
"""

import dataclasses
import datetime
import functools
import inspect
from collections.abc import Iterator
from typing import Annotated, Any

from .errors import BadArguments

# Pydantic types that merely add a check to a plain type, each mapped to that plain type.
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
    """Yields (name, hint, default) for each field of a model. Raises NameError if a hint refers to a name that is not defined yet."""
    if cls.model_config.get("extra") == "allow":
        raise TypeError(f'the model {cls.__name__} has extra="allow", but its further fields would be lost')
    cls.model_rebuild()
    for name, info in cls.model_fields.items():
        hint = Annotated[(info.annotation, *info.metadata)] if info.metadata else info.annotation
        if info.is_required():
            yield name, hint, dataclasses.MISSING
        else:  # A default that depends on other fields is not known yet, so report it as True, meaning "not empty".
            yield name, hint, _needs_other_fields(info) or info.get_default(call_default_factory=True)


def bad_arguments(where: str, error: Any) -> BadArguments:
    """Converts a Pydantic ValidationError to BadArguments."""
    return BadArguments("; ".join(".".join(map(str, (where, *e["loc"]))) + f": {e['msg']}" for e in error.errors()))


def assemble(cls: Any, set_state: Any, fields: dict[str, Any], fields_set: set[str], private: dict[str, Any] | None) -> Any:
    """Makes an instance of a model from its parts, as unpickling would. `set_state` is the __setstate__ to use."""
    made = cls.__new__(cls)
    set_state(
        made, {"__dict__": fields, "__pydantic_fields_set__": fields_set, "__pydantic_extra__": None, "__pydantic_private__": private}
    )
    return made


class Maker:
    """Constructs instances of one Pydantic model, with or without validation."""

    def __init__(self, cls: Any) -> None:
        self._cls, self._is_root, self._has_private = cls, cls.__pydantic_root_model__, bool(cls.__private_attributes__)
        self._takes_names = "by_name" in inspect.signature(cls.model_validate).parameters  # added in Pydantic 2.11
        # Pydantic's own __setstate__. A model may override it, to be pickled in a format of its own.
        self.plain_set_state = next(
            base.__setstate__ for base in cls.__mro__ if "__setstate__" in vars(base) and base.__module__.startswith("pydantic.")
        )

    @functools.cached_property
    def fields(self) -> dict[str, Any]:
        """The model's fields by name. Pydantic's own attribute is slow, and is complete only once the model has been rebuilt."""
        return dict(self._cls.model_fields)

    def _key(self, name: str) -> str:
        alias = self.fields[name].validation_alias
        return alias if isinstance(alias, str) else name

    def ordered(self, values: dict[str, Any]) -> dict[str, Any] | None:
        """Returns the values in the order of the model's fields, or None if one is missing."""
        return self.fields | values if len(values) == len(self.fields) else None

    def validate(self, /, **values: Any) -> Any:
        return self.validate_dict(values)

    def validate_dict(self, values: dict[str, Any]) -> Any:
        """Constructs a call argument by running the model's validators. Raises BadArguments if validation fails."""
        try:
            if self._is_root:
                return self._cls(**values)
            if self._takes_names:
                return self._cls.model_validate(values, by_alias=False, by_name=True)
            return self._cls.model_validate({self._key(name): value for name, value in values.items()})
        except ValueError as error:
            if not hasattr(error, "errors"):
                raise
            raise bad_arguments(self._cls.__name__, error) from None

    def restore(self, values: dict[str, Any], saved: list[str]) -> Any:
        """Constructs an instance from saved values, without running any validators.

        We avoid model_construct() because it runs model_post_init(), which may change the values.
        """
        made = assemble(self._cls, self._cls.__setstate__, self.ordered(values) or self._with_defaults(values), set(values), None)
        if self._has_private:
            object.__setattr__(made, "__pydantic_private__", dict(self._private_defaults()))
        return made

    def _with_defaults(self, values: dict[str, Any]) -> dict[str, Any]:
        fields: dict[str, Any] = {}
        for name, info in self.fields.items():
            if name in values:
                fields[name] = values[name]
            elif _needs_other_fields(info):
                fields[name] = info.default_factory(fields)
            else:
                fields[name] = info.get_default(call_default_factory=True)
        return fields

    def _private_defaults(self) -> Iterator[tuple[str, Any]]:
        for name, private in self._cls.__private_attributes__.items():
            if private.default_factory is not None:
                if not _needs_other_fields(private):
                    yield name, private.default_factory()
            elif type(private.default).__name__ != "PydanticUndefinedType":
                yield name, private.get_default()
