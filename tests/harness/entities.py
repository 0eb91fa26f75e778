# SPDX-License-Identifier: Apache-2.0
"""Nodes that host the entities of entity_plugin.c, a PostgreSQL server for them, and a load generator."""
import decimal
import json
import subprocess
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from .checks import Failed, Skipped, equal
from .node import ROOT, Node, Scene
from .process import LIMIT_S, until
from .store import Store

# A due time that no test reaches.
NEXT_YEAR_MS = (int(time.time()) + 365 * 86400) * 1000


class Postgres:
    """A private PostgreSQL server that is stopped when the scene ends."""
    process: Any

    def __init__(self, scene: Scene, *options: str) -> None:
        # Do not use scene.spawn(), which would kill the script.  It must see the end of its input to stop the server.
        self.process = subprocess.Popen([ROOT / "tests/storage/postgres", *options], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        scene.cleanups.append(self.process.communicate)
        self.conninfo = self.read()
        if self.conninfo.startswith("skip: "):
            raise Skipped(self.conninfo.removeprefix("skip: "))
        if not self.conninfo:
            raise Failed("PostgreSQL does not start")

    def read(self) -> str:
        return str(self.process.stdout.readline().strip())

    def do(self, command: str) -> None:
        print(command, file=self.process.stdin, flush=True)
        answer = self.read()
        if answer.startswith("skip: "):
            raise Skipped(answer.removeprefix("skip: "))
        equal(answer, command)

    def pooler(self) -> str:
        """Starts PgBouncer in transaction mode, and returns a connection string for it."""
        self.do("start pooler")
        return self.conninfo.replace("port=5432", "port=6432")

    def sql(self, text: str) -> str:
        done = subprocess.run(["psql", "-XAtq", self.conninfo + " client_encoding=UTF8", "-c", text],
                              capture_output=True, encoding="utf-8", timeout=LIMIT_S, check=False)
        equal(done.returncode, 0, done.stderr)
        return done.stdout

    def rows(self, query: str) -> list[list[Any]]:
        """Runs a query and returns its rows as lists of JSON values.  Fractions become Decimals, so they stay exact."""
        rows = json.loads(self.sql(f"SELECT coalesce(json_agg(q), '[]') FROM ({query}) q"), parse_float=decimal.Decimal)
        return [list(row.values()) for row in rows]


class Hosts(Store):
    """Members of a store that also host entities."""
    # Keep the default heartbeat and silence timeout, so that a lease expires long before a silent node is declared
    # dead.
    options: Sequence[str] = ["--redial-max", "200ms"]

    def __init__(self, scene: Scene, conninfo: str = "", only: int | None = None, **more: Any) -> None:
        """If `only` is given, only the node with that index hosts entities."""
        self.conninfo, self.only = conninfo, only
        super().__init__(scene, **more)
        self.settle()

    def arguments(self, index: int) -> list[str]:
        args = self.conninfo if self.only in (None, index) else "none"
        return super().arguments(index) + ["--load", self.scene.plugin("entity") + ":" + args]

    def caller(self, *args: str) -> Node:
        """Starts a node that is not a store member and hosts nothing.  It dials the members directly, bypassing any proxies."""
        node = self.scene.node("caller", "--load", self.scene.plugin("entity") + ":none", *self.options, *args,
                               *[word for n in self.nodes.values() for word in ("--connect", n.address())])
        node.sees(*self.nodes.values())
        return node

    def settle(self, but: int | None = None) -> None:
        """Waits until all shards are spread evenly over the running hosts, not counting the host with index `but`."""
        hosts = [n for i, n in self.running().items() if i != but and self.only in (None, i)]
        await_even_shards(hosts, types=2 if self.conninfo else 1)


def await_even_shards(hosts: Sequence[Node], types: int) -> None:
    """Waits until there are `types` entity types, and all the shards of each are spread evenly over `hosts`."""
    def is_even(row: Any) -> bool:
        shards = {member["node"]: member["shards"] for member in row["members"]}
        return set(shards) == {host.full for host in hosts} and sum(shards.values()) == row["shards_count"] and \
            bool(max(shards.values()) - min(shards.values()) <= 1)

    def look() -> bool:
        result = hosts[0].run("entities", "ls", "--json", code=None)
        rows = result.json()["types"] if result.ok else []
        return len(rows) == types and all(map(is_even, rows))
    until(f"even shards on {[host.name for host in hosts]}", look, pause=0.2)


def run_load(node: Node, prefix: str, entities: int, *methods: str, **plan: object) -> Any:
    """Runs a load on `node`, and returns its Report.  The arguments form a Plan; see tally.proto for both messages."""
    plan = {"prefix": prefix, "entities": entities, "methods": methods, "timeout_ms": 1000 * LIMIT_S, **plan}
    return node.run("call", "load", "Run", json.dumps(plan), "-t", "10m", limit=600).json()


def total(node: Node, prefix: str, entities: int) -> Any:
    return run_load(node, prefix, entities, "Get", callers=64, calls=entities)["sum"]


class Load:
    """A load that runs in the background until stop() is called."""

    def __init__(self, node: Node, *args: Any, **plan: Any) -> None:
        self.node = node
        self.report = ThreadPoolExecutor(1).submit(run_load, node, *args, **plan)
        self.more()

    def more(self, calls: int = 50) -> None:
        def answered() -> Any:
            return self.node.run("call", "load", "Progress").json()["calls"]
        before = answered()
        until("calls are answered", lambda: answered() >= before + calls, pause=0.1)

    def stop(self) -> Any:
        self.node.run("call", "load", "Stop")
        return self.report.result()
