# SPDX-License-Identifier: Apache-2.0
"""Runs a key-value store on real nodes, over networks that a test can partition."""
import os
import random
import subprocess
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from .checks import Failed, Skipped
from .node import Node, Scene
from .process import find_program, until
from .proxy import Proxy

FAST = ["--heartbeat", "200ms", "--silence", "1s", "--redial-max", "200ms"]


def ip(*args: str, check: bool = True) -> None:
    done = subprocess.run([find_program("ip"), *args], capture_output=True, text=True, check=False)
    if check and done.returncode != 0:
        raise Skipped(f"no network can be made here: ip {' '.join(args)}: {done.stderr.strip()}")


class Bridge:
    """A Linux bridge that connects network namespaces in a /24 subnet.  The test process has the address .254."""

    def __init__(self, scene: Scene) -> None:
        """Picks a free subnet.  The bridge is named after it and device names are unique, so no other scene can pick it too."""
        self.scene = scene
        for subnet in random.sample(range(256), 256):
            self.name, self.net = f"htb{subnet}", f"10.214.{subnet}."
            try:
                # Set a MAC address, or the bridge would change its address as namespaces join it.
                ip("link", "add", self.name, "address", self.mac(254), "up", "type", "bridge")
                break
            except Skipped as error:
                if "File exists" not in str(error):
                    raise
        else:
            raise Failed("the bridges htb0 to htb255 all exist")
        scene.cleanups.append(lambda: ip("link", "del", self.name, check=False))
        ip("addr", "add", self.address(254) + "/24", "dev", self.name)
        self.stem = "ht" + os.urandom(4).hex()  # Never reuse a name: the kernel deletes a namespace's devices lazily.

    def address(self, number: int) -> str:
        return f"{self.net}{number}"

    @staticmethod
    def mac(number: int) -> str:
        return f"02:00:00:00:01:{number:02x}"

    def machine(self, number: int) -> list[str]:
        """Creates a namespace on the bridge, and returns the command prefix that runs a program in it."""
        space = f"{self.stem}-{number}"
        self.scene.cleanups.append(lambda: ip("netns", "del", space, check=False))
        ip("netns", "add", space)
        ip("link", "add", space, "master", self.name, "up", "type", "veth", "peer", "name", "eth0", "address", self.mac(number),
           "netns", space)
        ip("-n", space, "addr", "add", self.address(number) + "/24", "brd", "+", "dev", "eth0")
        ip("-n", space, "link", "set", "eth0", "up")
        ip("-n", space, "link", "set", "lo", "up")
        return ["ip", "netns", "exec", space]


class Network:
    """The simplest network: nodes dial each other directly, so it cannot be partitioned."""

    def prepare(self, index: int) -> list[str]:
        """Sets up the network for a node, and returns the prefix for its command."""
        return []

    def host(self, index: int) -> str:
        return "127.0.0.1"

    def dial(self, index: int, others: Mapping[int, Node]) -> list[str]:
        """Returns the addresses that the node `index` should dial."""
        return [node.address() for node in others.values()]

    def cut(self, a: int, b: int, cut: bool) -> None:
        raise Failed("this network has no cables")


class Proxies(Network):
    """Puts a proxy between each pair of nodes.  The node with the higher index dials, and cut() pauses the proxy."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.cables: dict[tuple[int, int], Proxy] = {}

    def dial(self, index: int, others: Mapping[int, Node]) -> list[str]:
        for other, node in others.items():
            if other < index and (other, index) not in self.cables:
                self.cables[other, index] = Proxy(self.scene, node.port)
        return [self.cables[other, index].address for other in others if other < index]

    def cut(self, a: int, b: int, cut: bool) -> None:
        self.cables[min(a, b), max(a, b)].hold(cut)


class Namespaces(Network):
    """Gives each node its own network namespace on one bridge.

    cut() installs a wrong MAC address for the peer, so that packets are lost silently.
    """

    def __init__(self, scene: Scene) -> None:
        self.bridge = Bridge(scene)
        self.prefixes: dict[int, list[str]] = {}

    def prepare(self, index: int) -> list[str]:
        if index not in self.prefixes:
            self.prefixes[index] = self.bridge.machine(index)
        return self.prefixes[index]

    def host(self, index: int) -> str:
        return self.bridge.address(index)

    def dial(self, index: int, others: Mapping[int, Node]) -> list[str]:
        return [f"{self.host(other)}:{node.port}" for other, node in others.items() if other < index]

    def cut_one_way(self, a: int, b: int, cut: bool) -> None:
        ip("-n", self.prefixes[a][-1], "neigh", "replace", self.host(b), "lladdr", "02:00:00:00:02:ff" if cut else Bridge.mac(b),
           "dev", "eth0", "nud", "permanent")

    def cut(self, a: int, b: int, cut: bool) -> None:
        self.cut_one_way(a, b, cut)
        self.cut_one_way(b, a, cut)


class Store:
    """A cluster of nodes numbered from 1, each of which is a member of the store."""
    options: Sequence[str] = FAST

    def __init__(self, scene: Scene, size: int = 3, network: Network | None = None,
                 directories: Mapping[int, str] | None = None, settings: str = "") -> None:
        """Starts `size` nodes and makes them members.  `settings` holds extra lines for the [kv] section."""
        self.scene = scene
        self.config = scene.write("store.conf", f"[node]\nname = overridden\n[security]\ncookie_file = {scene.make_cookie()}\n"
                                                f"[kv]\n{settings}")
        self.network = network or Proxies(scene)
        self.nodes: dict[int, Node] = {}
        self.directories = directories or {}
        for index in range(1, size + 1):
            self.start(index)
        if size > 0:
            self.leader()
        for index in range(2, size + 1):
            self.add(index)

    def directory(self, index: int) -> str:
        return self.directories.get(index, self.scene.path(f"store{index}"))

    def arguments(self, index: int) -> list[str]:
        args = ["--kv-directory", self.directory(index), *self.options] + ["--kv-bootstrap"] * (index == 1)
        for address in self.network.dial(index, {other: node for other, node in self.nodes.items() if other != index}):
            args += ["--connect", address]
        return args

    def start(self, index: int) -> None:
        """Starts or restarts a node.  A restarted node keeps its port, because the others still dial it."""
        prefix, args = self.network.prepare(index), self.arguments(index)
        if index in self.nodes:
            self.nodes[index].start(*args, port=self.nodes[index].port, config=self.config)
        else:
            self.nodes[index] = self.scene.node(f"n{index}", *args, prefix=prefix, port=self.scene.reserve_port(), config=self.config)

    def replace(self, index: int) -> None:
        """Starts a new node with an empty directory, and makes it a member."""
        self.start(index)
        self.add(index)

    def add(self, index: int, via: int = 1) -> None:
        self.nodes[via].run("raft", "add", self.nodes[index].full, limit=90)

    def running(self) -> dict[int, Node]:
        return {index: node for index, node in self.nodes.items() if node.process.poll() is None}

    def status(self, index: int) -> Any:
        result = self.nodes[index].run("kv", "status", "--json", "-t", "5s", code=None)
        return result.json() if result.ok else None

    def leader(self, but: Collection[int] = ()) -> int:
        """Waits until a node claims to be the leader, and returns its index.  Ignores the nodes whose indexes are in `but`.

        If several nodes make that claim, returns the one with the highest Raft term.
        """
        def look() -> int | None:
            rows = [(s["term"], i) for i in self.running() if i not in but and (s := self.status(i)) and s["role"] == "leader"]
            return max(rows)[1] if rows else None
        return until("a leader", look)

    def follower(self) -> int:
        leader = self.leader()
        return next(index for index in self.running() if index != leader)

    def write(self, via: int) -> None:
        """Waits until the store accepts a write through the node `via`."""
        self.nodes[via].run("kv", "put", "probe", "x", "-t", "50s")

    def isolate(self, index: int, cut: bool) -> None:
        for other in self.nodes:
            if other != index:
                self.network.cut(index, other, cut)

    def kill(self, index: int) -> None:
        self.nodes[index].kill()

    def same_everywhere(self) -> None:
        """Waits until all running nodes have applied the same entries, and checks that their keys have the same revisions."""
        def look() -> bool:
            rows = [self.status(index) for index in self.running()]
            return all(rows) and len({(s["applied_index"], s["revision"], s["keys"], s["bytes"]) for s in rows}) == 1
        until("the same state on every node", look)
        revisions = {index: [row["revision"] for row in node.run("kv", "ls", "--stale", "--json").json()]
                     for index, node in self.running().items()}
        for index, own in revisions.items():
            if own != next(iter(revisions.values())):
                raise Failed(f"n{index} holds something else")
