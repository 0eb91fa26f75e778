# SPDX-License-Identifier: Apache-2.0
"""Failures and refused casts of Python actors reach the log once."""

import logging
from unittest import mock

import hardtack
from support import PATIENCE, Case, folder, until


class Picky(hardtack.Actor):
    @hardtack.cast
    def note(self, text: str) -> None:
        raise hardtack.BadArguments(text)

    def ask(self, text: str) -> None:
        raise hardtack.BadArguments(text)


class Mailer(hardtack.Actor):
    @hardtack.cast
    def send(self) -> None:
        raise hardtack.Refused("no such address")

    async def ask_itself(self) -> str:
        try:
            return await self.node.actor("mailer", Mailer, timeout=0.01).ask_itself()
        except hardtack.Timeout as error:
            return str(error)


class Broken(hardtack.Actor):
    def work(self) -> None:
        raise KeyError("broken")


class Shelf(hardtack.Actor):
    def fetch(self, is_new: bool) -> None:
        self._look_up(is_new)

    def _look_up(self, is_new):
        if is_new:
            raise KeyError("new")
        raise KeyError("lasting")


class Unready(hardtack.Actor):
    def on_start(self):
        raise hardtack.Refused("no database")


class Warnings(Case):
    async def test_a_refusal_of_a_cast_is_a_warning(self):
        node = await self.node()
        with self.assertLogs("hardtack", logging.WARNING) as logged:
            await node.actor(node.spawn(Mailer()), Mailer).send.cast()
            await until(lambda: any("no such address" in line for line in logged.output))

    async def test_an_actor_that_calls_itself_gets_an_explanation(self):
        node = await self.node()
        mailer = node.actor(node.spawn(Mailer(), name="mailer"), Mailer, timeout=PATIENCE)
        self.assertIn("a call to itself", await mailer.ask_itself())

    async def test_a_refused_cast_is_a_warning_and_a_refused_call_is_not(self):
        node = await self.node()
        node.spawn(Picky(), name="picky")
        with self.assertLogs("hardtack", logging.WARNING) as logged:
            with self.assertRaises(hardtack.BadArguments):
                await node.actor("picky").ask(text="refused call")
            await node.actor("picky").note.cast(text="refused cast")
            await until(lambda: any("refused cast" in line for line in logged.output))
        (line,) = [line for line in logged.output if "refused" in line]
        self.assertIn("note of picky", line)

    async def test_a_call_without_a_link_has_the_error_of_the_dial(self):
        node = await self.node(peers=[f"unix:{folder()}/nobody"])
        for proxy in node.actor("picky"), node.group("crew"), node.actor("picky", Picky):
            with self.assertRaisesRegex(hardtack.NoActor, "last attempt to connect .*nobody"):
                await proxy.ask(text="")

    async def test_the_end_of_a_child_names_the_method(self):
        node = await self.node()
        await node.supervise(hardtack.Child(Broken, name="broken"))
        with self.assertLogs("hardtack", logging.ERROR) as logged:
            with self.assertRaises(hardtack.Failed):
                await node.actor("broken", Broken).work()
            (line,) = await until(lambda: [line for line in logged.output if "HT-ACTOR-FAILED" in line])
        self.assertRegex(line, 'actor="broken".*KeyError.*method="work"')

    async def test_a_refusal_in_a_hook_is_a_warning(self):
        node = await self.node()
        with self.assertLogs("hardtack", logging.WARNING) as logged:
            await node.monitor(node.spawn(Unready(), name="unready"))
        self.assertIn("on_start of unready has failed: Refused: no database", "".join(logged.output))

    async def test_failures_have_a_limited_rate_and_are_counted(self):
        node = await self.node()
        broken = node.actor(node.spawn(Broken()), Broken)
        with self.assertLogs("hardtack", logging.ERROR) as logged:
            for now in [1] * 23 + [2]:
                with mock.patch("hardtack.logs.monotonic", return_value=now), self.assertRaises(hardtack.Failed):
                    await broken.work()
        self.assertEqual(len(logged.output), 21)
        self.assertIn("left_out=3", logged.output[-1])

    async def test_a_lasting_failure_is_logged_once_a_minute(self):
        limit, counts = hardtack.logs.Limit(), []
        for now in range(300):
            with mock.patch("hardtack.logs.monotonic", return_value=now):
                counts.append(limit.admit("lasting"))
        self.assertEqual([count for count in counts[120:] if count is not None], [59] * 3)
        with mock.patch("hardtack.logs.monotonic", return_value=300):
            self.assertIsNotNone(limit.admit("new"))

    async def test_a_lasting_failure_does_not_hide_another_one_of_its_method(self):
        node = await self.node()
        shelf = node.actor(node.spawn(Shelf()), Shelf)
        with self.assertLogs("hardtack", logging.ERROR) as logged:
            for now in range(41):
                with mock.patch("hardtack.logs.monotonic", return_value=now), self.assertRaises(hardtack.Failed):
                    await shelf.fetch(now == 40)
        self.assertLess(len(logged.output), 30)
        self.assertIn("KeyError: 'new'", logged.output[-1])

    async def test_idempotent_needs_tries(self):
        node = await self.node()
        hardtack.arguments.warn_once.cache_clear()
        with self.assertNoLogs("hardtack", logging.WARNING):
            node.actor("picky", idempotent=True, tries=1)
        with self.assertLogs("hardtack", logging.WARNING) as logged:
            node.actor("picky", idempotent=True)
            node.group("crew", idempotent=True)
        self.assertEqual("".join(logged.output).count("set tries"), 1)

    async def test_the_level_debug_needs_a_logger_that_shows_it(self):
        hardtack.arguments.warn_once.cache_clear()
        for level, count in (logging.DEBUG, 0), (logging.WARNING, 1):
            with self.assertLogs("hardtack", level) as logged:
                await self.node(log_level="debug")
            self.assertEqual("".join(logged.output).count("log_level has no effect"), count)
