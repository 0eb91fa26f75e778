# SPDX-License-Identifier: Apache-2.0
"""Does in Python what shop_plugin.c, clerk.c and client.c do in C."""
import argparse
import asyncio
import dataclasses
import enum
import logging
import signal
import socket
from typing import Annotated

import hardtack
from hardtack import Field, uint32
from hardtack.actors import shape_of

RELEASE = "shop-release:works"
TIMEOUT_S = 60
IS_MOVED = RELEASE.endswith("moved")
Status = enum.Enum("Status", ["HELD", "OPEN"] if IS_MOVED else ["OPEN"], start=0)  # type: ignore[misc]


class Ledger(hardtack.Entity, name="store", shards=16):
    value: list[uint32]
    status: Annotated[Status, Field(2**28)]  # An export shows it after `value`.

    async def write(self, number: uint32 = 0, to: str = "", after_ms: uint32 = 0) -> list[uint32]:
        if RELEASE.endswith("kills"):
            signal.raise_signal(signal.SIGSEGV)
        if RELEASE.endswith("fails"):
            raise hardtack.Error("this release is bad")
        self.value.append(number)
        if to:
            self.post(ledger_named(self.node, to).write, number, after=after_ms / 1000)
        return [len(self.value)]

    async def bet(self, number: uint32 = 0, to: str = "", after_ms: uint32 = 0) -> list[uint32]:
        risk = hardtack.limited(ledger_named(self.node, to).risk, tries=2, otherwise=self.write)
        self.post(risk, number, after=after_ms / 1000)
        return self.value

    async def risk(self, number: uint32 = 0, to: str = "", after_ms: uint32 = 0) -> list[uint32]:
        if number % 2 == 1:
            raise hardtack.Refused("the number is odd")
        return await self.write(number)

    async def read(self, number: uint32 = 0, to: str = "", after_ms: uint32 = 0) -> list[uint32]:
        return self.value


class LedgerInPostgres(Ledger, name="postgres", shards=16):
    pass


class Unhosted(Ledger, name="nobody", shards=16):
    pass


def ledger_named(node, name, **options):
    kind, _, key = name.partition("/")
    return node.entity({"store": Ledger, "postgres": LedgerInPostgres}.get(kind, Unhosted), key, **options)


@dataclasses.dataclass
class CallRequest:
    name: Annotated[str, Field(1)]
    method: Annotated[str, Field(2)]
    args: Annotated[bytes, Field(3)]
    key: Annotated[str, Field(4)]


@dataclasses.dataclass
class CallReply:
    data: Annotated[bytes, Field(1)] = b""


class Entities(hardtack.Actor):
    """The methods of hardtack/entity.proto that take an idempotency key."""

    def call(self, name: Annotated[str, Field(1)], method: Annotated[str, Field(2)], args: Annotated[bytes, Field(3)],
             key: Annotated[str, Field(4)]) -> CallReply: ...

    def repeat(self, call: Annotated[CallRequest, Field(1)], age_ms: Annotated[uint32, Field(2)]) -> CallReply: ...


async def call_with_key(node, name, method, key, age_ms, *args):
    """proto/protocol.md describes the framing.  Both messages are so short that their length is a varint of one byte."""
    codec = shape_of(Ledger).service.method(method.lower())
    data = codec.encode_request((key, *args), {})
    request = CallRequest(name, method, (1 + len(data)).to_bytes(8, "big") + bytes([len(data)]) + data, str(key))
    entities = node.actor("hardtack.entities", Entities, timeout=TIMEOUT_S)
    reply = await (entities.repeat(request, age_ms) if age_ms else entities.call(**vars(request)))
    return codec.decode_reply(reply.data[1:])


async def call(node, test, number, name, method, key, age_ms, after_ms, to=""):
    ledger = ledger_named(node, name, timeout=TIMEOUT_S)
    try:
        if int(key):
            answer = ["ok", *await call_with_key(node, name, method, int(key), int(age_ms), to, int(after_ms))]
        else:
            answer = ["ok", *await getattr(ledger, method.lower())(int(number), to, int(after_ms))]
    except hardtack.Error as error:
        answer = [error.code, error]
    await asyncio.get_running_loop().sock_sendall(test, " ".join(map(str, [number, *answer])).encode())


async def clerk(node, test):
    async with asyncio.TaskGroup() as calls:
        while packet := await asyncio.get_running_loop().sock_recv(test, 256):
            calls.create_task(call(node, test, *packet.decode().split()))


async def main(options):
    settings = {"ready_fd": options.ready_fd} if options.ready_fd else {}
    async with hardtack.Node(options.config, **settings) as node:
        if not options.client:
            node.host(Ledger)
        if options.postgres:
            node.host(LedgerInPostgres)
        if IS_MOVED:
            await node.serve()
            return
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as test:
            test.connect(options.clerk_socket)
            test.setblocking(False)
            task = asyncio.create_task(clerk(node, test))
            await node.serve()
            task.cancel()


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("clerk_socket")
    parser.add_argument("postgres", nargs="?", help="also host the type postgres")
    parser.add_argument("--client", action="store_true", help="host no entities")
    parser.add_argument("--config")
    parser.add_argument("--ready-fd", type=int)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    asyncio.run(main(parser.parse_args()))
