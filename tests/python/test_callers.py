# SPDX-License-Identifier: Apache-2.0
"""Python classes as ordinary services: for the command line, a gateway, a stub in C and a real Erlang node."""

import asyncio
import json
import os
import re
import shutil
import sys
import urllib.error
import urllib.request

from harness import BUILD, CLI, COOKIE, HERE, PATIENCE, ROOT, Pair, address, folder, run
from shop import Cart, Clerk

ERLANG_COOKIE = os.urandom(32).hex()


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
            "gateway": {"address": "127.0.0.1", "port": "any", "public": ["cart/*", "clerk"]},
            "erlang": {"address": "127.0.0.1", "port": "any", "no_epmd": True, "cookie_file": cookie},
        }

    @classmethod
    async def prepare(cls):
        cls.server.host(Cart)
        cls.server.spawn(Clerk(), name="clerk")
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
        def post(path, body):
            request = urllib.request.Request(f"http://127.0.0.1:{self.gateway}{path}", json.dumps(body).encode())
            try:
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as r:
                    return r.read().decode()
            except urllib.error.HTTPError as error:
                with error:
                    return error.read().decode()

        self.assertIn('"rum"', await asyncio.to_thread(post, "/call/cart/g/AddItem", {"name": "rum"}))
        failure = await asyncio.to_thread(post, "/call/cart/g/AddItem", {"name": "rum", "count": 5})
        self.assertIn("the cart is full", failure)
        self.assertNotIn("shop.py", failure)

    async def test_a_stub_in_c(self):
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
        self.assertEqual(await run("protoc", *include, f"--c_out={work}", work / "shop.proto"), (0, ""))
        sources = [HERE / "stub/caller.c", work / "shop.pb-c.c"]
        libraries = [f"-L{BUILD}", f"-Wl,-rpath,{BUILD}", "-lhardtack", "-lprotobuf-c"]
        self.assertEqual(await run("cc", *include, f"-I{BUILD}", *sources, *libraries, "-o", work / "caller"), (0, ""))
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
