# SPDX-License-Identifier: Apache-2.0
"""A cluster that is installed as docs/operations.md describes, with a folder in the place of each machine.

    a, b, c   the members of the store, which host nothing; c is kept a follower
    d, e      the hosts of the ledgers, which are no members
    client    a node whose only link goes to c
    gateway   a gateway whose only link goes to c

On PostgreSQL alone, the five nodes from a to e have the store's database, and none leads.
"""
import concurrent.futures
import itertools
import math
import os
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from harness import Node, Skipped, until
from harness.entities import Postgres, await_even_shards
from harness.proxy import Proxy
from harness.store import Store
from harness.subprocesses import NO_CORE, expect_faults, is_sanitized, shop

from ledger.callers import Clerk, WebClient

HERE = Path(__file__).resolve().parent
FOLDERS = ("/etc/hardtack", "/var/lib/hardtack", "/usr/lib/shop")
CONFIGURATION = """
[node]
name = {name}
hostname = {hostname}
admin_socket = {socket}
threads = {threads}
spin = off
[listen here]
address = 127.0.0.1
port = {port}
[security]
cookie_file = {root}/etc/hardtack/cookie
[limits]
redial_max = 200ms
[entities]
"""
GATEWAY = """
[gateway]
address = 127.0.0.1
port = {port}
public = store/*, postgres/*, hardtack.kv
messages_per_second = 10000
calls = 1024
call_timeout = 1m
"""
ALONE = """
[kv]
postgres = log
[postgres log]
url = dbname=shop user={user}
"""


@dataclass(frozen=True)
class Placement:
    storage: str  # "store" or "postgres"
    language: str  # "c" or "python", for the hosts and the client
    process: str  # "node" or "subprocess", for the code of the hosts
    caller: str = ""  # "host", "client" or "gateway"
    alone: str = ""  # "alone" if the store is in PostgreSQL too
    busy: bool = False  # the hosts also have the 200 actors of busy_plugin.c


def placements(*dimensions):
    """Returns every combination of the values of Placement's fields, by a name such as store-c-node-host."""
    return {"-".join(values): Placement(*values) for values in itertools.product(*dimensions)}


class Machine(Node):
    """A node with its own files.  It has the same port after a restart."""

    def __init__(self, scene, name, hostname, peers=(), threads=2):
        super().__init__(scene, name)
        self.root, self.full, self.port = scene.path(name), f"{name}@{hostname}", scene.reserve_port()
        for folder in FOLDERS:
            os.makedirs(self.root + folder, 0o700)
        shutil.copy(scene.make_cookie(), self.root + "/etc/hardtack/cookie")
        self.config = self.root + "/etc/hardtack/hardtack.conf"
        self.argv = [scene.program, "start", "--config", self.config]
        scene.write(self.config, CONFIGURATION.format(hostname=hostname, threads=threads, **vars(self))
                    + "".join(f"[peer p{i}]\naddress = {address}\n" for i, address in enumerate(peers)))
        scene.nodes.append(self)

    def configure(self, text):
        with open(self.config, "a", encoding="utf-8") as out:
            out.write(text)

    def command(self, *args):
        return [*NO_CORE, *self.argv, *map(str, args)]

    def restart(self):
        self.stop()
        self.start()

    def reload(self):
        before = self.log().count("HT-NODE-RELOAD")
        self.signal(signal.SIGHUP)
        until(f"{self.name} has reloaded", lambda: self.log().count("HT-NODE-RELOAD") > before)


def start_all(machines):
    with concurrent.futures.ThreadPoolExecutor(len(machines)) as pool:
        list(pool.map(Machine.start, machines))


class Client(Machine):
    """A small program, which handles no signals and reads its cookie only when it starts."""

    def stop(self):
        self.kill()

    def reload(self):
        self.restart()


class Members(Store):
    """The store, on the machines a, b and c.  `prepare` gets each machine before its first start."""

    def __init__(self, scene, prepare, by_hand):
        super().__init__(scene, size=0)
        for index, name in enumerate("abc", 1):
            peers = [node.address() for node in self.nodes.values()]
            machine = self.nodes[index] = Machine(scene, name, f"node{index}.example", peers)
            setting = "bootstrap = yes\n" * (index == 1) if by_hand else "members = a@node1.example, b@node2.example, c@node3.example\n"
            machine.configure(f"[kv]\ndirectory = {machine.root}/var/lib/hardtack/kv\n{setting}")
            prepare(machine)
        start_all(list(self.nodes.values()))
        self.leader()
        for index in (2, 3) if by_hand else ():
            self.add(index)


class MembersOnPostgres(Store):
    def __init__(self, scene):
        super().__init__(scene, size=0)
        for index, name in enumerate("abc", 1):
            self.nodes[index] = Machine(scene, name, f"node{index}.example", [node.address() for node in self.nodes.values()])
            self.nodes[index].configure(ALONE.format(user="postgres"))
        start_all(list(self.nodes.values()))

    def leader(self, but=()):
        """The faults that are meant for a leader hit a."""
        return 1


class Deployment:
    def __init__(self, scene, placement, prepare_member=lambda machine: None, by_hand=False, probation="1s"):
        self.scene, self.placement, self.probation = scene, placement, probation
        self.outage_ended = -math.inf
        if placement.language == "python":
            self.need_python()
        self.postgres = self.start_postgres() if placement.storage == "postgres" else None
        expect_faults(scene)
        self.store = MembersOnPostgres(scene) if placement.alone else Members(scene, prepare_member, by_hand)
        self.members = self.a, self.b, self.c = list(self.store.nodes.values())
        self.cables = [Proxy(scene, member.port) for member in self.members]
        self.d = self.host("d", "node4.example", [member.address() for member in self.members])
        self.e = self.host("e", "node5.example", [cable.address for cable in self.cables] + [self.d.address()])
        self.hosts = [self.d, self.e]
        start_all(self.hosts)
        until("the store knows the types", self.knows_types)
        self.keep_c_a_follower()

    def need_python(self):
        if is_sanitized(self.scene):
            raise Skipped("a plain interpreter cannot load a package that has a sanitizer")
        if not os.path.isdir(self.scene.build + "/python/hardtack"):
            raise Skipped("the Python package is not built")
        self.scene.env["PYTHONPATH"] = self.scene.build + "/python"

    def start_postgres(self):
        """The clients of libpq, including the hosts, find the server by their environment."""
        server = Postgres(self.scene)
        settings = dict(word.split("=") for word in server.conninfo.split())
        self.scene.env.update(PGHOST=settings["host"], PGPORT=settings["port"], PGUSER=settings["user"])
        subprocess.run(["createdb", "shop"], env=self.scene.env, check=True)
        return server

    # ---- the hosts

    def code(self, release="works"):
        """Returns the program of the hosts.  shop_plugin.c explains the releases."""
        path = HERE / "shop.py" if self.placement.language == "python" else Path(self.scene.build, "tests/cross/ledger/shop_plugin.so")
        return path.read_bytes().replace(b"shop-release:works", b"shop-release:" + release.encode())

    def host(self, name, hostname, peers):
        # More busy threads than processors would test the kernel's scheduler, and not ours.
        machine = Machine(self.scene, name, hostname, peers, threads=1 if self.placement.busy else 2)
        machine.caller = Clerk(self.scene, name)
        if self.placement.busy:
            machine.configure(f"[plugin busy]\npath = {self.scene.plugin('busy')}\n")
        is_python, is_isolated = self.placement.language == "python", self.placement.process == "subprocess"
        path = machine.root + "/usr/lib/shop/shop." + ("py" if is_python else "so")
        Path(path).write_bytes(self.code())
        os.chmod(path, 0o755)
        args = machine.caller.path + (" postgres" if self.postgres else "")
        if self.postgres:
            machine.configure("[postgres shop]\nurl = dbname=shop\ntypes = postgres\njson = yes\n")
        if self.placement.alone:
            self.postgres.sql(f"CREATE ROLE {name} SUPERUSER LOGIN")
            machine.configure(ALONE.format(user=name) + "types = store\n")
        if is_isolated:
            program = f"program = {sys.executable}\nscript = {path}" if is_python else f"plugin = {path}"
            machine.configure(f"[subprocess shop]\n{program}\nargs = {args}\nprobation = {self.probation}\n")
        elif is_python:
            machine.argv = [sys.executable, path, *args.split(), "--config", machine.config]
        else:
            machine.configure(f"[plugin shop]\npath = {path}\nargs = {args}\n")
        return machine

    def subprocess_pids(self, host):
        return [shop(host)["pid"]] if self.placement.process == "subprocess" else []

    def knows_types(self):
        """A host is ready before the store has recorded its types, and a call to an unknown type fails at once."""
        result = self.c.run("entities", "ls", "--json", code=None)
        return result.ok and len(result.json()["types"]) == (2 if self.postgres else 1)

    def wait_for_owners(self, *hosts):
        await_even_shards(hosts, types=2 if self.postgres else 1)

    def end_outage(self):
        """Notes that entities can answer again, after a time without a majority or without hosts."""
        self.outage_ended = time.monotonic()

    def restart_hosts(self):
        for host in self.hosts:
            host.stop()
        start_all(self.hosts)

    def cut_e_from_the_store(self, cut):
        for cable in self.cables:
            cable.hold(cut)
        if self.placement.alone:
            self.postgres.sql("ALTER ROLE e " + ("NOLOGIN" if cut else "LOGIN"))
            self.postgres.sql(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'e' AND {cut}")

    # ---- the callers

    def leader(self):
        return self.store.nodes[self.store.leader()]

    def keep_c_a_follower(self):
        """A leader refuses the transfer while it is new, and while it adds a member."""
        until("c is a follower", lambda: self.leader() is not self.c or self.c.run("raft", "transfer", code=None).ok)

    def caller(self, kind):
        """Starts a caller of that kind, and returns its machine, whose `caller` takes the calls."""
        return {"host": lambda: self.d, "client": self.client, "gateway": self.gateway}[kind]()

    def client(self):
        machine = Client(self.scene, "client", "node6.example", [self.c.address()])
        machine.caller = Clerk(self.scene, "client")
        if self.placement.language == "python":
            machine.argv = [sys.executable, str(HERE / "shop.py"), machine.caller.path, "--client", "--config", machine.config]
        else:
            machine.argv = [self.scene.build + "/tests/cross/ledger/client", self.c.address(),
                            machine.root + "/etc/hardtack/cookie", machine.caller.path]
        machine.start()
        return machine

    def gateway(self):
        machine = Machine(self.scene, "gateway", "node7.example", [self.c.address()])
        machine.configure(GATEWAY.format(port=self.scene.reserve_port()))
        machine.start()
        machine.caller = WebClient(self.scene, machine.gateway)
        return machine
