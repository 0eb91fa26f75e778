# SPDX-License-Identifier: Apache-2.0
"""Fills a store with every kind of thing that it keeps, and reads it back."""
import base64
import os
from typing import Any

from nodes import Node
from shapes import contains
from trial import Trial

Keys = dict[str, dict[str, Any]]

HOURS_2_MS = 7_200_000
ENTITY_IDS = ["alice", "Zo%C3%AB%20'x'", *(f"n{number}" for number in range(10))]


def put_once(node: Node, prefix: str) -> Any:
    """A request with an id.  If it is repeated, it must get its first answer."""
    return node.call("hardtack.kv/Put", {"key": f"user/{prefix}/once", "text": "once",
                                         "request": {"client": prefix, "sequence": 1}})


def fill(node: Node, prefix: str) -> Any:
    """Writes keys below user/PREFIX/, and returns the lease of the key `leased`."""
    def put(key: str, **fields: object) -> None:
        node.call("hardtack.kv/Put", {"key": f"user/{prefix}/{key}", **fields})

    lease = node.call("hardtack.kv/LeaseGrant", {"ttl_ms": HOURS_2_MS})["lease"]
    for first in 0, 100, 200:
        node.call("hardtack.kv/Txn", {"then": [{"put": {"key": f"user/{prefix}/{first + i}", "text": f"v{i}"}}
                                               for i in range(100)]})
    put("Grüße 日本", text='naïve\n"text"')
    put("bytes", value=base64.b64encode(bytes(range(256))).decode())
    put("empty", text="")
    put("0", text="again")
    put("ttl", text="for a while", ttl_ms=HOURS_2_MS)
    put("leased", text="held", lease=lease)
    put_once(node, prefix)
    node.call("hardtack.kv/Del", {"key": f"user/{prefix}/1"})
    node.must("kv", "cas", "-t", "60s", "--expect", "v2", f"user/{prefix}/2", "swapped")
    node.must("kv", "put", f"user/{prefix}/large", "-", stdin=os.urandom(900_000))
    return lease


def dump(node: Node, stale: bool = False) -> Keys:
    """All keys below user/.  Of the time that a key has left, only whether it has one.  With `stale`, from the node's own copy."""
    found: Keys = {}
    page = {"more": True, "next": ""}
    while page["more"]:
        request = {"prefix": "user/", "after": page["next"], "limit": 1000}
        page = reply = node.call("hardtack.kv/Range", request | ({"stale": True} if stale else {}))
        found.update({pair["key"]: {**pair, "ttl_ms": int(pair["ttl_ms"]) > 0} for pair in reply["kvs"]})
    return found


def expect_same_keys(trial: Trial, where: str, old: Keys, new: Keys) -> None:
    wrong = sorted(key for key in old.keys() | new.keys() if key not in old or not contains(old[key], new.get(key)))
    trial.expect(old and not wrong, f"{where}: the keys differ", f"{len(wrong)} of {len(old)}, such as {wrong[:3]}")


def add_member(leader: Node, member: Node) -> None:
    leader.sees(member)
    leader.must("raft", "add", member.full)
