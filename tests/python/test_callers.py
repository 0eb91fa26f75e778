# SPDX-License-Identifier: Apache-2.0
"""Python classes as ordinary services: for the command line, a gateway, a caller in C and a real Erlang node."""

import json
import os
import re
import shutil
import sys
from dataclasses import dataclass
from typing import Annotated

import hardtack
from shop import Cart, Clerk
from support import BUILD, CLI, COOKIE, HERE, ROOT, Pair, address, folder, run, web_post

ERLANG_COOKIE = os.urandom(32).hex()


@dataclass
class TagEntry:
    """With this module's name, it looks like a message that is declared within Parcel."""

    __module__ = f"{__name__}.Parcel"
    key: Annotated[str, hardtack.Field(1)]
    value: Annotated[str, hardtack.Field(2)]


@dataclass
class Parcel:
    tags: list[TagEntry]
    sizes: dict[str, hardtack.int32]
    serial: int
    tilt: float


class Mirror(hardtack.Actor):
    def echo(self, parcel: Parcel) -> Parcel:
        return parcel

    def say(self, text: Annotated[str, hardtack.Field(1)]) -> str:
        return text


class SoldOut(hardtack.Error):
    pass


class Stall(hardtack.Actor):
    def buy(self) -> None:
        raise SoldOut("no more tea")

    def find(self) -> None:
        raise hardtack.NotFound("no such order")

    def blunder(self) -> None:
        _ = hardtack.Node().name  # The package raises Closed.


class Callers(Pair):
    @classmethod
    def server_settings(cls):
        cls.ready, told = os.pipe()
        cookie = folder() / "erlang-cookie"
        cookie.touch(0o600)
        cookie.write_text(ERLANG_COOKIE)
        return {
            "name": "shop",
            "entities_alone": True,
            "ready_fd": told,
            "gateway": {"address": "127.0.0.1", "port": "any", "public": ["cart/*", "clerk", "stall"]},
            "erlang": {"address": "127.0.0.1", "port": "any", "no_epmd": True, "cookie_file": cookie},
        }

    @classmethod
    async def prepare(cls):
        cls.server.host(Cart)
        cls.server.spawn(Clerk(), name="clerk")
        cls.server.spawn(Stall(), name="stall")
        cls.server.spawn(Mirror(), name="mirror")
        await cls.server.ready()
        cls.gateway = int(re.search(rb"gateway=(\d+)", os.read(cls.ready, 1000))[1])
        os.close(cls.ready)

    async def cli(self, *args):
        return await run(
            CLI, *args, env={**os.environ, "HARDTACK_NODE": address(self.server), "HARDTACK_COOKIE_FILE": COOKIE}
        )

    async def test_the_command_line(self):
        status, output = await self.cli("call", "cart/a", "AddItem", '{"name": "rum"}')
        self.assertEqual((status, json.loads(output)["wrapping"]), (0, "PAPER"))
        self.assertIn("name", (await self.cli("call", "cart/a", "AddItem", "{}"))[1])
        self.assertIn(
            "ValueError: the cart is full (shop@localhost #",
            (await self.cli("call", "cart/a", "AddItem", '{"name": "tea", "count": 5}'))[1],
        )
        _, output = await self.cli("call", "--term", '{add_item, #{name => <<"cod">>}}', "cart/a")
        self.assertRegex(output, r'(?s)"rum">> => 1.*"cod">> => 1|"cod">> => 1.*"rum">> => 1')
        self.assertNotIn("tea", output)

    async def test_a_gateway(self):
        self.assertIn('"rum"', await web_post(self.gateway, "/call/cart/g/AddItem", {"name": "rum"}))
        failure = await web_post(self.gateway, "/call/cart/g/AddItem", {"name": "rum", "count": 5})
        self.assertIn("an internal error", failure)
        self.assertNotIn("the cart is full", failure)

    async def test_a_web_client_reads_the_errors_that_the_program_raises(self):
        for method, text in ("Buy", "no more tea"), ("Find", "no such order"), ("Blunder", "an internal error"):
            self.assertIn(text, await web_post(self.gateway, f"/call/stall/{method}", {}))
        with self.assertRaises(hardtack.Failed) as raised:
            await self.client.actor("stall").Find()
        self.assertNotIsInstance(raised.exception, hardtack.Refused)

    async def test_lists_and_maps_are_the_same_in_every_form(self):
        tags = [{"key": "to", "value": "a"}, {"key": "to", "value": "b"}]
        parcel = {"tags": tags, "sizes": {"x": 1}}
        _, output = await self.cli("call", "--canonical", "mirror", "Echo", json.dumps({"parcel": parcel}))
        self.assertEqual({name: json.loads(output)[name] for name in parcel}, parcel)
        answer = await self.client.actor("mirror").Echo(parcel=parcel)
        self.assertEqual({name: answer[name] for name in parcel}, parcel)
        term = 'tags => [{<<"to">>, <<"a">>}, {<<"to">>, <<"b">>}], sizes => #{<<"x">> => 1}'
        _, output = await self.cli("call", "--term", "{echo, #{parcel => #{" + term + "}}}", "mirror")
        self.assertIn(
            'tags=>[#{key=><<"to">>,value=><<"a">>},#{key=><<"to">>,value=><<"b">>}]', output.replace(" ", "")
        )
        self.assertIn('sizes => #{<<"x">> => 1}', output)

    async def test_a_list_of_keys_and_values_may_be_given_as_a_map(self):
        parcel, tags = {"tags": {"to": "a"}}, [{"key": "to", "value": "a"}]
        _, output = await self.cli("call", "mirror", "Echo", json.dumps({"parcel": parcel}))
        self.assertEqual(json.loads(output)["tags"], tags)
        self.assertEqual((await self.client.actor("mirror").Echo(parcel=parcel))["tags"], tags)
        _, output = await self.cli("call", "--term", '{echo, #{parcel => #{tags => #{"to" => "a"}}}}', "mirror")
        self.assertIn('tags=>[#{key=><<"to">>,value=><<"a">>}]', output.replace(" ", ""))

    async def test_numbers_in_json_keep_their_values(self):
        for serial, tilt in ("9007199254740993.0", "-0"), ('"9007199254740993.0"', "-0.0"):
            _, output = await self.cli(
                "call", "mirror", "Echo", f'{{"parcel": {{"serial": {serial}, "tilt": {tilt}}}}}'
            )
            self.assertEqual([str(json.loads(output)[name]) for name in ("serial", "tilt")], [str(2**53 + 1), "-0.0"])

    async def test_a_string_with_a_nul_is_refused_and_not_cut(self):
        for text, succeeds in (b"a-b", True), (b"a\0b", False):
            request = (6).to_bytes(8) + b"\x05\x0a\x03" + text
            status, output = await self.cli("call", "mirror", "Say", "--raw", request.hex())
            self.assertEqual(status == 0, succeeds, output)
        self.assertRegex(output, "field text of .* contains a NUL")
        for term in "<<97,0,98>>", "[97,0,98]":
            self.assertNotIn("value", (await self.cli("call", "--term", f"{{say, #{{text => {term}}}}}", "mirror"))[1])

    async def test_a_caller_in_c(self):
        work = folder()
        status, proto = await run(
            sys.executable,
            "-m",
            "hardtack",
            "proto",
            HERE / "shop.py",
            env={**os.environ, "PYTHONPATH": str(BUILD / "python")},
        )
        self.assertEqual(status, 0, proto)
        self.assertIn("rpc Count(ClerkCountRequest) returns (stream ClerkCountReply);", proto)
        (work / "shop.proto").write_text(proto)
        include = [f"-I{ROOT}/include", f"-I{work}"]
        generator = [f"--plugin={ROOT}/cmake/protoc-gen-hardtack", f"--hardtack_out={work}"]
        self.assertEqual(await run("protoc", *include, *generator, work / "shop.proto", stream="stderr"), (0, ""))
        sources = [HERE / "stub/caller.c", work / "shop.pb-c.c"]
        libraries = [f"-L{BUILD}", f"-Wl,-rpath,{BUILD}", "-lhardtack", "-lprotobuf-c"]
        self.assertEqual(await run("cc", *include, f"-I{BUILD}", *sources, *libraries, "-o", work / "caller", stream="stderr"), (0, ""))
        _, output = await run(work / "caller", address(self.server), COOKIE)
        self.assertRegex(output, r"^rum=1\nHT_EFAILED ValueError: the cart is full")

    async def test_an_erlang_node(self):
        if not shutil.which("erl"):
            self.skipTest("erl is not installed")
        program = """
            C = 'shop@localhost', true = net_kernel:connect_node(C),
            {ok, #{counts := #{<<"rum">> := 2}}} =
                gen_server:call({cart, C}, {<<"e">>, {add_item, #{name => <<"rum">>, count => 2}}}, 60000),
            gen_server:cast({clerk, C}, {note, <<"ahoy">>}),
            {ok, #{value := [<<"ahoy">>]}} = gen_server:call({clerk, C}, read, 60000),
            io:format("~p~n", [gen_server:call({cart, C}, {<<"e">>, {add_item, #{name => <<"tea">>, count => 5}}}, 60000)]), halt()."""
        status, output = await run(
            *("erl", "-noshell", "+S", "1", "-sname", "e@localhost", "-setcookie", ERLANG_COOKIE),
            *("-start_epmd", "false", "-dist_listen", "false", "-erl_epmd_port", self.server.erlang_port),
            *("-eval", program),
            env={**os.environ, "ERL_CRASH_DUMP": os.devnull},
        )
        self.assertEqual(status, 0, output)
        self.assertIn("the cart is full", output)
