# SPDX-License-Identifier: Apache-2.0
"""Supervisors and their children. The C library decides what to restart, and this module constructs the Python objects."""

import asyncio
import collections
import contextlib
import contextvars
import time
from collections.abc import AsyncIterator, Callable, Iterable
from typing import Any, Literal, get_args

from . import _native, errors, hints, kinds
from .actors import Actor
from .link import Link, Seconds, check_groups, check_name, timeout_ms, translated
from .runner import Runner
from .schema import Ref
from .starts import LateRunner

# The values are in the same order as in the C enums ht_strategy and ht_restart.
Strategy = Literal["one_for_one", "one_for_all", "rest_for_one"]
Restart = Literal["permanent", "transient", "temporary"]
INTENSITY_MAX = 65536
CHILD_WAIT, CHILD_PAUSE = 5, 0.005  # the default timeout of Supervisor.child(), and its polling interval, in seconds


def _index(value: str, choices: Any, what: str) -> int:
    if value not in get_args(choices):
        raise ValueError(f"{what} must be one of {', '.join(get_args(choices))}, not {value!r}")
    return get_args(choices).index(value)


class _Spec:
    def __init__(self, id: str | None, name: str | None, stem: str, restart: Restart, shutdown: Seconds) -> None:
        self._name = None if name is None else check_name(name, "an actor's name")
        self._id = self._name if id is None else check_name(id, "a child's id")
        self._stem = stem  # the base for a generated id, if no id is given
        self._restart, self._shutdown_ms = _index(restart, Restart, "restart"), timeout_ms(shutdown)
        self._is_temporary = restart == "temporary"


class Child(_Spec):
    """Specifies a child that runs on this node. Each time it starts, a new object is created as `cls(*args, **fields)`.

    `id` defaults to `name`, or to the class name if there is no name. `name`, `groups` and `mailbox` are as for spawn(). The supervisor
    waits at most `shutdown` seconds for the child's on_start() or on_stop() to return.
    """

    def __init__(
        self,
        cls: type[Actor],
        /,
        *args: Any,
        id: str | None = None,
        name: str | None = None,
        groups: Iterable[str] = (),
        mailbox: int = 0,
        restart: Restart = "permanent",
        shutdown: Seconds = 5,
        **fields: Any,
    ) -> None:
        kinds.check_class(cls, "a Child")
        hints.signature(cls.__init__).bind(None, *args, **fields)
        super().__init__(id, name, cls.__name__, restart, shutdown)
        self._cls, self._args, self._fields = cls, args, fields
        self._groups, self._mailbox = check_groups(groups), kinds.check_mailbox(mailbox)


class RemoteChild(_Spec):
    """Specifies a child that can run on any node that offers its kind. The arguments, `node` and `name` are as for spawn_on()."""

    def __init__(
        self,
        kind: type[Actor] | str,
        /,
        *args: Any,
        node: str | None = None,
        id: str | None = None,
        name: str | None = None,
        restart: Restart = "permanent",
        shutdown: Seconds = 5,
        **fields: Any,
    ) -> None:
        self._remote = kinds.remote(kind, args, fields, node, name)
        super().__init__(id, name, kind if isinstance(kind, str) else kind.__name__, restart, shutdown)


class _LocalChild(kinds.Recipe):
    def __init__(self, supervisor: Supervisor, id: str, spec: Child) -> None:
        super().__init__(supervisor._link, spec._cls, id)
        self._supervisor, self._spec, self.shutdown_ms = supervisor, spec, spec._shutdown_ms
        # During an upgrade, a carried actor starts only after the program is ready, so nothing may wait for its start.
        self.is_postponed = self.link.is_starting_subprocess and spec._cls._hardtack_carry is not None
        self.first_start: asyncio.Future[BaseException | None] = self.link.loop.create_future()
        if self.is_postponed:
            self.first_start.set_result(None)

    def construct(self, ref: Ref, arguments: bytes | None, is_vouched: bool) -> Actor:
        actor = self.cls(*self._spec._args, **self._spec._fields)
        for group in self._spec._groups:
            with translated(f"{self.label} in the group {group}"):
                _native.membership(self.link.bridge, None, group, ref.instance, ref.pid, True)
        return actor

    def turn(self) -> contextlib.AbstractAsyncContextManager[None]:
        return self._supervisor._turn(self._spec._shutdown_ms)

    def started(self, error: BaseException | None) -> bool:
        is_awaited = not self.first_start.done()
        if is_awaited:
            self.first_start.set_result(error)
        return is_awaited

    def ended(self) -> None:
        if self._spec._is_temporary:
            self._supervisor._forget(self.label, self)


class Supervisor:
    """A running supervisor, as returned by node.supervise(). `ref` is its address, for use with monitor() and link()."""

    ref: Ref

    def __init__(self, link: Link) -> None:
        self._link = link
        self._children: dict[str, _LocalChild | None] = {}  # by child id; None for a remote child
        self._stems: collections.Counter[str] = collections.Counter()
        self._lock = asyncio.Lock()
        self._owner: Runner | None = None  # the actor that started this supervisor, if any

    def __repr__(self) -> str:
        return f"<supervisor {self.ref}>"

    @contextlib.asynccontextmanager
    async def _turn(self, shutdown_ms: int) -> AsyncIterator[None]:
        """A context manager that makes the children's hooks run one at a time.

        This is needed because the library does not wait for a constructor or on_start(), and several children may fail at once. A hook that
        takes longer than `shutdown_ms` keeps running, but no longer holds up the others.
        """
        await self._lock.acquire()
        with contextlib.ExitStack() as turn:
            turn.callback(self._lock.release)
            turn.callback(self._link.loop.call_later(shutdown_ms / 1000, turn.close).cancel)
            yield

    def _enter(self, spec: Child | RemoteChild) -> tuple[_native._Child, _LocalChild | None]:
        """Assigns a child its id and registers it. Returns its description for the extension and, for a local child, its recipe."""
        if not isinstance(spec, Child | RemoteChild):
            raise TypeError(f"a supervisor needs a hardtack.Child or a hardtack.RemoteChild, not {spec!r}")
        if (id := spec._id) is None:
            self._stems[spec._stem] += 1
            id = spec._stem if self._stems[spec._stem] == 1 else f"{spec._stem}-{self._stems[spec._stem]}"
        if id in self._children:
            raise errors.Exists(f"the supervisor already has a child {id}")
        if isinstance(spec, RemoteChild):
            if not spec._is_temporary:  # A temporary remote child is not tracked, because we would not be told when it ends.
                self._children[id] = None
            return (id, spec._restart, spec._shutdown_ms, None, None, 0, spec._remote), None
        child = _LocalChild(self, id, spec)
        row = id, spec._restart, spec._shutdown_ms, child.register(), spec._name, spec._mailbox, None
        self._children[id] = child
        return row, child

    def _forget(self, id: str, child: _LocalChild | None) -> None:
        if id in self._children and self._children[id] is child:
            del self._children[id]
        if child is not None:
            child.started(errors.NoActor(f"the child {id} has ended before it had started"))
            if not (child.is_postponed and self._link.is_starting_subprocess):
                self._link.recipes.pop(child.number, None)

    async def _monitor(self, ref: Ref) -> bool:
        """Waits for an actor to end, by which time the loop has also processed all earlier events.

        Returns False if the node closes first.
        """
        with contextlib.suppress(errors.Closed):
            code, _ = await self._link.ask(_native.MONITOR, self._link.destination(ref), None)
            return not code or not ref.pid
        return False

    async def _clean_up(self, supervisor: Ref) -> None:
        """Waits for the supervisor to end, and then drops its children's recipes. They are kept if it might still be using them."""
        has_ended = await self._monitor(supervisor)
        for id, child in list(self._children.items()):
            if has_ended:
                self._forget(id, child)
            elif child is not None:
                child.started(errors.Closed("the node is closed"))

    def _in_background(self, coroutine: Any) -> asyncio.Task[Any]:
        task = self._link.start_task(coroutine, contextvars.Context())
        task.add_done_callback(self._link.tasks.discard)
        task.add_done_callback(lambda task: task.cancelled() or task.exception())
        return task

    async def _start(
        self, specs: Iterable[Child | RemoteChild], name: str | None, strategy: int, intensity: int, period_ms: int
    ) -> None:
        link, ref = self._link, Ref(b"", 0)
        running = link.running()
        parent = link.actor("supervise()").pid if running is not None and isinstance(running.served, Actor) else 0
        self._owner = running if parent else None
        try:
            entered = [self._enter(spec) for spec in specs]
            rows = tuple(row for row, _ in entered)
            with translated("starting a supervisor"):
                ref = self.ref = Ref(*_native.supervise(link.bridge, parent, name, strategy, intensity, period_ms, rows))
        finally:
            self._in_background(self._clean_up(ref))
        try:
            for _, child in entered:
                if child is not None and (error := await child.first_start):
                    raise error
        except BaseException:
            await asyncio.shield(self._in_background(self.stop()))
            raise

    def _find(self, id: str) -> Ref | None:
        with translated():
            ref = Ref(*_native.child(self._link.bridge, self.ref.pid, check_name(id, "a child's id")))
        return ref if ref.pid else None

    async def child(self, id: str, *, timeout: Seconds = CHILD_WAIT) -> Ref:
        """Returns the child's current address. Waits if the child is still starting, and raises NoActor after `timeout`."""
        end = time.monotonic() + timeout_ms(timeout) / 1000
        while (ref := self._find(id)) is None:
            if time.monotonic() > end:
                raise errors.NoActor(f"the supervisor has no running child {id}")
            await asyncio.sleep(CHILD_PAUSE)
        return ref

    async def _change(self, function: Callable[..., None], argument: Any, context: str) -> None:
        with translated(context):
            await asyncio.to_thread(function, self._link.bridge, self.ref.pid, argument)

    async def _add(self, row: _native._Child, child: _LocalChild | None) -> None:
        try:
            await self._change(_native.add_child, row, f"adding the child {row[0]}")
        except errors.Error:
            self._forget(row[0], child)
            raise
        if child is not None and (error := await child.first_start):
            with contextlib.suppress(errors.Error):
                await self._remove(row[0])
            raise error

    async def add(self, child: Child | RemoteChild) -> str:
        """Starts another child and returns its id. If the child raises an exception on its first start, this method raises it too."""
        self._link.check_loop()
        row, local = self._enter(child)
        await asyncio.shield(self._in_background(self._add(row, local)))
        return row[0]

    async def _remove(self, id: str) -> None:
        child = self._children.get(id)
        await self._change(_native.remove_child, id, f"removing the child {id}")
        await self._monitor(Ref(b"", 0))
        self._forget(id, child)

    def _calling_child(self) -> str | None:
        """Returns the id of the child whose subtree the calling code belongs to, or None.

        The caller must not wait for that child to end, because the child's end would in turn wait for the caller.
        """
        runner = self._link.running()
        while isinstance(runner, LateRunner) and isinstance(child := runner._origin, _LocalChild):
            if child._supervisor is self:
                return child.label
            runner = child._supervisor._owner
        return None

    async def remove(self, id: str) -> None:
        """Stops a child permanently. Waits for it to end, unless the caller is that child or one of its descendants."""
        self._link.check_loop()
        removal = self._in_background(self._remove(check_name(id, "a child's id")))
        if self._calling_child() != id:
            await asyncio.shield(removal)

    async def stop(self) -> None:
        """Ends the supervisor, and waits until its children have ended, which they do in reverse order.

        If the caller is one of those children or their descendants, this method does not wait.
        """
        self._link.check_loop()
        with contextlib.suppress(errors.Closed):
            with translated():
                _native.stop_actor(self._link.bridge, self._link.destination(self.ref), "", self._link.sender())
            if self._calling_child() is None:
                await self._monitor(self.ref)


async def supervise(
    link: Link,
    children: Iterable[Child | RemoteChild],
    name: str | None,
    strategy: Strategy,
    intensity: int,
    period: Seconds,
) -> Supervisor:
    link.check_loop()
    if type(intensity) is not int or not 0 <= intensity <= INTENSITY_MAX:
        raise ValueError(f"intensity must be 0 to {INTENSITY_MAX}, not {intensity!r}")
    name, supervisor = None if name is None else check_name(name, "a supervisor's name"), Supervisor(link)
    await supervisor._start(children, name, _index(strategy, Strategy, "strategy"), intensity, timeout_ms(period))
    return supervisor
