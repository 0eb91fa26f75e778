# SPDX-License-Identifier: Apache-2.0
"""The processes of bench/run-python-calls.

usage: calls.py SYSTEM async|blocking [PORT]

Without a port, this is the server, which prints its port.  The client reads orders such as `call 1000`, and prints the seconds that
each one took.  `call` calls add(a, b) that many times, `crowd` shares those calls among 64 tasks or threads, and `stream` reads that many
integers.  Every result is checked.

Each system has its default settings, and uses TCP on loopback.  Only Hardtack encrypts; its cookie is in the current folder.  Where a
system leaves the encoding to the program, we use msgspec, which is faster than the classes that protoc generates.
"""

import asyncio
import importlib
import itertools
import socket
import sys
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from multiprocessing import managers
from typing import Any

CALLERS, HOST = 64, "127.0.0.1"


def announce(port: int) -> None:
    print(f"port={port}", flush=True)


def codec() -> tuple[Callable[[Any], bytes], Callable[[bytes], Any]]:
    msgpack = importlib.import_module("msgspec.msgpack")
    return msgpack.encode, msgpack.decode


# ---- the clients' work -------------------------------------------------------


def obey(add: Callable[[float, float], float], numbers: Callable[[int], Iterable[int]] | None = None) -> None:
    def call(count: int) -> None:
        for _ in range(count):
            assert add(1.0, 2.0) == 3.0

    def crowd(count: int) -> None:
        list(threads.map(call, [count // CALLERS] * CALLERS))

    def stream(count: int) -> None:
        assert numbers and sum(numbers(count)) == count * (count - 1) // 2

    with ThreadPoolExecutor(CALLERS) as threads:
        for work, count in map(str.split, sys.stdin):
            began = time.perf_counter()
            {"call": call, "crowd": crowd, "stream": stream}[work](int(count))
            print(f"seconds={time.perf_counter() - began}", flush=True)


async def obey_async(add: Callable[[float, float], Awaitable[float]], numbers: Callable[[int], AsyncIterator[int]] | None = None) -> None:
    async def call(count: int) -> None:
        for _ in range(count):
            assert await add(1.0, 2.0) == 3.0

    async def crowd(count: int) -> None:
        await asyncio.gather(*(call(count // CALLERS) for _ in range(CALLERS)))

    async def stream(count: int) -> None:
        assert numbers and sum([number async for number in numbers(count)]) == count * (count - 1) // 2

    while line := await asyncio.to_thread(sys.stdin.readline):
        work, count = line.split()
        began = time.perf_counter()
        await {"call": call, "crowd": crowd, "stream": stream}[work](int(count))
        print(f"seconds={time.perf_counter() - began}", flush=True)


class System:
    """The four programs of one system.  Each subclass imports its own library, so that a process loads no other."""

    def serve(self) -> None:
        raise NotImplementedError

    def call(self, port: int) -> None:
        raise NotImplementedError

    async def serve_async(self) -> None:
        raise NotImplementedError

    async def call_async(self, port: int) -> None:
        raise NotImplementedError


# ---- the systems -------------------------------------------------------------


class Hardtack(System):
    def __init__(self) -> None:
        hardtack: Any = importlib.import_module("hardtack")  # It is in the build folder.

        class AsyncAdder(hardtack.Actor):  # type: ignore[misc]
            async def add(self, a: float, b: float) -> float:
                return a + b

            async def numbers(self, count: int) -> AsyncIterator[int]:
                for number in range(count):
                    yield number

        class PlainAdder(AsyncAdder):  # As a subclass, it also serves the clients of AsyncAdder.
            def add(self, a: float, b: float) -> float:  # type: ignore[override]
                return a + b

            def numbers(self, count: int) -> Iterator[int]:  # type: ignore[override]
                yield from range(count)

        self.async_adder, self.plain_adder = AsyncAdder, PlainAdder

    def node(self, module: str, port: int = 0) -> Any:
        place: dict[str, Any] = {"peers": [f"{HOST}:{port}"]} if port else {"listen": {"here": {"address": HOST, "port": "any"}}}
        return importlib.import_module(module).Node(cookie_file="cookie", log_level="error", **place)

    def serve(self) -> None:
        with self.node("hardtack.blocking") as node:
            node.spawn(self.plain_adder(), name="adder", groups=["adders"])
            announce(node.port)
            threading.Event().wait()

    def call(self, port: int) -> None:
        with self.node("hardtack.blocking", port) as node:
            next(node.follow("adders"))
            adder = node.actor("adder", self.async_adder, timeout=60)
            obey(lambda a, b: adder.add(a, b), adder.numbers.stream)

    async def serve_async(self) -> None:
        async with self.node("hardtack") as node:
            node.spawn(self.async_adder(), name="adder", groups=["adders"])
            announce(node.port)
            await asyncio.Event().wait()

    async def call_async(self, port: int) -> None:
        async with self.node("hardtack", port) as node:
            await anext(node.follow("adders"))
            adder = node.actor("adder", self.async_adder, timeout=60)
            await obey_async(lambda a, b: adder.add(a, b), adder.numbers.stream)


class Grpcio(System):
    def __init__(self) -> None:
        self.grpc: Any = importlib.import_module("grpc")
        self.encode, self.decode = codec()

    def handlers(self, add: Callable[..., Any], numbers: Callable[..., Any]) -> list[Any]:
        methods = {
            "Add": self.grpc.unary_unary_rpc_method_handler(add, self.decode, self.encode),
            "Numbers": self.grpc.unary_stream_rpc_method_handler(numbers, self.decode, self.encode),
        }
        return [self.grpc.method_handlers_generic_handler("calc", methods)]

    def stubs(self, module: Any, port: int) -> tuple[Any, Any]:
        self.channel = module.insecure_channel(f"{HOST}:{port}", [("grpc.enable_http_proxy", 0)])
        add = self.channel.unary_unary("/calc/Add", self.encode, self.decode)
        return lambda a, b: add((a, b)), self.channel.unary_stream("/calc/Numbers", self.encode, self.decode)

    def serve(self) -> None:
        handlers = self.handlers(lambda request, _: request[0] + request[1], lambda count, _: iter(range(count)))
        server = self.grpc.server(ThreadPoolExecutor(8), handlers)
        port = server.add_insecure_port(f"{HOST}:0")
        server.start()
        announce(port)
        server.wait_for_termination()

    def call(self, port: int) -> None:
        obey(*self.stubs(self.grpc, port))

    async def serve_async(self) -> None:
        async def add(request: list[float], _: object) -> float:
            return request[0] + request[1]

        async def numbers(count: int, _: object) -> AsyncIterator[int]:
            for number in range(count):
                yield number

        server = self.grpc.aio.server(handlers=self.handlers(add, numbers))
        port = server.add_insecure_port(f"{HOST}:0")
        await server.start()
        announce(port)
        await server.wait_for_termination()

    async def call_async(self, port: int) -> None:
        await obey_async(*self.stubs(self.grpc.aio, port))


class Pyzmq(System):
    """The least that turns messages into calls: an id and a method.  There are no timeouts or errors, and a stream has no flow control."""

    def __init__(self) -> None:
        self.zmq: Any = importlib.import_module("zmq")
        importlib.import_module("zmq.asyncio")
        self.encode, self.decode = codec()

    def open(self, context: Any, port: int = 0) -> Any:
        sock = context.socket(self.zmq.DEALER if port else self.zmq.ROUTER)
        sock.sndhwm = sock.rcvhwm = 0  # With a limit, the server would drop items.
        if port:
            sock.connect(f"tcp://{HOST}:{port}")
        else:
            announce(sock.bind_to_random_port(f"tcp://{HOST}"))
        return sock

    def replies(self, request: bytes) -> Iterable[bytes]:
        id, method, arguments = self.decode(request)
        if method == "add":
            return [self.encode((id, arguments[0] + arguments[1]))]
        return (self.encode((id, item)) for item in itertools.chain(range(arguments), [None]))

    def serve(self) -> None:
        sock = self.open(self.zmq.Context())
        while True:
            client, request = sock.recv(), sock.recv()
            for reply in self.replies(request):
                sock.send(client, self.zmq.SNDMORE)
                sock.send(reply)

    def call(self, port: int) -> None:
        context, own = self.zmq.Context(), threading.local()

        def send(method: str, arguments: object) -> Any:
            if not hasattr(own, "sock"):  # Threads must not share a socket.
                own.sock = self.open(context, port)
            own.sock.send(self.encode((0, method, arguments)))
            return own.sock

        def numbers(count: int) -> Iterator[int]:
            sock = send("numbers", count)
            while (item := self.decode(sock.recv())[1]) is not None:
                yield item

        obey(lambda a, b: self.decode(send("add", (a, b)).recv())[1], numbers)

    async def serve_async(self) -> None:
        sock = self.open(self.zmq.asyncio.Context())
        while True:
            client, request = await sock.recv_multipart()
            for reply in self.replies(request):
                await sock.send_multipart((client, reply))

    async def call_async(self, port: int) -> None:
        context, ids = self.zmq.asyncio.Context(), itertools.count()
        calls, streams = self.open(context, port), self.open(context, port)
        waiting: dict[int, asyncio.Future[float]] = {}

        async def read_replies() -> None:
            while True:
                id, value = self.decode(await calls.recv())
                waiting.pop(id).set_result(value)

        async def add(a: float, b: float) -> float:
            reply: asyncio.Future[float] = asyncio.get_running_loop().create_future()
            waiting[id := next(ids)] = reply
            await calls.send(self.encode((id, "add", (a, b))))
            return await reply

        async def numbers(count: int) -> AsyncIterator[int]:
            await streams.send(self.encode((0, "numbers", count)))
            while (item := self.decode(await streams.recv())[1]) is not None:
                yield item

        reader = asyncio.create_task(read_replies())
        await obey_async(add, numbers)
        reader.cancel()


class Managers(System):
    """Each calling thread has its own connection and its own thread in the server.  A stream makes one call for each item."""

    def manager(self, port: int) -> Any:
        class Adder:
            def add(self, a: float, b: float) -> float:
                return a + b

        class Manager(managers.BaseManager):
            pass

        Manager.register("adder", Adder)
        Manager.register("numbers", lambda count: iter(range(count)), vars(managers)["IteratorProxy"])
        return Manager((HOST, port), b"benchmark")

    def serve(self) -> None:
        server = self.manager(0).get_server()
        server.listener._listener._socket.listen(2 * CALLERS)  # All callers connect at once, and there is no option for the backlog.
        announce(server.address[1])
        server.serve_forever()

    def call(self, port: int) -> None:
        manager = self.manager(port)
        manager.connect()
        obey(manager.adder().add, manager.numbers)


class Socket(System, asyncio.Protocol):
    """The lower bound: a bare socket with one call at a time, no framing, and no other thread."""

    def __init__(self) -> None:
        self.encode, self.decode = codec()
        self.reply: asyncio.Future[float] | None = None  # only in the asynchronous client

    def serve(self) -> None:
        listener = socket.create_server((HOST, 0))
        announce(listener.getsockname()[1])
        sock = listener.accept()[0]
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while request := sock.recv(100):
            sock.send(self.encode(sum(self.decode(request))))

    def call(self, port: int) -> None:
        sock = socket.create_connection((HOST, port))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        obey(lambda a, b: sock.send(self.encode((a, b))) and self.decode(sock.recv(100)))

    def connection_made(self, transport: Any) -> None:
        self.write = transport.write

    def data_received(self, data: bytes) -> None:
        if self.reply is None:
            self.write(self.encode(sum(self.decode(data))))
        else:
            self.reply.set_result(self.decode(data))

    async def serve_async(self) -> None:
        server = await asyncio.get_running_loop().create_server(lambda: self, HOST, 0)
        announce(server.sockets[0].getsockname()[1])
        await server.serve_forever()

    async def call_async(self, port: int) -> None:
        def add(a: float, b: float) -> asyncio.Future[float]:
            self.write(self.encode((a, b)))
            self.reply = loop.create_future()
            return self.reply

        loop = asyncio.get_running_loop()
        await loop.create_connection(lambda: self, HOST, port)
        await obey_async(add)


def main(name: str, mode: str, port: str = "") -> None:
    system = {cls.__name__.lower(): cls for cls in System.__subclasses__()}[name]()
    if mode == "async":
        asyncio.run(system.call_async(int(port)) if port else system.serve_async())
    elif port:
        system.call(int(port))
    else:
        system.serve()


if __name__ == "__main__":
    main(*sys.argv[1:])
