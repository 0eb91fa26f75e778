# SPDX-License-Identifier: Apache-2.0
"""Erlang/OTP as a contestant: which release takes part, the settings that it tries, and pairs of its nodes."""
import itertools
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Any

from rounds import LIMIT_S, Figures, await_line, figures_in, processor_ns

# isort: split
from harness import ROOT, Failed, Scene
from harness.certificates import certificate
from harness.erlang import MODEST, World

NEWEST = ROOT / "build/conda-erlang"

# Each setting has flags of erl, and options for the sockets of the distribution.  No setting is the best for all kinds of work.
# Both nodes share the machine, so one scheduler for each is often faster than one for each core.
LEAN = "+S 1 +zdbbl 4096 +hmqd off_heap +hms 8192"
BUFFER = "{buffer,262144}"
SETTINGS = {
    "default": ("", ""),
    "queues": ("+zdbbl 32768 +hmqd off_heap", ""),
    "batch": (LEAN, BUFFER + ",{delay_send,true},{high_watermark,262144},{low_watermark,131072}"),
    "nagle": (LEAN + " -kernel dist_nodelay false", BUFFER),
    "spin": (LEAN + " +sbwt very_long", BUFFER),
    "sleep": ("+S 1 +sbwt none +sbwtdcpu none +sbwtdio none", BUFFER),
}
# These are the settings that are tried for each kind of work.
FOR_CALLS = ("default", "spin", "sleep")
FOR_MANY_CALLS = ("default", "batch", "nagle", "spin")
FOR_CASTS = ("default", "queues", "batch", "nagle")
FOR_PAUSES = ("default", "sleep")
FOR_ONE_NODE = ("default", "queues", "spin", "sleep")


def choose() -> bool:
    """Puts the fetched Erlang before the installed one in PATH, and prints the version.  Returns whether there is any.

    A scene copies the environment, so call this before making one.
    """
    os.environ["PATH"] = f"{NEWEST}/lib/erlang/bin:{os.environ['PATH']}"
    os.environ["ERL_CRASH_DUMP_SECONDS"] = "0"
    if not (shutil.which("erl") and shutil.which("erlc")):
        print("# erl is not installed: no Erlang/OTP figures", flush=True)
        return False
    ask = 'io:format("~s/releases/~s", [code:root_dir(), erlang:system_info(otp_release)]), halt().'
    file = Path(subprocess.check_output(["erl", "-noinput", *MODEST, "-eval", ask], text=True, timeout=LIMIT_S), "OTP_VERSION")
    print("# Erlang/OTP", file.read_text(encoding="ascii").strip() if file.exists() else file.parent.name, flush=True)
    return True


def compile_into(folder: str, module: str) -> None:
    subprocess.run(["erlc", "-o", folder, ROOT / f"bench/erlang/{module}.erl"], check=True, timeout=LIMIT_S)


class Pairs:
    """A server and a client of erlang/hbench.erl for each setting.  They start at their first use, and stay warm until the scene ends."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.world = scene, World(scene)
        self.running: dict[tuple[str, bool], list[subprocess.Popen[Any]]] = {}
        self.numbers = itertools.count()
        self.authority = certificate(scene, "ca")
        self.own = certificate(scene, "erlang", "DNS:localhost", by=self.authority, extension="basicConstraints=CA:FALSE")
        compile_into(scene.dir, "hbench")

    def tls_flags(self, setting: str) -> list[str]:
        side = f'{{certfile,"{self.own[0]}"}},{{keyfile,"{self.own[1]}"}},{{cacertfile,"{self.authority[0]}"}},{{verify,verify_peer}}'
        if setting != "default":
            side += """,{versions,['tlsv1.3']},{ciphers,["TLS_AES_128_GCM_SHA256"]}"""
        text = f"[{{server,[{side},{{fail_if_no_peer_cert,true}}]}},{{client,[{side}]}}].\n"
        return ["-proto_dist", "inet_tls", "-ssl_dist_optfile", self.scene.write(setting + ".tls", text)]

    def start(self, setting: str, tls: bool) -> list[subprocess.Popen[Any]]:
        flags, options = SETTINGS[setting]
        command = ["erl", "-noshell", "-start_epmd", "false", "-connect_all", "false", "-setcookie", self.world.cookie, *flags.split(),
                   "-pa", self.scene.dir, "-kernel", "inet_dist_use_interface", self.world.interface, "net_setuptime", "60",
                   *(["inet_dist_listen_options", f"[{options}]", "inet_dist_connect_options", f"[{options}]"] if options else []),
                   *(self.tls_flags(setting) if tls else [])]
        server, client = (f"node{next(self.numbers)}@localhost" for _ in range(2))
        nodes = []
        for name, role in (server, ["server"]), (client, ["client", server]):
            nodes.append(self.scene.spawn(*command, "-sname", name, "-s", "hbench", *role, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            await_line(nodes[-1].stdout, "hbench: ")
        return nodes

    def measure(self, setting: str, tls: bool, *work: object) -> Figures:
        """`work` has the elements of a tuple for hbench:run().  The figure "percent" is the processor time of both nodes."""
        nodes = self.running.pop((setting, tls), None) or self.start(setting, tls)
        client = nodes[1]
        assert client.stdin is not None
        used_ns, began_ns = sum(processor_ns(node.pid) for node in nodes), time.monotonic_ns()
        try:
            os.write(client.stdin.fileno(), f"{{{', '.join(map(str, work))}}}.\n".encode())
            figures = figures_in(await_line(client.stdout, "hbench: "))
        except (Failed, OSError):
            for node in nodes:
                node.kill()
            raise
        self.running[setting, tls] = nodes
        return {**figures, "percent": 100 * (sum(processor_ns(node.pid) for node in nodes) - used_ns) / (time.monotonic_ns() - began_ns)}

    def contestants(self, settings: Iterable[str], tls: bool, *work: object) -> list[tuple[str, Callable[[], Figures]]]:
        return [(f"erlang{'-tls' * tls}:{setting}", partial(self.measure, setting, tls, *work)) for setting in settings]
