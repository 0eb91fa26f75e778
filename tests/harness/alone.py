# SPDX-License-Identifier: Apache-2.0
"""Nodes that keep their store in PostgreSQL instead of Raft."""
from collections.abc import Sequence
from pathlib import Path

from .entities import Postgres, await_even_shards
from .node import Node, Scene
from .process import until
from .store import Network, Store


def alone_config(scene: Scene, url: str, kv: str = "", types: str = "tally", security: str = "") -> str:
    """Returns a configuration that all nodes can share.  `kv` holds extra lines for the [kv] section."""
    return (f"[node]\nthreads = 1\n[security]\ncookie_file = {scene.make_cookie()}\n{security}\n[kv]\npostgres = main\n{kv}\n"
            f"[postgres main]\nurl = {url}\n" + (f"types = {types}\n" if types else ""))


class Alone(Store):
    """A cluster of nodes numbered from 1, each hosting the `tally` entity type of entity_plugin.c."""
    options: Sequence[str] = ["--redial-max", "200ms"]

    def __init__(self, scene: Scene, url: str, size: int = 3, settings: str = "") -> None:
        self.scene, self.network, self.nodes = scene, Network(), {}
        self.config = scene.write("alone.conf", alone_config(scene, url, settings))
        for index in range(1, size + 1):
            self.start(index)
        self.settle()

    def arguments(self, index: int) -> list[str]:
        others = [word for i, node in self.nodes.items() if i != index for word in ("--connect", node.address())]
        return [*self.options, *others, "--load", self.scene.plugin("entity")]

    def caller(self) -> Node:
        """Starts a node that has no database and hosts nothing."""
        node = self.scene.node("caller", "--load", self.scene.plugin("entity") + ":none", *self.options,
                               *[word for n in self.nodes.values() for word in ("--connect", n.address())])
        node.sees(*self.running().values())
        return node

    def settle(self) -> None:
        await_even_shards(list(self.running().values()), types=1)


class Pair(Postgres):
    """A primary with a synchronous standby, behind PgBouncer."""

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self.url = self.pooler()
        self.do("start standby")
        self.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
        self.sql("SELECT pg_reload_conf()")
        until("the standby is synchronous", lambda: self.rows("SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'"))

    def lose_primary(self) -> None:
        """Crashes the primary and points PgBouncer at the standby, without promoting the standby."""
        self.do("crash")
        standby = self.conninfo.replace("port=5432", "port=5433")
        settings = Path(standby.split()[0].removeprefix("host="), "pooler.ini")
        settings.write_text(settings.read_text().replace("port=5432", "port=5433"))
        self.conninfo = self.url + " dbname=pgbouncer"
        self.sql("RELOAD")
        self.conninfo = standby
