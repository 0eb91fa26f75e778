# SPDX-License-Identifier: Apache-2.0
"""Releases of a Python program that a node keeps, because the setting `script` names them."""

import hashlib
import os
import subprocess
import sys
import zipapp

import hardtack
from support import BUILD, CLI, COOKIE, PATIENCE, Case, folder, run, until

PROGRAM = """
import asyncio, concurrent.futures, ctypes, multiprocessing, os, sys, traceback, hardtack
from decimal import Decimal

def work():
    return f"{VERSION} {hardtack.schema.full_name(Clerk)}"

class Account(hardtack.Entity):
    total: Decimal = Decimal(0)

    def add(self, amount: Decimal) -> Decimal:
        self.total += amount
        return self.total

class Clerk(hardtack.Actor, carried=True):
    seen: set[tuple[int, Decimal]] = set()

    def note(self) -> str:
        self.seen.add((VERSION, Decimal("0.50")))
        return " ".join([*(f"{version}:{price}" for version, price in sorted(self.seen)), *sys.argv[1:]])

    def version(self) -> hardtack.int32:
        return VERSION

    def crash(self) -> None:
        ctypes.string_at(0)

    def trace(self) -> str:
        return traceback.format_stack()[-1]  # the line of a traceback

    async def delegate(self, method: str) -> str:
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
            return await asyncio.wrap_future(pool.submit(work))

async def serve():
    async with hardtack.Node() as node:
        node.host(Account)
        node.spawn(Clerk(), name="clerk", groups=["clerks"])
        await node.serve()

def main():
    asyncio.run(serve())

if __name__ == "__main__":
    main()
"""


class Parent:
    """A node in C, in a folder of its own."""

    def __init__(self, name):
        self.work = folder()
        self.file = self.work / name

    def write(self, version, program=PROGRAM):
        """Overwrites the file in place, and returns the beginning of its hash."""
        source = "\n" * version + f"VERSION = {version}\n{program}"  # Each release has other line numbers.
        if self.file.suffix == ".pyz":
            (tree := folder()).joinpath("shop.py").write_text(source)
            zipapp.create_archive(tree, self.file, "/usr/bin/env python3", "shop:main", compressed=True)
        else:
            self.file.write_text(source)
        return hashlib.sha256(self.file.read_bytes()).hexdigest()[:8]

    def words(self, settings):
        (self.work / "conf").touch(0o600)
        (self.work / "conf").write_text(f"[listen l]\naddress = 127.0.0.1\nport = any\n[subprocess shop]\n{settings}\n")
        name = "parent-" + "".join(filter(str.isalnum, self.work.name))
        return (
            *("sh", "-c", 'ulimit -c 0 && exec "$@"', "sh", CLI, "start", "-c", "conf", "--name", name),
            *("--cookie-file", COOKIE, "--socket", self.work / "socket", "--port-file", "port", "--threads", "1"),
        )

    async def start(self, case, settings, *flags):
        await case.process(
            *self.words(f"program = {sys.executable}\n{settings}"),
            *(flags or ("--kv-directory", "data", "--kv-bootstrap")),
            cwd=self.work,
            env={**os.environ, "PYTHONPATH": str(BUILD / "python")},
            stdout=subprocess.DEVNULL,
            stderr=case.enterContext((self.work / "log").open("w")),
        )
        port = await until(lambda: (self.work / "port").exists() and (self.work / "port").read_text().strip())
        self.address = f"127.0.0.1:{port}"

    def log(self):
        return (self.work / "log").read_text()

    def command(self, *words):
        """The callers search the result and the warnings."""
        return run(CLI, *words, stream="both", env={**os.environ, "HARDTACK_NODE": f"unix:{self.work}/socket"})


class Scripts(Case):
    seconds = 5 * PATIENCE  # One test starts up to ten interpreters.

    async def connect(self, parent):
        node = await self.node(peers=[parent.address])
        await until(lambda: node.members("clerks"))
        return node, node.actor("clerk", timeout=PATIENCE)

    async def runs(self, clerk, version):
        async def answers():
            try:
                return await clerk.Version() == {"value": version}
            except (hardtack.NoActor, hardtack.Failed):
                return False

        await until(answers)

    async def expect(self, parent, words, succeeds, text):
        status, output = await parent.command(*words.split())
        self.assertEqual(status == 0, succeeds, output)
        self.assertIn(text, output)

    async def releases(self, name):
        parent = Parent(name)
        first = parent.write(1)
        await parent.start(self, f"script = {name}\nargs = --help 'a b'\nprobation = off")
        node, clerk = await self.connect(parent)
        account = node.entity("account", "a", timeout=PATIENCE)
        await account.Add(amount="0.10")
        await clerk.Note()

        second = parent.write(2)
        self.assertIn("# the line of a traceback", (await clerk.Trace())["value"])
        for method in "spawn", "forkserver":
            self.assertEqual(await clerk.Delegate(method=method), {"value": "1 shop.Clerk"})
        await self.expect(parent, "upgrade shop", True, f"from {first} to {second}")
        await clerk.Note()

        parent.write(3, "raise KeyError('power')  # the last line")
        await self.expect(parent, "upgrade shop", False, "")
        await until(lambda: "# the last line" in parent.log())
        await self.expect(parent, "rollback shop", True, first)
        self.assertEqual(await clerk.Note(), {"value": "1:0.50 2:0.50 --help a b"})

        with self.assertRaises(hardtack.Error):
            await clerk.Crash()
        await self.runs(clerk, 1)
        self.assertEqual(await account.Add(amount="0.20"), {"value": "0.30"})

        for content, text in (b"", "is empty"), (parent.file.read_bytes()[:40] + b"\0", "status 1"):
            parent.file.write_bytes(content)
            await self.expect(parent, "upgrade shop", False, text)
        self.assertNotIn("NOT-KEPT", parent.log())

    async def test_a_source_file_is_kept_after_it_was_overwritten(self):
        await self.releases("shop.py")

    async def test_a_zip_application_is_kept_after_it_was_overwritten(self):
        await self.releases("shop.pyz")

    async def test_a_watched_script_is_upgraded(self):
        parent = Parent("shop.py")
        parent.write(1)
        await parent.start(self, "script = shop.py\nwatch = yes")
        _, clerk = await self.connect(parent)
        parent.write(2)
        await self.runs(clerk, 2)

    async def test_different_scripts_are_not_upgraded_together(self):
        one, other = Parent("shop.py"), Parent("shop.py")
        one.write(1)
        other.write(1)
        await one.start(self, "script = shop.py")
        await other.start(self, "script = shop.py", "--connect", one.address)
        await until(lambda: all("HT-SUBPROCESS-STARTED" in parent.log() for parent in (one, other)))

        async def sees_both():
            return (await one.command("subprocesses", "--all"))[1].count("parent-") >= 2

        await until(sees_both)
        one.write(2)
        await self.expect(one, "upgrade shop --all", False, other.write(3))
        self.assertNotIn("HT-SUBPROCESS-UPGRADED", one.log() + other.log())

    async def test_a_script_in_args_says_what_it_lacks(self):
        parent = Parent("shop.py")
        parent.write(1)
        await parent.start(self, "args = shop.py")
        await self.connect(parent)
        await until(lambda: "HT-SUBPROCESS-NOT-KEPT" in parent.log())
        await self.expect(parent, "rollback shop", False, "only with the setting script")

    async def test_a_wrong_section_is_explained(self):
        parent = Parent("shop.py")
        parent.write(1)
        for settings, text in (
            ("script = shop.py", "script needs program"),
            ("script = shop.py\nprogram = ./absent", "/absent"),
            (f"script = absent.py\nprogram = {sys.executable}", "/absent.py"),
            (f"script = {CLI}\nprogram = {sys.executable}", "neither Python source nor a zip"),
        ):
            status, output = await run(*parent.words(settings), cwd=parent.work)
            self.assertNotEqual(status, 0)
            self.assertIn(text, output)
