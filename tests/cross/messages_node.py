# SPDX-License-Identifier: Apache-2.0
"""The two ends of the trials of messages.proto in Python.  It takes the options that harness.Node gives a node."""
import argparse
import asyncio
import contextlib
import contextvars
import functools
import math
import os
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Annotated

import hardtack
from hardtack import Field, uint32

PATIENCE_S = 30  # only a failure takes so long
SLOW_S = 0.005
ROOMY = 1 << 16
Number, Filling, Quit = Annotated[uint32, Field(1)], Annotated[bytes, Field(2)], Annotated[bool, Field(3)]


@dataclass
class Step:
    kind: Annotated[str, Field(1)] = ""
    address: Annotated[str, Field(2)] = ""
    count: Annotated[uint32, Field(3)] = 0
    size: Annotated[uint32, Field(4)] = 0
    answered: Annotated[bool, Field(5)] = False
    due: Annotated[bool, Field(6)] = False
    last: Annotated[bool, Field(7)] = False
    watches: Annotated[bool, Field(8)] = False


@dataclass
class Trial:
    id: Annotated[uint32, Field(1)] = 0
    steps: Annotated[list[Step], Field(2)] = field(default_factory=list)
    by_thread: Annotated[bool, Field(3)] = False
    unlisted: Annotated[bool, Field(4)] = False
    slow: Annotated[bool, Field(5)] = False
    flood: Annotated[uint32, Field(6)] = 0
    holds: Annotated[uint32, Field(7)] = 0


@dataclass
class Opened:
    receiver: Annotated[bytes, Field(1)] = b""
    bystander: Annotated[bytes, Field(2)] = b""


@dataclass
class Note:
    number: Number = 0
    filling: Filling = b""


@dataclass
class Record:
    handled: Annotated[list[uint32], Field(1)] = field(default_factory=list)
    incomplete: Annotated[bool, Field(2)] = False


@dataclass
class Outcome:
    accepted: list[uint32] = field(default_factory=list)
    succeeded: list[uint32] = field(default_factory=list)
    failed: list[uint32] = field(default_factory=list)
    handled: list[uint32] = field(default_factory=list)
    news: list[str] = field(default_factory=list)
    fault: str = ""


@dataclass
class Outcomes:
    outcomes: list[Outcome]


async def until(holds):
    """Returns False if it takes too long."""
    end = time.monotonic() + PATIENCE_S
    while not holds() and time.monotonic() < end:
        await asyncio.sleep(0.001)
    return bool(holds())


# ---- the receiving end ---------------------------------------------------------


class Receiver(hardtack.Actor):
    is_linked = False

    def __init__(self, pauses=False, sender=None, farewell=0):
        """If `farewell` is not 0, it is the number of the sender's exit."""
        self.pauses, self.sender, self.farewell, self.handled, self.ended = pauses, sender, farewell, [], False

    async def on_start(self):
        if self.farewell:
            await until(self._try_to_link)
            await self.node.actor(self.sender, Sender).watching.cast(self.farewell)

    def _try_to_link(self):
        with contextlib.suppress(hardtack.NoActor):
            self.node.link(self.sender)
            self.is_linked = True
        return self.is_linked

    @hardtack.on_exit
    def _exited(self, ref, why):
        if self.farewell:
            self.handled.append(self.farewell)

    async def _write_down(self, number):
        self.handled.append(number)
        if self.pauses:
            self.pauses = False
            await asyncio.sleep(SLOW_S)

    @hardtack.cast
    async def tell(self, number: Number = 0, filling: Filling = b"", quit: Quit = False) -> None:
        await self._write_down(number)
        if quit:
            self.stop()

    async def ask(self, number: Number = 0, filling: Filling = b"") -> None:
        await self._write_down(number)

    async def read(self, number: Number = 0, filling: Filling = b"") -> AsyncIterator[Note]:
        self.handled.append(number)
        yield Note(number)

    def on_stop(self):
        self.ended = True


class Brief(hardtack.Actor):
    def on_start(self):
        self.stop()


class Receivers(hardtack.Actor):
    def on_start(self):
        self.node.offer(Brief, name="Brief")

    def open(self, id: Annotated[uint32, Field(1)] = 0, steps: Annotated[list[Step], Field(2)] = [],  # noqa: B006
             unlisted: Annotated[bool, Field(4)] = False, slow: Annotated[bool, Field(5)] = False) -> Opened:
        farewell = sum(step.count for step in steps) if steps[-1].kind == "exit" else 0
        self.receiver = Receiver(slow, f"s{id}", farewell)
        self.node.spawn(self.receiver, name=f"r{id}", groups=[f"one{id}", f"all{id}"], mailbox=2 if slow else ROOMY)
        self.bystander = self.node.spawn(Receiver(), groups=[f"all{id}"], mailbox=ROOMY)
        return Opened(*(ref.instance + ref.pid.to_bytes(8) for ref in (self.receiver.ref, self.bystander)))

    async def close(self, numbers: Annotated[list[uint32], Field(1)] = [],  # noqa: B006
                    end: Annotated[bool, Field(2)] = False) -> Record:
        receiver = self.receiver
        complete = await until(lambda: receiver.ended or (not end and set(numbers) <= set(receiver.handled)))
        self.node.stop(receiver.ref)
        self.node.stop(self.bystander)
        return Record(receiver.handled, not complete)


# ---- the sending end -----------------------------------------------------------


class Sender(hardtack.Actor):
    """It holds the receiver's requests until their signals are sent."""

    concurrency = 4096

    def __init__(self, run):
        self.run = run

    async def hold(self, number: Number = 0) -> Note:
        answer = self.run.held[number] = asyncio.get_running_loop().create_future()
        return await answer

    async def flow(self, number: Number = 0) -> AsyncIterator[Note]:
        items = self.run.held["flow"] = asyncio.Queue()
        while True:
            yield await items.get()
            items.task_done()

    @hardtack.cast
    def watching(self, number: Number = 0) -> None:
        self.run.held[number] = None

    @hardtack.cast
    async def go(self) -> None:
        await self.run.send_all()

    @hardtack.on_exit
    def _exited(self, ref, why):
        if ref == self.run.receiver:
            self.run.outcome.news.append(why.kind)
        else:
            self.run.child_ended(ref, why)


class Run:
    """One trial.  Each method `send_KIND` returns when its signal is on its way."""

    def __init__(self, node, trial, receivers_node):
        self.node, self.trial, self.receivers_node = node, trial, receivers_node
        self.steps = dict(enumerate((step for step in trial.steps for _ in range(step.count)), 1))
        self.outcome, self.held, self.tasks, self.is_sent = Outcome(), {}, [], False
        self.children = {}
        self.proxy = functools.cache(self.new_proxy)
        self.sender = node.spawn(Sender(self), name=f"s{trial.id}", mailbox=ROOMY)

    def new_proxy(self, address, **options):
        id, options = self.trial.id, {"timeout": PATIENCE_S, **options}
        if address in ("member", "group"):
            return self.node.group(f"{'all' if address == 'group' else 'one'}{id}", Receiver, all=address == "group", **options)
        return self.node.actor(self.receiver if address == "ref" else f"{self.receivers_node}:r{id}", Receiver, **options)

    async def begin(self, coroutine):
        """Lets a task run until it waits.  A call to a group needs a further round of the loop for each member."""
        self.tasks.append(asyncio.create_task(coroutine))
        for _ in range(2):
            await asyncio.sleep(0)

    async def note_end(self, number, answer):
        try:
            result = await answer
        except hardtack.Error as error:
            result = error
        failed = any(isinstance(one, Exception) for one in (result if isinstance(result, list) else [result]))
        (self.outcome.failed if failed else self.outcome.succeeded).append(number)

    async def send_cast(self, number, step):
        await self.proxy(step.address).tell.cast(number, bytes(step.size), step.kind == "quit")

    send_quit = send_waiting_cast = send_cast

    async def send_call(self, number, step, **options):
        await self.begin(self.note_end(number, self.proxy(step.address, **options).ask(number, bytes(step.size))))

    async def send_retried_call(self, number, step):
        await self.send_call(number, step, tries=3)

    async def send_stream(self, number, step):
        async def read():
            return [note async for note in self.proxy(step.address).read.stream(number, bytes(step.size))]

        await self.begin(self.note_end(number, read()))

    async def send_inspect(self, number, step):
        target = self.receiver if step.address == "ref" else f"{self.receivers_node}:r{self.trial.id}"
        text = await self.node.inspect(target, timeout=PATIENCE_S)
        (self.outcome.succeeded if f" one{self.trial.id}" in text else self.outcome.failed).append(number)

    async def send_reply(self, number, step):
        self.held[number].set_result(Note(number, bytes(step.size)))
        await asyncio.sleep(0)

    send_retried_reply = send_reply

    async def send_error_reply(self, number, step):
        self.held[number].set_exception(hardtack.Denied("as planned"))
        await asyncio.sleep(0)

    async def send_item(self, number, step):
        self.held["flow"].put_nowait(Note(number, bytes(step.size)))
        await self.held["flow"].join()

    def child_ended(self, ref, why):
        if ref not in self.children:
            self.outcome.fault = "a child's exit: it came before the answer to its spawn"
        else:
            (self.outcome.succeeded if why.kind == "normal" else self.outcome.failed).append(self.children[ref])

    async def send_linked_spawn(self, number, step, link=True):
        child = await self.node.spawn_on("Brief", node=self.receivers_node, link=link, timeout=PATIENCE_S)
        self.children[child] = number
        return child

    async def send_monitored_spawn(self, number, step):
        child = await self.send_linked_spawn(number, step, link=False)
        self.child_ended(child, await self.node.monitor(child))

    async def send_link(self, number, step):
        self.node.link(self.receiver)

    async def send_monitor(self, number, step):
        async def monitor():
            self.outcome.news.append((await self.node.monitor(self.receiver)).kind)

        await self.begin(monitor())

    async def send_stop(self, number, step):
        self.node.stop(self.receiver)

    async def send_kill(self, number, step):
        self.node.kill(self.receiver)

    async def send_down(self, number, step):
        self.node.stop(self.sender)

    send_last_reply = send_exit = send_down

    async def send_all(self):
        try:
            for number, step in self.steps.items():
                await getattr(self, "send_" + step.kind.replace("-", "_"))(number, step)
                self.outcome.accepted.append(number)
        except hardtack.Error as error:
            self.outcome.fault = f"{step.kind}: {error!r}"
        self.is_sent = True

    def is_prepared(self):
        sizes = [len(self.node.members(f"{group}{self.trial.id}")) for group in ("one", "all")]
        return len(self.held) >= self.trial.holds and (self.trial.unlisted or sizes == [1, 2])

    def have_calls_ended(self):
        if not self.is_sent:
            return False
        answered = {number for number in self.outcome.accepted if self.steps[number].answered}
        return answered <= {*self.outcome.succeeded, *self.outcome.failed}

    async def await_that(self, what, holds):
        if not await until(holds):
            raise TimeoutError(f"this has not happened: {what}")

    async def conduct(self):
        trial, outcome = self.trial, self.outcome
        receivers = self.node.actor(f"{self.receivers_node}:receivers", Receivers, timeout=math.inf)
        opened = await receivers.open(trial.id, trial.steps, trial.unlisted, trial.slow)
        self.receiver, self.bystander = (hardtack.Ref(ref[:16], int.from_bytes(ref[16:])) for ref in vars(opened).values())
        await self.await_that("the receiver is ready", self.is_prepared)
        if trial.flood:
            await self.node.actor(self.bystander, Receiver).tell.cast(0, bytes(trial.flood))
        if trial.by_thread:  # A task without the context of a handler is no actor's.
            self.tasks.append(asyncio.create_task(self.send_all(), context=contextvars.Context()))
        else:
            await self.node.actor(self.sender, Sender).go.cast()
        await self.await_that("each call ends", self.have_calls_ended)
        accepted = [(number, self.steps[number]) for number in outcome.accepted]
        end, failed = any(step.last for _, step in accepted), set(outcome.failed)
        record = await receivers.close([number for number, step in accepted if step.due and number not in failed], end)
        outcome.handled = record.handled
        if record.incomplete:
            raise TimeoutError("this has not happened: all that is due arrives")
        if end:
            watchers = sum(step.watches for _, step in accepted)
            await self.await_that("each link and monitor fires", lambda: len(outcome.news) >= watchers)

    async def finish(self):
        try:
            await self.conduct()
        except TimeoutError as error:
            self.outcome.fault = self.outcome.fault or str(error)
        for task in self.tasks:
            task.cancel()
        self.node.stop(self.sender)
        return self.outcome


class Senders(hardtack.Actor):
    async def run(self, node: str, trials: list[Trial]) -> Outcomes:
        outcomes = []
        for trial in trials:
            outcomes.append(await Run(self.node, trial, node).finish())
            if outcomes[-1].fault:
                break
        return Outcomes(outcomes)


async def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("command", nargs="?")
    for option in ("name", "hostname", "socket", "config", "ready-fd", "load"):
        parser.add_argument("--" + option)
    options = parser.parse_args()
    settings = {"name": options.name, "hostname": options.hostname, "admin_socket": options.socket}
    async with hardtack.Node(options.config, **{key: value for key, value in settings.items() if value},
                             mailbox_bytes=1 << 26) as node:
        for role in options.load.split():
            node.spawn({"senders": Senders, "receivers": Receivers}[role](), name=role)
        if options.ready_fd:
            os.write(int(options.ready_fd), f"ready name={node.name} port={node.port}\n".encode())
        await node.serve()


if __name__ == "__main__":
    asyncio.run(main())
