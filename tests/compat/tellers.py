# SPDX-License-Identifier: Apache-2.0
"""Typed posts and idempotency keys pass between the last release, whose requests name no service, and this one."""
import json

from compiler import own_program, teller
from harness import until
from nodes import Node
from trial import Trial


def _call(node: Node, target: str, method: str, **request: object) -> int:
    """Returns the total in the reply."""
    return int(json.loads(node.must("call", target, method, json.dumps(request))).get("total", 0))


def _check_turn(trial: Trial, node: Node, turn: int) -> None:
    """Checks what the earlier turns have stored, and stores more.  Only the next turn hosts the receivers of this one's posts."""
    who = "the old program" if node.tree is trial.old else "the new program"
    until(f"{who} refunds the post that fails", lambda: _call(node, "teller/t", "Read") == -turn, pause=0.1)
    until(f"{who} delivers the other post", lambda: _call(node, f"turn{turn}/a", "Read") == (7 if turn else 0), pause=0.1)
    periodic = [post for post in node.json("entities", "where", "teller/t")["posts"] if post["to"] == "purse/fees"]
    trial.expect(len(periodic) == 1, f"{who} has doubled a repeating post", str(periodic))
    for key in range(turn + 1):
        _call(node, "teller/t", "Pay", to="purse/p", amount=1, key=f"order {key}")
    trial.expect(_call(node, "purse/p", "Read") == turn + 1, f"{who} has paid an order again")
    for amount in 7, -1:
        _call(node, "teller/t", "Post", to=f"turn{turn + 1}/a", amount=amount)


def _check_child(trial: Trial, node: Node) -> None:
    """A parent of 0.13.0 would ignore the key of a new subprocess, so the call must fail there."""
    is_refused = node.tree is trial.old and trial.release.number <= 13
    before = _call(node, "purse/child", "Read")
    results = [node.must("call", "child", "Pay", "--text", "now").strip() for _ in range(2)]
    trial.expect(results == ["HT_EINVAL" if is_refused else "HT_OK"] * 2, "a subprocess's key has another result", str(results))
    trial.expect(_call(node, "purse/child", "Read") == (before if is_refused else 7), "a subprocess's key is ignored")


def check(trial: Trial) -> None:
    """Checks that each version delivers the other's typed posts, runs their `otherwise`, and recognises its idempotency keys.

    A repeating post must not be doubled.  A subprocess's key must be either used or refused, but never ignored.
    """
    node = Node(trial, "a")
    for turn, tree in enumerate([trial.old, trial.new] * 2):
        node.start(tree, kv="" if turn else "bootstrap = yes", plugins=[teller(trial, tree, f"turn{turn}")],
                   more=node.install(own_program(trial, "keyed_child", trial.new)))
        _check_turn(trial, node, turn)
        _check_child(trial, node)
        node.stop()
