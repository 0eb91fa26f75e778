# SPDX-License-Identifier: Apache-2.0
"""Offers and spawns *kinds*, which are actor classes that a node instantiates on request from any node."""

import contextlib
import contextvars
import json
from typing import Any

from . import _native, errors, exits, schema
from .actors import Actor, carried_classes, kind_of, shape_of
from .carried import runner_class
from .link import TIMED_OUT, Link, check_name, current, encoded, translated
from .runner import Runner, service_of
from .service import HintedMethod
from .starts import Origin

type Remote = _native._Remote
TIMEOUT_MS_MAX = 3_600_000  # the longest timeout that the library allows for a spawn


def check_class(cls: object, what: str) -> None:
    if not isinstance(cls, type) or not issubclass(cls, Actor) or cls is Actor:
        raise TypeError(f"{what} needs a subclass of hardtack.Actor, not {cls!r}")


def check_mailbox(mailbox: int) -> int:
    if not 0 <= mailbox <= 2**23:
        raise ValueError(f"mailbox must be 0 to {2**23}, not {mailbox}")
    return mailbox


class Recipe(Origin):
    """Constructs the Python object each time the node starts an actor of a kind or a supervisor's child.

    A recipe must stay in link.recipes for as long as the node might use it.
    """

    crashes = True

    def __init__(self, link: Link, cls: type[Actor], label: str) -> None:
        self.link, self.cls, self.label, self.number = link, cls, label, next(link.recipe_numbers)

    def register(self, arguments: _native.MessageType | None = None) -> _native.Recipe:
        self._handle = _native.recipe(service_of(self.link, self.cls), self.number, arguments)
        self.link.recipes[self.number] = self
        return self._handle

    def runner(self, ref: schema.Ref) -> Runner:
        return runner_class(self.cls)(self.link, self.cls, ref, self.label, self)


# ---- offering ----------------------------------------------------------------


def _nothing(self: object) -> None:
    pass


def _constructor(cls: type[Actor]) -> HintedMethod:
    """Describes the class's constructor as a method, so that its arguments can be encoded as a request."""
    shape = shape_of(cls)
    if shape.constructor is None:
        owner = next(base for base in cls.__mro__ if "__init__" in vars(base))
        if owner is object:
            owner = type(cls.__name__, (), {"__init__": _nothing})
        shape.constructor = HintedMethod(schema.full_name(cls), owner, "__init__", vars(owner)["__init__"])
    return shape.constructor


class _Kind(Recipe):
    def construct(self, ref: schema.Ref, arguments: bytes | None, is_vouched: bool) -> Actor:
        if arguments is None:
            return self.cls.__new__(self.cls)
        return self.cls(**_native.decode(_constructor(self.cls).request.native, arguments, False, False, is_vouched))


def offer(link: Link, cls: type[Actor], name: str, limit: int, mailbox: int) -> None:
    if type(limit) is not int or not 0 <= limit < 2**32:
        raise ValueError(f"limit must be a positive int, not {limit!r}")
    _check_kind_name(name)
    check_mailbox(mailbox)
    kind = _Kind(link, cls, cls.__name__)
    native = kind.register(_constructor(cls).request.native)
    try:
        _native.offer(link.bridge, native, name, mailbox, limit)
    except _native.Failure as failure:
        del link.recipes[kind.number]
        raise errors.from_failure(failure, f"offering {name}") from None


def offer_carried(link: Link) -> None:
    """Registers all carried classes, so that an upgrade can restore the actors that the program does not respawn at startup."""
    for cls in list(carried_classes.values()):
        with translated(f"preparing to restore {cls.__name__}"):
            _native.offer_carried(link.bridge, _Kind(link, cls, cls.__name__).register())


# ---- spawning ----------------------------------------------------------------


def _block(message: bytes) -> bytes:
    """Wraps an encoded message as spawn arguments, in the format that ht_args_message() writes."""
    head, left = bytearray(), len(message)
    while left > 0x7F:
        head.append(left & 0x7F | 0x80)
        left >>= 7
    head.append(left)
    return (len(head) + len(message)).to_bytes(8) + head + message


def _arguments(kind: str, args: tuple[Any, ...], fields: dict[str, Any]) -> bytes:
    if not args:
        return json.dumps(fields, allow_nan=False).encode() if fields else b""
    if len(args) == 1 and not fields:
        if isinstance(args[0], bytes):
            return args[0]
        if isinstance(args[0], dict):
            return json.dumps(args[0], allow_nan=False).encode()
        if schema.is_message_class(type(args[0])) or hasattr(args[0], "SerializeToString"):
            return _block(encoded(args[0])[1])
    raise TypeError(f"the kind {kind} takes keywords, or one dict, dataclass, protobuf message or bytes")


def _check_kind_name(name: str) -> str:
    if len(check_name(name, "a kind's name").encode()) > 200 or "/" in name:
        raise ValueError(f"a kind's name must have at most 200 bytes and no slash: {name[:80]!r}")
    return name


def _check_child_name(name: str) -> str:
    if "/" in check_name(name, "an actor's name") or name.startswith("hardtack."):
        raise ValueError(f"a child's name must not contain a slash or begin with 'hardtack.': {name[:80]!r}")
    return name


def remote(
    kind: type[Actor] | str, args: tuple[Any, ...], fields: dict[str, Any], node: str | None, name: str | None
) -> Remote:
    """Checks and encodes a request to spawn a kind, as the tuple (kind, node, name, arguments, has_models) for the extension."""
    if isinstance(kind, str):
        data, has_models = _arguments(_check_kind_name(kind), args, fields), False
    else:
        check_class(kind, "a kind")
        constructor = _constructor(kind)
        data, has_models = _block(constructor.encode_request(args, fields)), constructor.has_models
        kind = kind_of(kind)
    node = None if node is None else check_name(node, "a node's name")
    return kind, node, None if name is None else _check_child_name(name), data, has_models


async def spawn_on(link: Link, far: Remote, ms: int, *, linked: bool) -> schema.Ref:
    """Spawns an actor as described by `far`, a result of remote(), and arranges for its exit to be recorded in link.child_ends."""
    link.check_loop()
    runner, call = link.actor("link=True") if linked else link.running(), current.get()
    is_spawner = runner is not None and isinstance(runner.served, Actor) and not runner.ended and not runner.is_frozen
    pid = runner.pid if runner is not None and is_spawner else 0
    has_own_timeout = call is not None and call.outlasts(ms)
    ms = min(ms if call is None else call.limit(ms), TIMEOUT_MS_MAX)
    (token, answer), (end_token, end) = link.expect(), link.expect()
    try:
        with translated(f"spawning {far[0]}"):
            _native.spawn_on(link.bridge, pid, token, far, ms, linked, call.trace if call else None)
        code, data = await answer
        if code in TIMED_OUT and call is not None:
            await call.wait_for_cancel(has_own_timeout)
        if code:
            raise errors.from_code(code, data, f"spawning {far[0]}")
    except BaseException:
        # Cancel both requests. If the child has started in the meantime, cancelling `end_token` kills it.
        for open_token in token, end_token:
            link.forget(open_token)
            with contextlib.suppress(_native.Failure):
                _native.cancel(link.bridge, pid, open_token)
        raise
    ref = exits.ref_of(data)
    link.child_ends.expect(ref)
    end.add_done_callback(lambda _: link.child_ends.record(ref, *end.result()), context=contextvars.copy_context())
    return ref
