# SPDX-License-Identifier: Apache-2.0
"""What the release has stored about forgotten entities: their marks, their due times, and the key of a type that has moved."""
import json

from data import start_postgres
from harness import Failed, until
from harness.process import must
from nodes import Node
from releases import Tree
from trial import Trial

# `values` stays in the store, `order` is in PostgreSQL from the start, and `bank` moves there.
STATES: dict[str, object] = {"values": {"ratio": 1.5}, "order": {"cents": 5}, "bank": {"cards": ["x"]}}
MOVED = "hardtack/entity/bank/moved"


def _import(node: Node, kind: str, **states: object) -> None:
    lines = "".join(json.dumps({"id": key, "state": state}) + "\n" for key, state in states.items())
    node.must("entities", "import", kind, "--replace", "-t", "60s", stdin=lines.encode())


def _ids(node: Node, kind: str) -> list[str]:
    return node.must("entities", "ids", kind).split()


def _raw(node: Node, kind: str) -> str:
    return node.must("entities", "export", kind, "--raw")


def check(trial: Trial) -> None:
    """Checks that the records that the release has marked as forgotten are found by their due times and deleted.

    This must work both in the store and in PostgreSQL.  Entities whose state was merely emptied must stay, and the records of a type
    that the release has moved to another storage must wait for a purge.
    """
    database = start_postgres(trial)
    store, host = Node(trial, "a").start(trial.old, kv="bootstrap = yes"), Node(trial, "b")

    def start_host(tree: Tree, types: str) -> None:
        code = host.install(*tree.python("python_orders.py"), "first")
        host.start(tree, [store], more=f"[entities]\nlease = 20s\n{code}[postgres shop]\nurl = {database}\ntypes = {types}\n")

    def due() -> tuple[int, str]:
        """Returns how many records wait in the index of the store, and which ones wait in that of the database."""
        keys = store.must("kv", "ls", "--keys", "hardtack/entity-due/values/").split()
        return len(keys), must("psql", database, "-XAtc", "SELECT type || '/' || id FROM hardtack_entity WHERE due > 0 ORDER BY 1").out

    start_host(trial.old, "order")
    _import(host, "bank", kept=STATES["bank"])
    host.must("entities", "pause", "bank", "-t", "60s")
    records = _raw(host, "bank")
    host.stop()
    store.must("kv", "del", "hardtack/entity/bank/storage")
    start_host(trial.old, "order, bank")
    host.must("entities", "import", "bank", "--replace", "-t", "60s", stdin=records.encode())
    host.must("entities", "resume", "bank", "-t", "60s")
    for kind, state in STATES.items():
        _import(host, kind, emptied=state, gone=state, kept=state)
        _import(host, kind, emptied={})
        host.must("entities", "delete", kind + "/gone")
    records = _raw(host, "bank")
    if due() != (1, "bank/gone\norder/gone\n") or not store.cli("kv", "get", MOVED).ok:
        raise Failed(f"the old program has not stored the due times and {MOVED}: {due()}")
    host.stop()
    store.stop()

    store.start(trial.new, kv="")
    start_host(trial.new, "order, bank")
    # The purge of any type gives a shard a new token, so the sweep of all types begins without waiting for a minute.
    _import(host, "payer", gone={"declined": ["x"]})
    host.must("entities", "delete", "payer/gone")
    host.must("entities", "purge", "payer", "-t", "60s")
    until("the sweep has deleted the release's forgotten records",
          lambda: "gone" not in _ids(host, "values") + _ids(host, "order"), 90, pause=0.1)
    trial.expect(due() == (0, "bank/gone\n"), "other records wait for their deletion", str(due()))
    trial.expect(_raw(host, "bank") == records, "a type that has moved has other records")
    for kind in STATES:
        purged, moved = host.cli("entities", "purge", kind, "--json", "-t", "60s"), kind == "bank"
        trial.expect(purged.ok and purged.json()["deleted"] == int(moved), f"the purge of {kind} has another result", purged.out + purged.why)
        trial.expect((MOVED in purged.err) == moved, f"it is not known whether {kind} has moved", purged.err)
        trial.expect(_ids(host, kind) == ["emptied", "kept"], f"{kind} has other entities", str(_ids(host, kind)))
    host.stop()
    store.stop()
