# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of docs/python.md and docs/jobs.md as they are printed.  Only the port 4697 is replaced by a free one."""

import asyncio
import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

from support import BUILD, CLI, ROOT, Case, folder, run, until

PAGE = (ROOT / "docs/python.md").read_text()
PROGRAM = re.compile(r"```python\n# (\w+\.py)\n(.*?)```", re.DOTALL)
PROGRAMS = dict(PROGRAM.findall(PAGE + (ROOT / "docs/jobs.md").read_text()))

NOTES = """
syntax = "proto3";
message Note { string text = 1; string name = 2; }
service Notes { rpc Read(Note) returns (Note); rpc Spoil(Note) returns (Note); rpc Plan(Note) returns (Note); }
"""
NULS = """
import asyncio, unittest, hardtack
from notes_pb2 import DESCRIPTOR, Note

NOTES, BAD = DESCRIPTOR.services_by_name["Notes"], Note(text="before\\0after")

class Pad(hardtack.Entity, service=NOTES):
    def read(self, request):
        return request

    def spoil(self, request):
        return BAD

    def plan(self, request):
        self.post(self.read, BAD)
        return request

def refused(kind):
    return unittest.TestCase().assertRaisesRegex(kind, "the field text of Note contains a NUL")

async def main():
    async with hardtack.Node(cookie_file="cookie", entities_alone=True, threads=1) as node:
        node.host(Pad)
        pad = node.actor("pad/one", service=NOTES, timeout=60)
        with refused(hardtack.BadArguments):
            await pad.Read(BAD)
        with refused(hardtack.Failed):
            await pad.Spoil(Note())
        with refused(hardtack.Failed):
            await pad.Plan(Note())
        with refused(ValueError):
            node.publish("readers", BAD)
        print((await pad.Read(Note(text="whole"))).text)

asyncio.run(main())
"""
NAMED_POST = """
import hardtack
from notes_pb2 import DESCRIPTOR, Note

NOTES = DESCRIPTOR.services_by_name["Notes"]

class Pad(hardtack.Entity, service=NOTES):
    def read(self, request):
        return request

    spoil = read

    def plan(self, request):
        self.post(self.read, request, name="reminder", after=3600)
        return request

with hardtack.blocking.Node(cookie_file="cookie", entities_alone=True, threads=1) as node:
    node.host(Pad)
    print(node.actor("pad/one", service=NOTES, timeout=60).Plan(Note(name="planned")).name)
"""
OTHER_ORDERS = """
import asyncio, hardtack, approval

class Office(approval.Office):
    def buy(self, item: str) -> str:
        print("buy:", item)
        if item == "gold":
            raise hardtack.BadArguments("sold out")
        return "receipt"

async def main():
    async with hardtack.Node(cookie_file="cookie", entities_alone=True, threads=1) as node:
        node.host(approval.Order)
        node.host_jobs()
        node.work("office", Office())
        orders = {item: node.entity(approval.Order, item, timeout=60) for item in ("tea", "gin", "gold", "rum")}
        for item, order in orders.items():
            await order.place(item)
            await order.place(item)
        await orders["gin"].decide(False)
        await orders["gold"].decide(True)
        await node.advance(days=2)
        await orders["rum"].decide(True)
        await node.advance(days=2)
        for item, order in orders.items():
            while await order.status() == "approved":
                await asyncio.sleep(0.01)
            try:
                await order.decide(True)
            except hardtack.Refused as error:
                print(f"{item}: {error}")

asyncio.run(main())
"""


class Manual(Case):
    def setUp(self):
        self.work = folder()
        subprocess.run([CLI, "cookie", "-o", self.work / "cookie"], check=True, stdout=subprocess.DEVNULL)
        self.options = {
            "cwd": self.work,
            "env": {
                **os.environ,
                "PYTHONPATH": str(BUILD / "python"),
                "PYTHONUNBUFFERED": "1",
                # The default administration socket must be the test's own.
                "XDG_RUNTIME_DIR": str(self.work),
                "TMPDIR": str(self.work),
                "HARDTACK_NODE": f"unix:{self.work}/hardtack.sock",
            },
        }

    def write(self, name, port=""):
        text = PROGRAMS[name].replace("port=4697", 'port="any", port_file="port"').replace("4697", port)
        (self.work / name).write_text(text)
        return name

    async def python(self, *args):
        status, output = await run(sys.executable, *args, **self.options)
        self.assertEqual(status, 0, output)
        return output

    async def port(self):
        return (await until(lambda: (self.work / "port").exists() and (self.work / "port").read_text())).strip()

    async def end(self, process):
        """The programs print before they call serve(), and until then Ctrl-C raises KeyboardInterrupt."""
        status = Path(f"/proc/{process.pid}/status")
        await until(lambda: int(re.search(r"SigCgt:\s*(\w+)", status.read_text())[1], 16) >> (signal.SIGHUP - 1) & 1)
        process.send_signal(signal.SIGINT)
        self.assertEqual(await process.wait(), 0)

    def test_every_program_is_run(self):
        self.assertEqual(len(PROGRAM.findall(PAGE)), PAGE.count("```python"))
        names = "counter ask motd workers supervised squares fleet bank typed door mail approval"
        self.assertEqual(set(PROGRAMS), {f"{name}.py" for name in names.split()})

    async def test_the_counter_and_its_callers(self):
        counter = await self.process(sys.executable, self.write("counter.py"), **self.options)
        self.assertEqual(await self.line(counter), "2")
        port = await self.port()
        command = shlex.split(re.search(r"^\$ hardtack (.*)", PAGE, re.MULTILINE)[1])
        self.assertIn('"7"', (await run(CLI, *command, **self.options))[1])
        self.assertEqual(await self.python(self.write("ask.py", port)), "{'value': 10}\n")
        self.assertEqual(await self.python(self.write("motd.py", port)), "b'Ahoy'\nTrue\nput b'Avast'\ndel None\n")
        await self.end(counter)
        counter = await self.process(sys.executable, "counter.py", **self.options)
        self.assertEqual(await self.line(counter), "12")

    async def test_the_command_for_a_zip_application(self):
        (self.work / "fleet").mkdir()
        (self.work / self.write("counter.py")).rename(self.work / "fleet/__main__.py")
        await self.python(*shlex.split(re.search(r"`python (-m zipapp .*?)`", PAGE)[1]))
        counter = await self.process(sys.executable, "fleet.pyz", **self.options)
        self.assertEqual(await self.line(counter), "2")
        await self.end(counter)

    async def test_workers(self):
        expected = "record something first\n3.0\n[2.0, 6.0]\n{'value': 3.0}\n"
        self.assertEqual(await self.python(self.write("workers.py")), expected)
        self.assertIn("rpc Record(", await self.python("-m", "hardtack", "proto", "workers"))

    async def test_the_bank(self):
        self.assertEqual(await self.python(self.write("bank.py")), "insufficient funds\n" + "7 left after 2 attempts\n" * 2)

    async def test_the_mail_job(self):
        self.write("mail.py")
        for _ in range(2):
            self.assertIn("sent to ann", (await self.python("mail.py")).splitlines())

    async def test_an_order_that_is_approved_after_a_reminder(self):
        expected = "mail: please approve rum\nmail: rum still needs your approval\nbought\n"
        self.assertEqual(await self.python(self.write("approval.py")), expected)

    async def test_each_order_ends_once_and_only_an_open_one_gets_a_reminder(self):
        self.write("approval.py")
        ends = {"tea": "expired", "gin": "rejected", "gold": "failed", "rum": "bought"}
        expected = [
            *(f"mail: please approve {item}" for item in ends),
            *(f"mail: {item} still needs your approval" for item in ("tea", "rum")),
            *(f"buy: {item}" for item in ("gold", "rum")),
            *(f"{item}: the order is {step}" for item, step in ends.items()),
        ]
        lines = (await self.python("-c", OTHER_ORDERS)).splitlines()
        self.assertCountEqual([line for line in lines if re.match(r"\w+: ", line)], expected)

    async def test_supervision_and_kinds(self):
        self.assertIn("255 in call 1", (await self.python(self.write("supervised.py"))).splitlines())
        self.assertEqual(await self.python(self.write("squares.py")), "[0, 1, 4, 9, 16]\n")

    async def test_the_door(self):
        accepts = "        self.node.watch(self.listener"
        text = PROGRAMS["door.py"].replace(accepts, f"        print(self.listener.getsockname()[1])\n{accepts}")
        door = await self.process(sys.executable, "-c", text.replace("4697", "0"), **self.options)
        reader, writer = await asyncio.open_connection("127.0.0.1", int(await self.line(door)))
        writer.write(b"?")
        self.assertEqual(await reader.readline(), b"1\n")
        writer.close()
        await self.end(door)

    async def test_the_fleet(self):
        await self.process(
            *(
                CLI,
                "start",
                "--no-config",
                "--name",
                "b",
                "--cookie-file",
                "cookie",
                "--port",
                "any",
                "--port-file",
                "port",
            ),
            *("--kv-directory", "data", "--kv-bootstrap", "--load", BUILD / "examples/calculator/calculator_plugin.so"),
            stderr=subprocess.DEVNULL,
            **self.options,
        )
        configuration = re.search(r"```ini\n(\[security\].*?)```", PAGE, re.DOTALL)[1]
        (self.work / "fleet.conf").write_text(configuration.replace("4697", await self.port()))
        fleet = await self.process(sys.executable, self.write("fleet.py"), stderr=subprocess.DEVNULL, **self.options)
        self.assertEqual(await self.line(fleet), "{'value': 2.5}")
        command = shlex.split(re.search(r"# hardtack (call device.*)", PROGRAMS["fleet.py"])[1])
        self.assertRegex(
            (await run(CLI, *command, **self.options))[1], '"on"|Offline: lamp'
        )  # It is silent after 10 s.
        self.assertIn("message Changed {", await self.python("-m", "hardtack", "proto", "fleet"))
        await self.end(fleet)

    async def generate_classes(self, *arguments):
        if (await run(sys.executable, "-c", "import google.protobuf"))[0] != 0:
            self.skipTest("protobuf for Python is not installed")
        await run("protoc", "--python_out=.", *arguments, **self.options)

    async def test_protobufs_classes_cannot_pass_a_nul(self):
        (self.work / "notes.proto").write_text(NOTES)
        await self.generate_classes("notes.proto")
        self.assertIn("whole", (await self.python("-c", NULS)).splitlines())

    async def test_a_post_may_have_a_name_although_its_request_has_one(self):
        (self.work / "notes.proto").write_text(NOTES)
        await self.generate_classes("notes.proto")
        self.assertIn("planned", (await self.python("-c", NAMED_POST)).splitlines())

    async def test_protobufs_classes(self):
        await self.generate_classes(f"-I{ROOT}/examples/calculator", "calculator.proto")
        self.assertEqual(await self.python(self.write("typed.py")), "3.0\n")
