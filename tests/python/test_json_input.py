# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: RUF012
"""The JSON that calls and imports take for Python's types, and what an import says about its file."""

import asyncio
import dataclasses
import json
import os
import re
import urllib.request
from decimal import Decimal

import hardtack
from harness.web import WebSocket
from support import CLI, PATIENCE, Case, folder, run, until

DIGITS = ["12.50", "0.10000000000000001", "-0", "1E+3", "18446744073709551615", "9007199254740993.0", "1" * 30, "7"]


@dataclasses.dataclass
class Line:
    price: Decimal = Decimal(0)
    tags: list[str] = dataclasses.field(default_factory=lambda: ["new"])


class Absent(hardtack.Entity):
    def tell(self) -> None:
        pass


class Order(hardtack.Entity, shards=2):
    channels: list[str] = ["mail"]
    limits: dict[str, int] = {"day": 1}
    note: str | None = "none"
    plain: list[str] = []
    seats: list[int] | None = None
    grid: list[list[int | None]] = []
    lines: list[Line] = []
    total: Decimal = Decimal(0)
    rates: dict[str, Decimal | None] = {}
    weight: float = 0

    def echo(self, channels: list[str] = ["mail"], note: str | None = "none", line: Line | None = Line()) -> str:  # noqa: B006, B008
        return repr((channels, note, line and line.tags))

    def add(self, amounts: list[Decimal], name: str = "") -> str:
        return " ".join(map(str, amounts))

    def plan(self, after: float) -> None:
        self.post(self.node.entity(Absent, "1").tell, after=after)


class JsonInput(Case):
    async def start(self, **settings):
        self.work = folder()
        self.shop = await self.node(entities_alone=True, admin_socket=str(self.work / "socket"), **settings)
        self.shop.host(Order)

    async def command(self, *words, status=0, stream=None):
        done = await run(CLI, *words, stream=stream, env={**os.environ, "HARDTACK_NODE": f"unix:{self.work}/socket"})
        self.assertEqual(done[0], status, done[1])
        return done[1]

    async def imports(self, text, *words, status=0):
        """Returns the errors and warnings."""
        (self.work / "lines").write_text(text)
        return await self.command("entities", "import", "order", self.work / "lines", "--replace", *words, status=status, stream="stderr")

    async def imported(self, state, *words):
        warnings = await self.imports(f'{{"id":1,"state":{state}}}', *words)
        return await self.shop.state(Order, "1", timeout=PATIENCE), warnings

    async def test_empty_and_null_in_a_call(self):
        await self.start()
        for given, wanted in (
            ("{}", (["mail"], "none", ["new"])),
            ('{"channels":null,"line":{}}', (["mail"], "none", ["new"])),
            ('{"channels":[],"note":null,"line":null}', ([], None, None)),
            ('{"channels":[],"channels_is_empty":false,"line":{"tags":[]}}', ([], "none", [])),
        ):
            self.assertEqual(json.loads(await self.command("call", "order/1", "Echo", given)), {"value": repr(wanted)})

    async def test_empty_and_null_in_an_import(self):
        await self.start()
        state = '{"channels":[],"limits":{},"note":null,"plain":[],"seats":null,"lines":[{"tags":[]},{"tags":[]}]}'
        self.assertIn("could mean", await self.imports(f'{{"id":1,"state":{state}}}', status=1))
        order, warnings = await self.imported(state, "--defaults")
        self.assertEqual((order.channels, order.limits, order.note, order.lines), (["mail"], {"day": 1}, "none", [Line()] * 2))
        self.assertNotIn("channels", await self.command("entities", "export", "order"))

        order, warnings = await self.imported(state, "--literal")
        self.assertEqual((order.channels, order.limits, order.note, order.lines[0].tags, warnings), ([], {}, None, [], ""))
        export = await self.command("entities", "export", "order")
        self.assertIn('"channels_is_empty":true', export)
        self.assertEqual((await self.imports(export), await self.command("entities", "export", "order")), ("", export))

    async def test_numbers_for_decimals_keep_their_digits(self):
        await self.start()
        lines = ",".join(f'{{"tags":["1 \\" 2"],"price":{text}}}' for text in DIGITS)
        order, _ = await self.imported(f'{{"weight":2.5,"lines":[{lines}],"rates":{{"3":1.10,"b":null}},"total":"4.0"}}')
        self.assertEqual([str(line.price) for line in order.lines], DIGITS)
        self.assertEqual(repr((order.rates, order.total, order.weight)), repr(({"3": Decimal("1.10"), "b": None}, Decimal("4.0"), 2.5)))
        self.assertIn("note: expected a string", await self.imports('{"id":1,"state":{"note":1.5}}', status=1))

    async def test_numbers_for_decimals_in_a_call(self):
        ready, told = os.pipe()
        self.addCleanup(os.close, ready)
        await self.start(ready_fd=told, gateway={"address": "127.0.0.1", "port": "any", "public": ["order/*"]})
        await self.shop.ready()
        port = int(re.search(rb"gateway=(\d+)", os.read(ready, 1000))[1])
        request, wanted = f'{{"amounts":[{",".join(DIGITS)}]}}', {"value": " ".join(DIGITS)}

        def by_gateway():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/call/order/1/Add", request.encode(), PATIENCE) as answer:
                by_http = json.load(answer)
            client = WebSocket(port)
            with client.sock:
                client.frame(1, f'{{"timeout_ms":60000,"payload":{request},"type":"call","msg_id":"1","to":"order/1","method":"Add"}}'.encode())
                return [by_http, client.get()["payload"]]

        self.assertEqual(await asyncio.to_thread(by_gateway), [wanted, wanted])
        for form in [], ["--canonical"]:
            self.assertEqual(json.loads(await self.command("call", *form, "order/1", "Add", request)), wanted)
        self.assertIn("name: expected a string", await self.command("call", "order/1", "Add", '{"name":1}', status=1, stream="stderr"))

    async def test_a_value_without_its_box(self):
        await self.start()
        for seats, wanted in ("[1,2]", [1, 2]), ("[]", []), ('{"value":[3]}', [3]):
            order, _ = await self.imported(f'{{"seats":{seats},"grid":[[1,null],[]]}}')
            self.assertEqual((order.seats, order.grid), (wanted, [[1, None], []]))
        for state in '{"grid":[null]}', '{"seats":1}', '{"lines":[[]]}':
            self.assertIn("expected an ", await self.imports(f'{{"id":1,"state":{state}}}', status=1))

    async def test_a_long_line_of_another_form_is_not_parsed(self):
        """The parser would complain of the missing end of each text."""
        await self.start()
        many = '"x",' * 20000
        keys = "".join(f'"{n}":1,' for n in range(10000))
        for text in f"[{many}", f'{{"data":[{many}', f'{{"id":{{{keys}', f"{{{keys}":
            self.assertIn('line 1: expected {"id"', await self.imports(text, status=1))
        order, _ = await self.imported(f'{{"plain":[{many}"}}[\\""]}}')
        self.assertEqual(len(order.plain), 20001)

    async def test_indented_json_is_explained(self):
        await self.start()
        said = await self.imports('{\n  "id": 1,\n  "state": {}\n}\n', status=1)
        self.assertIn("line 1: it is not one JSON object: ", said)
        self.assertIn("put each object on one line, as jq -c does", said)
        self.assertNotIn("jq", await self.imports('{"id":1,"state":{"seats":1}}', status=1))

    async def test_a_raw_import_counts_the_due_posts_that_it_brings_back(self):
        await self.start()
        for id, after in ("1", 0), ("2", 0), ("3", 86400):
            await self.shop.entity(Order, id, timeout=PATIENCE).plan(after)
        await self.command("entities", "pause", "order")
        raw = await self.command("entities", "export", "order", "--raw")
        self.assertEqual(await self.imports(raw), "")

        async def has_warned():  # A post that has failed is due again after a pause.
            for id in "123":
                await self.command("entities", "delete", f"order/{id}")
            return "brought back 2 due posts" in await self.imports(raw)

        await until(has_warned)
