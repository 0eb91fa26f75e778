# SPDX-License-Identifier: Apache-2.0
"""Runs real Erlang nodes together with Hardtack nodes, using a private epmd."""
import contextlib
import functools
import os
import re
import select
import socket
import subprocess
import tempfile
import threading
from pathlib import Path
from typing import Any

from .checks import Failed, Skipped
from .node import ROOT, Node, Scene
from .process import LIMIT_S, find_program, until

# Many nodes run at the same time, so give each one scheduler and turn off busy waiting.
MODEST = ["+S", "1", "+SDcpu", "1", "+SDio", "1", "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none"]
COMPILING = threading.Lock()


@functools.cache
def compiled() -> tempfile.TemporaryDirectory[str]:
    """Compiles tests/erlang/console.erl once, into a temporary folder that is removed when the program exits."""
    folder = tempfile.TemporaryDirectory(prefix="hts-")
    subprocess.run(["erl", "-noinput", *MODEST, "-eval",
                    f'{{ok, _}} = compile:file("{ROOT}/tests/erlang/console", [report]), halt().'], cwd=folder.name, check=True)
    return folder


class Erl:
    def __init__(self, world: World, name: str, flags: list[str]) -> None:
        self.name, self.full = name, name + "@" + world.host
        self.log_path = world.scene.path(name + ".erl.log")
        self.expected: list[str] = []
        self.process: Any = world.scene.spawn(
            "erl", "-noshell", "-name" if set(".:") & set(world.host) else "-sname", self.full, "-start_epmd", "false",
            "-setcookie", world.cookie, "-pa", world.code, *flags,
            "-kernel", "inet_dist_use_interface", world.interface, "net_setuptime", LIMIT_S,
            "logger", "[{handler,default,logger_std_h,#{config=>#{type=>standard_error}}}]", "-s", "console",
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=self.log_path)
        world.scene.nodes.append(self)
        self(f"C = 'c@{world.host}', A = {{agent, C}}")

    def begin(self, expressions: str) -> None:
        self.process.stdin.write(expressions.encode() + b".\n")
        self.process.stdin.flush()

    def result(self) -> str:
        ready = select.select([self.process.stdout], [], [], 2 * LIMIT_S)[0]
        line: str = self.process.stdout.readline().decode(errors="replace").strip() if ready else ""
        if not line.startswith("ok "):
            raise Failed(f"{self.name}: {line or 'no answer'}")
        return line[3:]

    def __call__(self, expressions: str) -> str:
        """Evaluates Erlang expressions, and returns the last value as text.

        The variable C is bound to the name of the Hardtack node "c", and A to the `agent` actor on that node.
        """
        self.begin(expressions)
        return self.result()

    def log(self) -> str:
        return Path(self.log_path).read_text(encoding="utf-8", errors="replace")

    def logged_nothing(self) -> None:
        """Checks that the log has no reports, except those that contain one of the strings in `self.expected`."""
        if self.process.returncode is None:
            self("flush_log()")
        for report in re.split(r"(?m)^(?==[A-Z]+ REPORT)", self.log()):
            if report.strip() and not any(text in report for text in self.expected):
                raise Failed(f"{self.name} has logged: {report}")

    def end(self) -> None:
        self.process.kill()
        self.process.wait()


class World:
    def __init__(self, scene: Scene) -> None:
        find_program("erl")
        with COMPILING:
            self.code = compiled().name
        self.scene, self.host, self.flags = scene, "localhost", MODEST
        self.address, self.interface = "127.0.0.1", "{127,0,0,1}"
        self.cookie = os.urandom(32).hex()
        self.epmd_port = scene.reserve_port()
        scene.env.update(ERL_EPMD_PORT=str(self.epmd_port), ERL_CRASH_DUMP="/dev/null")
        self.start_epmd()

    def use_ipv6(self) -> None:
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError as error:
            raise Skipped("the loopback interface has no IPv6") from error
        self.host = self.address = "::1"
        self.interface, self.flags = "{0,0,0,0,0,0,0,1}", [*self.flags, "-proto_dist", "inet6_tcp"]

    def start_epmd(self) -> None:
        self.epmd = self.scene.spawn("epmd", "-address", "127.0.0.1", stderr=subprocess.DEVNULL)
        until("epmd answers", self.names)

    def stop_epmd(self) -> None:
        self.epmd.kill()
        self.epmd.wait()

    def names(self) -> bytes:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.epmd_port), LIMIT_S) as epmd:
            epmd.sendall(b"\0\1n")
            return epmd.makefile("rb").read()
        return b""

    def registered(self, name: str, is_so: bool = True) -> None:
        until("epmd's word on " + name, lambda: is_so == (b"name %s at" % name.encode() in self.names()))

    def erl(self, name: str = "e", *flags: str) -> Erl:
        self.registered(name, False)
        return Erl(self, name, [*self.flags, *flags])

    def node(self, name: str = "c", *args: str, port: int | str = "any", **sections: str) -> Node:
        """Starts a Hardtack node.

        `sections` maps a configuration section to extra lines for it.  An underscore in its name stands for a space.
        """
        scene = self.scene
        lines = {"node": "name = " + name,
                 "security": "cookie_file = " + scene.make_cookie(),
                 "limits": "connect_timeout = 60s\nhandshake_timeout = 60s\nredial_max = 200ms",
                 "erlang": f"address = {self.address}\nport = {port}\ncookie_file = {scene.write(name + '.cookie', self.cookie)}"}
        config = "".join(f"[{key.replace('_', ' ')}]\n{lines.get(key, '')}\n{sections.get(key, '')}\n" for key in lines | sections)
        self.registered(name, False)
        node = scene.node(name, "--hostname", self.host, "--silence", "60s", "--load", scene.plugin("erlang"),
                          "--load", scene.plugin("calculator"), *args, config=scene.write(name + ".conf", config))
        if self.epmd.returncode is None:
            self.registered(name)
        return node

    def pair(self, *args: str, **sections: str) -> tuple[Node, Erl]:
        """Starts the Hardtack node "c" and the Erlang node "e", and connects them."""
        c, e = self.node("c", *args, **sections), self.erl()
        e("true = net_kernel:connect_node(C)")
        c.sees(e)
        return c, e

    def end_well(self) -> None:
        """Checks that the Hardtack nodes stop cleanly, and that no Erlang node has logged anything unexpected."""
        for node in self.scene.nodes:
            if not isinstance(node, Erl) and node.process.returncode is None:
                node.stop()
        for node in self.scene.nodes:
            if isinstance(node, Erl):
                node.logged_nothing()
