# SPDX-License-Identifier: Apache-2.0
"""Links and supervisors on one node."""

import asyncio
import dataclasses
import os
import socket
import sys

import hardtack
from hardtack import Child, Exit
from support import PATIENCE, Case, Pair, settings, until


class Refused(hardtack.Error):
    pass


class Worker(hardtack.Actor):
    def __init__(self, log, tag="w", fails=False):
        if fails:
            raise ValueError("no such model")
        self.log, self.tag, self.count = log, tag, 0

    async def on_start(self):
        await asyncio.sleep(0)
        self.log.append(f"+{self.tag}")

    async def on_stop(self):
        await asyncio.sleep(0.002)  # The next start must wait for this.
        self.log.append(f"-{self.tag}")

    def add(self) -> int:
        self.count += 1
        return self.count

    def refuse(self) -> None:
        raise Refused("not today")

    def crash(self) -> None:
        raise KeyError("power")

    def quit(self) -> None:
        self.stop("done")

    def tie(self, other: hardtack.Ref, on: bool = True) -> None:
        (self.node.link if on else self.node.unlink)(other)

    def hire(self) -> hardtack.Ref:
        return self.node.spawn(Worker([]), link=True)


class Boss(Worker):
    @hardtack.on_exit
    async def ended(self, ref, why):
        self.log.append((ref, why))


class Links(Pair):
    def worker(self, node, cls=Worker):
        actor = cls([])
        return actor, node.actor(node.spawn(actor), cls, timeout=PATIENCE)

    async def test_an_abnormal_end_crosses_a_link(self):
        (near, proxy), (far, _), (spared, _) = map(self.worker, (self.client, self.server, self.server))
        await proxy.tie(far.ref)
        await proxy.tie(spared.ref)
        await proxy.tie(spared.ref, False)
        down = asyncio.create_task(self.client.monitor(near.ref))
        await self.client.actor(far.ref, Worker, timeout=PATIENCE).add()
        self.client.kill(far.ref)
        self.assertNotIn((await down).kind, ("normal", "noproc"))
        self.assertEqual(await self.client.actor(spared.ref, Worker, timeout=PATIENCE).add(), 1)

    async def test_on_exit_gets_the_ends_and_is_no_method(self):
        boss, proxy = self.worker(self.client, Boss)
        quitter, crasher = await proxy.hire(), await proxy.hire()
        await self.client.actor(quitter, Worker).quit()
        await until(lambda: (quitter, Exit("normal", "done")) in boss.log)
        with self.assertRaisesRegex(hardtack.Failed, "power"):
            await self.client.actor(crasher, Worker).crash()
        await until(lambda: len(boss.log) == 3)
        self.assertEqual((boss.log[2][0], boss.log[2][1].kind), (crasher, "failed"))
        self.assertIn("KeyError: 'power'", boss.log[2][1].reason)
        with self.assertRaises(hardtack.NoMethod):
            await self.client.actor(boss.ref).Ended()

    async def test_an_actor_that_is_only_spawned_survives_a_fault(self):
        _, proxy = self.worker(self.client)
        with self.assertRaises(hardtack.Failed):
            await proxy.crash()
        self.assertEqual(await proxy.add(), 1)

    async def test_an_actor_that_has_ended_leaves_no_child(self):
        class Late(hardtack.Actor):
            async def on_stop(self):
                with test.assertRaises(hardtack.NoActor):
                    self.node.spawn(Worker(log), link=True)
                with test.assertRaises(hardtack.NoActor):
                    await self.node.supervise(Child(Worker, log))
                log.append("refused")

        test, log = self, []
        self.client.kill(self.client.spawn(Late()))
        self.assertEqual(await until(lambda: log), ["refused"])

    async def test_only_an_actor_can_link(self):
        actor, _ = self.worker(self.client)
        with self.assertRaisesRegex(RuntimeError, "only in a handler"):
            self.client.link(actor.ref)
        with self.assertRaisesRegex(RuntimeError, "only in a handler"):
            self.client.spawn(Worker([]), link=True)

    def test_actor_has_no_new_public_name(self):
        public = {name for name in dir(hardtack.Actor) if not name.startswith("_")}
        self.assertEqual(public, {"concurrency", "node", "on_start", "on_stop", "publish", "ref", "stop"})


class Supervisors(Pair):
    async def call(self, supervisor, id, method):
        proxy = self.client.actor(await supervisor.child(id, timeout=PATIENCE), Worker, timeout=PATIENCE)
        return (await asyncio.gather(getattr(proxy, method)(), return_exceptions=True))[0]

    async def test_each_hook_holds_the_others_up_for_its_own_time(self):
        class Stuck(Worker):
            async def on_start(self):
                await until(lambda: "+c" in log)
                await super().on_start()

        class Slow(Worker):
            async def on_start(self):
                await asyncio.sleep(0.05)  # This is longer than the limits of the other two.
                await super().on_start()

        log, rows = [], ((Stuck, "a", 0.001), (Slow, "b", PATIENCE), (Worker, "c", 0.001))
        supervisor = await self.client.supervise(*(Child(cls, log, tag, shutdown=limit) for cls, tag, limit in rows))
        self.assertEqual(log, ["+b", "+c", "+a"])
        await supervisor.stop()

    async def test_a_restart_makes_a_new_object_with_the_name_and_groups(self):
        log = []
        supervisor = await self.client.supervise(Child(Worker, log, name="one", groups=["crew"]))
        self.assertIsInstance(await self.call(supervisor, "one", "refuse"), Refused)
        self.assertEqual([await self.call(supervisor, "one", "add") for _ in range(2)], [1, 2])
        await self.call(supervisor, "one", "crash")
        await until(lambda: len(log) == 3)
        self.assertEqual(self.client.members("crew"), [await supervisor.child("one")])
        self.assertEqual(await self.client.actor("one", Worker).add(), 1)
        await supervisor.stop()

    async def test_transient_and_temporary_children(self):
        log, supervisor = [], await self.client.supervise()
        self.assertEqual(await supervisor.add(Child(Worker, log, "t", restart="transient")), "Worker")
        self.assertEqual(await supervisor.add(Child(Worker, log, "x", restart="temporary")), "Worker-2")
        await self.call(supervisor, "Worker-2", "crash")
        await until(lambda: "-x" in log)
        await self.call(supervisor, "Worker", "crash")
        await until(lambda: log.count("+t") == 2)
        await self.call(supervisor, "Worker", "quit")
        await until(lambda: log.count("-t") == 2)
        await supervisor.add(Child(Worker, log, "last", id="last"))
        with self.assertRaises(hardtack.Exists):
            await supervisor.add(Child(Worker, log, id="last"))
        await supervisor.remove("last")
        self.assertEqual(log, ["+t", "+x", "-x", "-t", "+t", "-t", "+last", "-last"])
        with self.assertRaises(hardtack.NotFound):
            await supervisor.remove("last")
        with self.assertRaises(hardtack.NoActor):
            await supervisor.child("Worker", timeout=0)
        await supervisor.stop()
        await until(lambda: not self.client._link.recipes)

    async def test_a_failed_first_start_is_raised(self):
        log = []
        with self.assertRaisesRegex(ValueError, "no such model"):
            await self.client.supervise(Child(Worker, log, "a"), Child(Worker, log, fails=True))
        self.assertEqual(log, ["+a", "-a"])
        supervisor = await self.client.supervise()
        with self.assertRaisesRegex(ValueError, "no such model"):
            await supervisor.add(Child(Worker, log, fails=True, name="model"))
        await supervisor.add(Child(Worker, log, name="model"))
        with self.assertRaises(hardtack.Exists):
            await self.client.supervise(Child(Worker, log, name="model"))
        await supervisor.stop()

    async def test_a_supervisor_that_gives_up_restarts_its_branch(self):
        log, inner = [], []

        class Branch(hardtack.Actor):
            async def on_start(self):
                inner.append(await self.node.supervise(Child(Worker, log), intensity=1, period=10 * PATIENCE))

        root = await self.client.supervise(Child(Branch))
        down = asyncio.create_task(self.client.monitor(inner[0].ref))
        await self.call(inner[0], "Worker", "crash")
        await until(lambda: len(log) == 3)
        await self.call(inner[0], "Worker", "crash")
        self.assertEqual((await down).kind, "failed")
        await until(lambda: len(inner) == 2)
        await root.stop()
        await until(lambda: log.count("-w") == 3)

    async def test_a_failed_restart_is_tried_again(self):
        class Flaky(hardtack.Actor):
            def __init__(self):
                tries.append(len(tries))
                if len(tries) in (2, 3):
                    (sys.exit if len(tries) == 2 else int)("no connection")

            @hardtack.cast
            def crash(self) -> None:
                raise KeyError("power")

        tries, supervisor = [], await self.client.supervise()
        await self.client.actor(await supervisor.child(await supervisor.add(Child(Flaky))), Flaky).crash()
        await until(lambda: len(tries) == 4)
        await supervisor.stop()
        self.assertEqual(tries, [0, 1, 2, 3])

    async def test_a_caller_cannot_end_a_child(self):
        @dataclasses.dataclass
        class Even:
            n: int

            def __post_init__(self):
                if self.n % 2:
                    raise ValueError("odd")

        class Picky(Worker):
            def take(self, even: Even) -> None:
                pass

            async def relay(self) -> None:
                await self.node.actor(self.ref, Picky).add()  # This waits for itself until the deadline.

        supervisor = await self.client.supervise(Child(Picky, []))
        ref = await supervisor.child("Picky")
        with self.assertRaisesRegex(hardtack.Failed, "odd"):
            await self.client.actor(ref, timeout=PATIENCE).Take(even={"n": 1})
        for _ in range(10):
            with self.assertRaises(hardtack.Error):
                await self.client.actor(ref, Picky, timeout=0.005).relay()
        await self.client.actor(ref, Picky, timeout=PATIENCE).add()
        await supervisor.stop()

    async def test_mistakes(self):
        with self.assertRaisesRegex(TypeError, "subclass of hardtack.Actor"):
            Child(Worker([]))
        with self.assertRaisesRegex(TypeError, "log"):
            Child(Worker)
        with self.assertRaisesRegex(ValueError, "permanent, transient, temporary"):
            Child(Worker, [], restart="always")
        with self.assertRaisesRegex(ValueError, "must not contain a slash"):
            hardtack.RemoteChild("worker", name="a/b")
        with self.assertRaisesRegex(ValueError, "one_for_one"):
            await self.client.supervise(strategy="all")
        with self.assertRaisesRegex(TypeError, "hardtack.Child"):
            await self.client.supervise(Worker)


class Sockets(Case):
    async def test_a_watch_runs_as_a_handler(self):
        class Echo(hardtack.Actor):
            def on_start(self):
                self.node.watch(far, self._read)

            def _read(self):
                if (data := far.recv(1)) == b"!":
                    raise ValueError("rude")
                far.send(data.upper())

        node, loop = await self.node(), asyncio.get_running_loop()
        near, far = map(self.enterContext, socket.socketpair())
        near.setblocking(False)
        ref = node.spawn(Echo())
        down = asyncio.create_task(node.monitor(ref))
        await asyncio.create_task(node.inspect(ref, timeout=PATIENCE))  # The monitor is in place before this answers.
        near.send(b"ab")
        self.assertEqual([await loop.sock_recv(near, 1) for _ in range(2)], [b"A", b"B"])
        near.send(b"!c")
        self.assertIn("ValueError: rude", (await down).reason)
        self.assertEqual(far.recv(1), b"c")

    async def test_a_closed_sockets_number_is_left_to_its_next_owner(self):
        class Closer(hardtack.Actor):
            def on_start(self):
                self.node.watch(far, self._read)

            async def _read(self):
                number = far.detach()
                os.dup2(successor.fileno(), number)
                heir = test.enterContext(socket.socket(fileno=number))
                heir.setblocking(False)
                reads.append(asyncio.create_task(asyncio.get_running_loop().sock_recv(heir, 1)))
                await asyncio.sleep(0)
                self.stop()

        test, reads, node = self, [], await self.node()
        near, far, writer, successor = map(self.enterContext, (*socket.socketpair(), *socket.socketpair()))
        near.send(b"a")
        await node.monitor(node.spawn(Closer()))
        writer.send(b"b")
        self.assertEqual(await reads[0], b"b")


class Blocking(Case):
    def test_supervisors_links_and_kinds(self):
        class Plain(hardtack.Actor):
            def __init__(self, n: int):
                self.n = n

            def hire(self) -> int:
                self.node.label("the boss")
                return self.node.actor(self.node.spawn_on(Plain, self.n + 1, link=True), Plain).get()

            def get(self) -> int:
                return self.n

        with hardtack.blocking.Node(**settings()) as node:
            node.offer(Plain)
            supervisor = node.supervise(Child(Plain, 1))
            first = supervisor.child("Plain")
            self.assertEqual(node.actor(first, Plain, timeout=PATIENCE).hire(), 2)
            self.assertIn("the boss", node.inspect(first, timeout=PATIENCE))
            node.kill(first)
            node.monitor(first)
            self.assertNotEqual(supervisor.child("Plain", timeout=PATIENCE), first)
            supervisor.stop()
