# SPDX-License-Identifier: Apache-2.0
"""Nodes that host the entities of entity_plugin.c, and loads on them."""
import concurrent.futures
import json
import os
import subprocess

from harness import LIMIT_S, Failed, Skipped, equal, until
from kv_harness import HERE, Store


class Postgres:
    """A server that ends with the scene."""

    def __init__(self, scene):
        self.process = subprocess.Popen([os.path.join(HERE, "../storage/postgres")], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        scene.cleanups.append(self.process.communicate)
        self.conninfo = self.process.stdout.readline().strip()
        if self.conninfo.startswith("skip: "):
            raise Skipped(self.conninfo[len("skip: "):])
        if not self.conninfo:
            raise Failed("PostgreSQL does not start")

    def do(self, command):
        print(command, file=self.process.stdin, flush=True)
        equal(self.process.stdout.readline().strip(), command)


class Hosts(Store):
    """Members of a store that also host entities."""
    # Links keep their default times: a lease ends long before a silent node is given up.
    options = ["--redial-max", "200ms"]

    def __init__(self, scene, conninfo="", only=None, **kwargs):
        """only: the index of the one that hosts, instead of all."""
        self.conninfo, self.only = conninfo, only
        super().__init__(scene, **kwargs)
        self.settle()

    def arguments(self, index):
        args = self.conninfo if self.only in (None, index) else "none"
        return super().arguments(index) + ["--load", self.scene.plugin("entity") + ":" + args]

    def caller(self, *args):
        """A node that is no member and hosts nothing, with cables that are never cut."""
        node = self.scene.node("caller", "--load", self.scene.plugin("entity") + ":none", *self.options, *args,
                               *[word for n in self.nodes.values() for word in ("--connect", n.address())])
        node.sees(*self.nodes.values())
        return node

    def settle(self, but=None):
        """Waits until the hosts that run have all shards, in equal parts."""
        hosts = [n for i, n in self.running().items() if i != but and self.only in (None, i)]

        def is_even(row):
            shards = [m["shards"] for m in row["members"]]
            return {m["node"] for m in row["members"]} == {n.full for n in hosts} and \
                sum(shards) == row["shards_count"] and max(shards) - min(shards) <= 1

        def look():
            result = hosts[0].run("entities", "ls", "--json", code=None)
            rows = result.json()["types"] if result.code == 0 else []
            return len(rows) == (2 if self.conninfo else 1) and all(map(is_even, rows))
        until("even shards on %s" % [n.name for n in hosts], look, pause=0.2)


def run_load(node, prefix, entities, *methods, **plan):
    """The Report for a Plan of tally.proto."""
    plan = {"prefix": prefix, "entities": entities, "methods": methods, "timeout_ms": 1000 * LIMIT_S, **plan}
    return node.run("call", "load", "Run", json.dumps(plan), "-t", "10m", limit=600).json()


def total(node, prefix, entities):
    return run_load(node, prefix, entities, "Get", callers=64, calls=entities)["sum"]


class Load:
    """A load that runs until stop()."""

    def __init__(self, node, *args, **plan):
        self.node = node
        self.report = concurrent.futures.ThreadPoolExecutor(1).submit(run_load, node, *args, **plan)
        self.more()

    def more(self, calls=50):
        def answered():
            return self.node.run("call", "load", "Progress").json()["calls"]
        before = answered()
        until("calls are answered", lambda: answered() >= before + calls, pause=0.1)

    def stop(self):
        self.node.run("call", "load", "Stop")
        return self.report.result()
