# SPDX-License-Identifier: Apache-2.0
"""The Python processes of bench/run-python.

usage: roles.py ROLE [ADDRESS]

A server prints its port.  A caller of Add(a, b) prints the median time of a call in microseconds, and the calls
a second with 64 in flight.  The cookie is in the current folder.
"""

import asyncio
import importlib
import os
import socket
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Annotated, Any

SECONDS = float(os.environ.get("BENCH_SECONDS", "0.5"))
IN_FLIGHT = 64
NODE = {"cookie_file": "cookie", "threads": 1, "spin": 0, "log_level": "error"}
hardtack: Any = importlib.import_module("hardtack")  # It is in the build folder.


class Adder(hardtack.Actor):  # type: ignore[misc]
    casts = 0

    async def add(self, a: float, b: float) -> float:
        return a + b

    async def slow(self, data: Annotated[bytes, hardtack.Field(1)]) -> None:
        self.casts += 1
        await asyncio.sleep(0)

    slow = hardtack.cast(slow)

    def count(self) -> int:
        return self.casts


async def measure(call: Callable[[], Awaitable[Any]]) -> None:
    for _ in range(200):
        await call()
    times, done, end = [], 0, time.perf_counter() + SECONDS
    while (began := time.perf_counter()) < end:
        await call()
        times.append(time.perf_counter() - began)

    async def repeat() -> None:
        nonlocal done
        while time.perf_counter() < began + SECONDS:
            await call()
            done += 1

    await asyncio.gather(*(repeat() for _ in range(IN_FLIGHT)))
    print(statistics.median(times) * 1e6, done / (time.perf_counter() - began), flush=True)


async def server() -> None:
    async with hardtack.Node(**NODE, listen={"here": {"address": "127.0.0.1", "port": "any"}}) as node:
        node.spawn(Adder(), name="adder")
        print(node.port, flush=True)
        await node.serve()


async def caller(address: str, actor: str) -> None:
    async with hardtack.Node(**NODE, peers=[address]) as node:
        proxy = node.actor(actor)
        await measure(lambda: proxy.Add(a=1.0, b=2.0))


async def await_casts(address: str, count: str) -> None:
    async with hardtack.Node(**NODE, peers=[address]) as node:
        async with asyncio.timeout(30):
            while await node.actor("adder", Adder, timeout=30, tries=100).count() < int(count):
                await asyncio.sleep(0.05)


async def grpc_server() -> None:
    """It has no TLS and encodes nothing, which favours it."""
    grpc: Any = importlib.import_module("grpc")

    async def add(request: bytes, context: object) -> bytes:
        return request[:9]

    methods = {"Add": grpc.unary_unary_rpc_method_handler(add)}
    service = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("calc", methods)])
    port = service.add_insecure_port("127.0.0.1:0")
    await service.start()
    print(port, flush=True)
    await service.wait_for_termination()


async def grpc_caller(address: str) -> None:
    grpc: Any = importlib.import_module("grpc")
    async with grpc.aio.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
        add = channel.unary_unary("/calc/Add")
        await measure(lambda: add(bytes(18)))


class RayAdder:
    def add(self, a: float, b: float) -> float:
        return a + b


async def ray_caller(rounds: str) -> None:
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        sys.exit("Ray runs only in a network namespace that has nothing but loopback")
    os.environ.update(RAY_USAGE_STATS_ENABLED="0", HOME=os.getcwd())  # Ray writes a file into HOME.
    ray: Any = importlib.import_module("ray")
    ray.init(
        address="local",
        include_dashboard=False,
        logging_level="error",
        object_store_memory=100 << 20,
        _node_ip_address="127.0.0.1",
        _temp_dir=os.getcwd(),
    )
    try:
        adder = ray.remote(RayAdder).remote()
        for _ in range(int(rounds)):
            await measure(lambda: adder.add.remote(1.0, 2.0))
    finally:
        ray.shutdown()


if __name__ == "__main__":
    asyncio.run(globals()[sys.argv[1]](*sys.argv[2:]))
