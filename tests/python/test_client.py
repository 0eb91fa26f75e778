# SPDX-License-Identifier: Apache-2.0
"""What a program that calls a cluster meets: hardtack.Client, refusals, and mypy's checks of proxies."""

import asyncio
import os
import socket
from unittest import mock

import hardtack
from support import BUILD, CLI, COOKIE, PATIENCE, ROOT, Case, _drive, address, folder, run, until

OWN = {"cookie_file": COOKIE, "threads": 1, "spin": 0}


class OutOfRum(hardtack.Refused):
    pass


class Plain(hardtack.Error):
    pass


class Stock(hardtack.Entity, shards=4):
    taken: int = 0

    def take(self) -> int:
        self.taken += 1
        return self.taken

    def where(self) -> str:
        return self.node.name

    async def fail(self, how: str) -> None:
        if how == "through":
            await self.node.entity(Stock, "other").fail("own")
        if how == "slow":
            await asyncio.Event().wait()
        kinds = {"own": OutOfRum, "bare": hardtack.Refused, "plain": Plain, "bug": KeyError}
        raise kinds[how]("no rum")


LEADER = """
from test_client import Stock

with hardtack.blocking.Node(**SETTINGS) as node:
    node.host(Stock)
    node.ready()
    print(node.name, node.port)
    node.serve()
"""


class Clients(Case):
    async def client(self, *addresses):
        client = hardtack.Client(*addresses, **OWN)
        self.addCleanup(_drive(client.close))
        return await client.start()

    def dead_address(self):
        sock = self.enterContext(socket.socket())
        sock.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{sock.getsockname()[1]}"

    async def test_the_store_and_entities_through_one_peer_and_across_an_election(self):
        leader = await self.script(LEADER, settings={"kv": {"directory": str(folder()), "bootstrap": True}})
        name, port = (await self.line(leader)).split()
        addresses, members = [f"127.0.0.1:{port}"], []
        environment = {**os.environ, "HARDTACK_NODE": addresses[0], "HARDTACK_COOKIE_FILE": COOKIE}

        async def is_added():
            return (await run(CLI, "raft", "add", members[-1].name, env=environment))[0] == 0

        for _ in range(2):
            members.append(await self.node(kv={"directory": folder()}, peers=addresses))
            addresses = [*addresses, address(members[-1])]
            await until(is_added)
        door = await self.node(peers=addresses)
        client = await self.client(self.dead_address(), address(door))
        stock = client.entity(Stock, "rum", timeout=PATIENCE)
        self.assertEqual((await stock.take(), await stock.where()), (1, name))
        await client.store.put("k", "before")
        members[0].host(Stock)
        leader.kill()
        taken = await asyncio.gather(*(stock.take() for _ in range(5)))
        self.assertEqual((taken, await stock.where()), ([2, 3, 4, 5, 6], members[0].name))
        self.assertTrue(await client.store.swap("k", "before", "after"))

    async def test_what_a_client_cannot_do(self):
        client = await self.client(address(await self.node()))
        for attempt in lambda: client.host(Stock), lambda: client.offer(hardtack.Actor), lambda: client.subscribe("g"):
            self.assertRaisesRegex(hardtack.Unsupported, "a Client cannot .* use a Node", attempt)
        with self.assertRaisesRegex(hardtack.Unsupported, "cannot advance"):
            await client.advance(1)
        self.assertRaisesRegex(TypeError, "takes no peers", hardtack.Client, "a:1", peers=[])
        self.assertRaisesRegex(TypeError, "not list", hardtack.Client, ["a:1"])

    async def test_a_wrong_cookie_and_a_dead_address(self):
        node, dead, other = await self.node(), self.dead_address(), folder() / "cookie"
        await run(CLI, "cookie", "-o", other)
        with self.assertRaisesRegex(hardtack.AuthenticationFailed, f"{address(node)}.*cookie"):
            await hardtack.Client(dead, address(node), **{**OWN, "cookie_file": other}).start()
        with self.assertRaisesRegex(hardtack.Error, f"{dead}.*refused"):
            await hardtack.Client(dead, **OWN).start()

    async def test_the_blocking_client(self):
        node = await self.node(kv={"directory": folder(), "bootstrap": True})
        node.host(Stock)
        await node.entity(Stock, "tea", timeout=PATIENCE).take()

        def use():
            with hardtack.blocking.Client(address(node), **OWN) as client:
                self.assertRaises(hardtack.Unsupported, client.host, Stock)
                self.assertRaises(hardtack.Unsupported, client.subscribe, "g")
                return client.entity(Stock, "tea", timeout=PATIENCE).take(), client.store.get("none")

        self.assertEqual(await asyncio.to_thread(use), (2, None))


class Refusals(Case):
    async def test_a_refusal_differs_from_a_failure(self):
        node = await self.node(entities_alone=True)
        node.host(Stock)

        async def error_of(how, timeout=PATIENCE):
            with self.assertRaises(hardtack.Error) as caught:
                await node.entity(Stock, how, timeout=timeout).fail(how)
            return caught.exception

        for how, cls in ("own", OutOfRum), ("through", OutOfRum), ("bare", hardtack.Refused), ("plain", Plain):
            error = await error_of(how)
            self.assertEqual((type(error), str(error)), (cls, "no rum"))
        self.assertIs(type(await error_of("bug")), hardtack.Failed)
        self.assertNotIsInstance(await error_of("slow", 0.05), hardtack.Refused)
        with mock.patch.dict(hardtack.errors._by_name, clear=True):  # This is a caller that lacks the classes.
            error = await error_of("own")
            self.assertEqual((type(error), str(error)), (hardtack.Refused, "OutOfRum: no rum"))
            self.assertIs(type(await error_of("plain")), hardtack.Failed)


SHOP = """
from collections.abc import AsyncIterator
from typing import Any
import hardtack

DESCRIPTOR: Any = None

class Cart(hardtack.Entity):
    def add_item(self, name: str, count: int = 1) -> int:
        self.post(self.node.entity(Cart, "other").add_item, name)
        return count

    async def names(self) -> list[str]:
        return []

class Stock(hardtack.Actor):
    def add_item(self, name: str, count: int = 1) -> int:
        return count

class Log(hardtack.Actor):
    @hardtack.cast
    def note(self, text: str) -> None:
        pass

    async def lines(self, skip: int) -> AsyncIterator[str]:
        yield ""

class Adder(hardtack.Actor, service=DESCRIPTOR):
    def add(self, request: int) -> int:
        return 0
"""
# A line with a comment must get the error that it names, and the other lines none.
CALLER = """
import hardtack
from shop import Adder, Cart, Log, Stock

async def right(node: hardtack.Node, ref: hardtack.Ref) -> list[hardtack.Proxy]:
    cart, log = node.entity(Cart, "a", timeout=1), node.actor(ref, Log)
    count: int = await cart.add_item("rum", count=2) + await cart.AddItem("tea")
    await cart.add_item.cast("rum")
    await log.note.cast(text=(await cart.names())[count])
    print([line.upper() async for line in log.lines.stream(1)])
    await node.actor("calculator").Div(a=1, b=2)
    await node.actor(ref, Adder).Add(a=1)
    for result in await node.group("logs", Log, all=True).note("all"):
        print(result)
    loose: hardtack.Proxy = cart
    method: hardtack.proxy.Method = cart.names
    await loose.anything(method)
    return [cart, log]

class Order(hardtack.Entity):
    def place(self) -> None:
        job = self.node.queue("stock", Stock, key=self.id, then=self.place).add_item
        self.post(job, "rum")
        self.post(job.cancel)

async def jobs(node: hardtack.Node, other: hardtack.blocking.Node) -> int:
    queue, blocking = node.queue("stock", Stock, key="a"), other.queue("stock", Stock, key="a")
    await queue.add_item.enqueue("rum", count=2)
    blocking.add_item.enqueue("rum")
    await queue.add_itme.enqueue("rum")  # attr-defined
    await queue.add_item.enqueue(1)  # arg-type
    await queue.add_item("rum")  # operator
    text: str = await queue.add_item.result()  # assignment
    blocking.add_item.enqueue()  # call-arg
    text = blocking.add_item.result(timeout=1)  # assignment
    return await queue.add_item.result() + await queue.add_item.cancel() + blocking.add_item.cancel() + len(text)

async def wrong(node: hardtack.Client, other: hardtack.blocking.Client, kept: hardtack.Proxy[Cart]) -> None:
    cart = node.entity(Cart, "a")
    await cart.add_itme("rum")  # attr-defined
    await cart.forget()  # attr-defined
    await cart.add_item(1)  # arg-type
    await kept.add_item()  # call-arg
    text: str = await cart.add_item("rum")  # assignment
    await node.group("logs", Log).note.cast(1)  # arg-type
    print([line + 1 async for line in node.actor("log", service=Log).lines.stream(1)])  # operator
    text = other.entity(Cart, "a").names()  # assignment
    other.entity(Cart, "a").add_item(text, "two")  # arg-type
"""


class Mypy(Case):
    seconds = 10 * PATIENCE

    async def test_mypy_checks_the_calls_of_a_proxy(self):
        mypy, work = ROOT / "build/python-tools/bin/mypy", folder()
        if not mypy.exists():
            self.skipTest("scripts/python-tools has not installed mypy")
        (work / "shop.py").write_text(SHOP)
        (work / "caller.py").write_text(CALLER)
        (work / "mypy.ini").write_text("[mypy]\nplugins = hardtack.mypy_plugin\nstrict = true\n")
        _, output = await run(mypy, "caller.py", stream="stdout", cwd=work, env={**os.environ, "PYTHONPATH": str(BUILD / "python")})
        errors = [line for line in output.splitlines() if ": error:" in line]
        found = [(":".join(line.split(":")[:2]), line.rpartition("[")[2][:-1]) for line in errors]
        lines = enumerate(CALLER.splitlines(), 1)
        self.assertEqual(found, [(f"caller.py:{n}", line.partition("# ")[2]) for n, line in lines if "# " in line], output)
