# SPDX-License-Identifier: Apache-2.0
"""A new node stops while a node of the release keeps casting to it."""
import re

from compiler import own_plugin
from harness import until
from nodes import Node
from trial import Trial


def _jobs(node: Node, verb: str) -> list[str]:
    return re.findall(rf"{verb} (\d+) jobs", node.said())


def check(trial: Trial) -> None:
    """The new node must tell the old one that it has closed, and handle the casts that were already on their way."""
    new = Node(trial, "new").start(trial.new, plugins=[own_plugin(trial, trial.new, "stopping", "work")])
    old = Node(trial, "old").start(trial.old, [new], plugins=[own_plugin(trial, trial.old, "stopping", "send")])
    until("the worker gets jobs", lambda: "the traffic flows" in new.said())
    new.stop()
    old.stop()
    sent, handled = _jobs(old, "sent"), _jobs(new, "handled")
    trial.expect(sent and sent == handled, "a stop loses the casts of an old node", f"sent {sent}, handled {handled}")
    trial.expect("HT-NODE-DRAINED err=HT_OK" in new.said() and "HT-NODE-CUT" not in new.said(), "a stop beside an old node cuts work")
