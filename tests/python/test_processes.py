# SPDX-License-Identifier: Apache-2.0
"""Whole Python programs: signals, the GIL, fork(), the interpreter's exit, floods and kill -9."""

import asyncio
import os
import signal
import subprocess

import hardtack
from support import PATIENCE, Case, address, folder, until

SERVER = """
    import ctypes, multiprocessing

    class Probe(hardtack.Actor):
        casts = 0

        def ping(self) -> int:
            return self.casts

        async def wait(self, seconds: float) -> str:
            print("waiting")
            await asyncio.sleep(seconds)
            return "done"

        async def wait_for_line(self) -> str:
            print("waiting")
            return await asyncio.to_thread(sys.stdin.readline)

        def hold_gil(self) -> str:
            print("holding")
            ctypes.PyDLL(None).read(0, ctypes.create_string_buffer(1), 1)
            return "done"

        def fork(self) -> int:
            if (pid := os.fork()) == 0:
                try:
                    self.node.members("any")
                except hardtack.Closed as error:
                    print(error)
                os.read(0, 1)
                os._exit(0)
            return pid

        def exit(self) -> None:
            sys.exit(7)

        @hardtack.cast
        async def slow(self, data: bytes) -> None:
            self.casts += 1
            await asyncio.sleep(0)

    async def main():
        async with hardtack.Node(**SETTINGS) as node:
            node.spawn(Probe(), name="probe")
            asyncio.get_running_loop().call_soon(print, node.port)  # when serve() has begun
            await node.serve()
            print("served")

    asyncio.run(main())
"""


def resident_kib(pid):
    with open(f"/proc/{pid}/statm") as statm:
        return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") // 1024


class Servers(Case):
    async def server(self, **settings):
        process = await self.script(SERVER, stdin=subprocess.PIPE, stderr=subprocess.PIPE, settings=settings)
        node = await self.node(peers=[f"127.0.0.1:{await self.line(process)}"], **settings)
        return process, node, node.actor("probe", timeout=PATIENCE)

    async def test_a_signal_drains_the_node(self):
        for number in signal.SIGTERM, signal.SIGINT:
            process, _, probe = await self.server()
            call = asyncio.create_task(probe.WaitForLine())
            self.assertEqual(await self.line(process), "waiting")
            process.send_signal(signal.SIGHUP)
            process.send_signal(number)
            self.assertEqual(await process.communicate(b"late\n"), (b"served\n", b""))
            self.assertEqual((await call, process.returncode), ({"value": "late\n"}, 0))

    async def test_a_second_ctrl_c_does_not_wait(self):
        process, _, probe = await self.server(drain="1h")
        call = asyncio.create_task(probe.Wait(seconds=3600))
        await self.line(process)
        await until(lambda: process.returncode is not None or process.send_signal(signal.SIGINT))
        with self.assertRaises(hardtack.Error):
            await call

    async def test_sys_exit_in_a_handler_fails_the_call_and_ends_the_program(self):
        process, _, probe = await self.server()
        with self.assertRaisesRegex(hardtack.Failed, "SystemExit: 7"):
            await probe.Exit()
        self.assertEqual(await process.wait(), 7)

    async def test_the_node_answers_while_a_handler_holds_the_gil(self):
        process, node, probe = await self.server()
        call = asyncio.create_task(probe.HoldGil())
        self.assertEqual(await self.line(process), "holding")
        host = (await node.actor("hardtack.admin").Whereis(name="probe"))["ref"][1:].split(".")[0]
        description = await node.actor(f"{host}:hardtack.admin", timeout=PATIENCE).Describe(name="probe")
        self.assertEqual((description["service"], call.done()), ("program.Probe", False))
        process.stdin.write(b"x")
        self.assertEqual(await call, {"value": "done"})

    async def test_a_child_of_fork_does_not_keep_the_connections(self):
        process, _, probe = await self.server(silence="1h")
        child = (await probe.Fork())["value"]
        self.addCleanup(os.kill, child, signal.SIGKILL)
        self.assertIn("belongs to the parent", await self.line(process))
        self.assertEqual(await probe.Ping(), {"value": 0})
        call = asyncio.create_task(probe.Wait(seconds=3600))
        await self.line(process)
        os.kill(child, signal.SIGSTOP)
        process.kill()
        with self.assertRaises(hardtack.NodeDown):
            await call

    async def test_a_flood_of_casts_leaves_the_memory_flat(self):
        process, _, probe = await self.server()

        async def flood(count):
            async def send():
                for _ in range(count // 50):
                    await probe.Slow.cast(data=bytes(8000))

            await asyncio.gather(*(send() for _ in range(50)))

        async def have_arrived(count):
            return (await asyncio.gather(probe.Ping(), return_exceptions=True))[0] == {"value": count}

        await flood(5000)
        before = resident_kib(process.pid)
        await flood(15000)  # 120 MB
        self.assertLess(resident_kib(process.pid) - before, 30000)
        await until(lambda: have_arrived(20000))


class Programs(Case):
    async def ends_quietly(self, text, expected):
        process = await self.script(text, stderr=subprocess.PIPE)
        self.assertEqual((await process.communicate(), process.returncode), ((expected.encode(), b""), 0))

    async def test_the_interpreter_exits_with_open_nodes(self):
        await self.ends_quietly(
            """
            class Sleeper(hardtack.Actor):
                async def sleep(self) -> None:
                    await asyncio.sleep(3600)

            async def main():
                node = await hardtack.Node(**SETTINGS).start()
                main.task = asyncio.create_task(node.actor(node.spawn(Sleeper()), Sleeper).sleep())
                await node.actor("hardtack.python").Traceback(reason="")
                return node

            import logging; logging.disable()
            asyncio.run(main())
            asyncio.run(asyncio.run(main()).close())  # Its loop is gone.
            hardtack.blocking.Node(**SETTINGS).start().spawn(Sleeper())
            print("end")
            """,
            "end\n",
        )

    async def test_a_handler_that_waits_for_the_node_does_not_hold_up_the_exit(self):
        await self.ends_quietly(
            """
            import threading

            began = threading.Event()

            class Watcher(hardtack.Actor):
                @hardtack.cast
                def watch(self) -> None:
                    began.set()
                    self.node.monitor(self.ref)

            import logging; logging.disable()
            node = hardtack.blocking.Node(**SETTINGS).start()
            node.actor(node.spawn(Watcher()), Watcher).watch.cast()
            print(began.wait())
            """,
            "True\n",
        )

    async def test_the_exit_waits_for_a_handler_in_a_thread(self):
        for ending in "pass", "node.close()":
            await self.ends_quietly(
                f"""
                import threading

                began = threading.Event()

                class Writer(hardtack.Actor):
                    @hardtack.cast
                    def write(self) -> None:
                        began.set()
                        threading.main_thread().join()
                        time.sleep(0.2)  # Without a join, Python would exit meanwhile.
                        print("written")

                import logging; logging.disable()
                hardtack.node.LAST_TASKS_WAIT = 0.01
                node = hardtack.blocking.Node(**SETTINGS, drain=0.01).start()
                import atexit; atexit.register(print, "exit")
                node.actor(node.spawn(Writer()), Writer).write.cast()
                began.wait()
                {ending}
                """,
                "written\nexit\n",
            )

    async def test_a_first_handler_can_run_after_the_main_thread_has_ended(self):
        await self.ends_quietly(
            """
            import threading

            class Counter(hardtack.Actor):
                def one(self) -> int:
                    return 1

            def late():
                threading.main_thread().join()
                print(counter.one(), counter.one())

            node = hardtack.blocking.Node(**SETTINGS).start()
            counter = node.actor(node.spawn(Counter()), Counter)
            threading.Thread(target=late).start()
            """,
            "1 1\n",
        )

    async def test_ctrl_c_interrupts_and_cancels_a_blocking_call(self):
        await self.ends_quietly(
            """
            import signal

            class Sleeper(hardtack.Actor):
                async def sleep(self) -> None:
                    os.kill(os.getpid(), signal.SIGINT)
                    try:
                        await asyncio.sleep(3600)
                    finally:
                        self.cancelled = True

                def was_cancelled(self) -> bool:
                    return self.cancelled

                def exit(self) -> None:
                    sys.exit()

            import logging; logging.disable()
            with hardtack.blocking.Node(**SETTINGS) as node:
                sleeper = node.actor(node.spawn(Sleeper()), Sleeper, timeout=3600)
                try:
                    sleeper.sleep()
                except KeyboardInterrupt:
                    try:
                        sleeper.exit()
                    except hardtack.Failed:
                        print(sleeper.was_cancelled())

                def terminate_once_it_serves(*_):
                    if callable(signal.getsignal(signal.SIGTERM)):
                        os.kill(os.getpid(), signal.SIGTERM)
                    else:
                        signal.setitimer(signal.ITIMER_REAL, 0.01)

                signal.signal(signal.SIGALRM, terminate_once_it_serves)
                signal.setitimer(signal.ITIMER_REAL, 0.01)
                node.serve()
                print("served")
            """,
            "True\nserved\n",
        )

    async def test_ctrl_c_ends_the_program_wherever_it_interrupts_streams(self):
        """Python runs signal handlers at the start of a function and after a call into C.  A profiler can raise at the same places."""
        await self.ends_quietly(
            """
            import collections.abc, contextlib, itertools, logging

            class Feed(hardtack.Entity, shards=1):
                async def numbers(self) -> collections.abc.AsyncIterator[int]:
                    for number in itertools.count():
                        yield number

            def places_of_the_package(visit):
                def profile(frame, event, function):
                    if event in ("call", "c_return") and frame.f_globals.get("__package__") == "hardtack":
                        visit((frame.f_code.co_qualname, function.__name__ if function else ""))
                return profile

            async def read(stream, count):
                for _ in range(count):
                    await anext(stream)

            async def main(visit):
                async with hardtack.Node(**SETTINGS, entities_alone=True) as node:
                    node.host(Feed)
                    streams = [node.entity(Feed, "a").numbers.stream() for _ in range(3)]
                    await asyncio.gather(*(read(stream, 1) for stream in streams))
                    sys.setprofile(places_of_the_package(visit))
                    await asyncio.gather(*(read(stream, 50) for stream in streams))
                    sys.setprofile(None)

            logging.disable()
            places = set()
            asyncio.run(main(places.add))
            for chosen in sorted(places):
                def interrupt(place):
                    if place == chosen:
                        raise KeyboardInterrupt
                with contextlib.suppress(KeyboardInterrupt):
                    asyncio.run(main(interrupt))
            print(len(places) > 10)
            """,
            "True\n",
        )

    async def test_children_start_nodes_of_their_own(self):
        await self.ends_quietly(
            """
            import multiprocessing, subprocess, warnings
            warnings.simplefilter("ignore", DeprecationWarning)

            class Doubler(hardtack.Actor):
                def double(self, n: int) -> int:
                    return 2 * n + subprocess.run(["true"]).returncode

            def work(n):
                try:
                    node.actor("doubler").Double(n=n)
                except hardtack.Closed:
                    with hardtack.blocking.Node(**{**SETTINGS, "name": f"child{n}"}, peers=[here]) as own:
                        return own.actor("doubler", Doubler, timeout=60).double(n)

            with hardtack.blocking.Node(**SETTINGS, log_level="error") as node:
                node.spawn(Doubler(), name="doubler")
                here = f"127.0.0.1:{node.port}"
                with multiprocessing.get_context("fork").Pool(2) as pool:
                    print(pool.map(work, [1, 2]))
                if os.fork() == 0:
                    sys.exit()
                print(os.wait()[1], node.actor("doubler").Double(n=3))
            """,
            "[2, 4]\n0 {'value': 6}\n",
        )


class Hosts(Case):
    async def test_each_change_is_applied_once_although_a_host_is_killed(self):
        node = await self.node(kv={"directory": folder(), "bootstrap": True})
        text = """
            class Log(hardtack.Entity, shards=8):
                seen: list[int] = []

                async def add(self, n: int) -> int:
                    self.seen.append(n)
                    await asyncio.sleep(0)
                    return os.getpid()

                def read(self) -> list[int]:
                    return self.seen

            async def main():
                async with hardtack.Node(**SETTINGS) as node:
                    node.host(Log)
                    await node.serve()

            asyncio.run(main())
            """
        hosts = [await self.script(text, settings={"peers": [address(node)], "entities_lease": 1}) for _ in range(2)]

        async def both_host():
            types = (await node.actor("hardtack.entities").Shards(type="log"))["types"]
            return types and [member["shards"] > 0 for member in types[0]["members"]] == [True, True]

        await until(both_host)
        pids = []

        async def write(id):
            for n in range(30):
                pids.append((await node.entity("log", id, timeout=PATIENCE).Add(n=n))["value"])
                if len(pids) == 100:
                    next(host for host in hosts if host.pid == pids[-1]).kill()
            return (await node.entity("log", id, timeout=PATIENCE).Read())["value"]

        self.assertEqual(await asyncio.gather(*map(write, "abcdefghijkl")), [list(range(30))] * 12)
        self.assertEqual(sorted(str(host.returncode) for host in hosts), ["-9", "None"])
