# SPDX-License-Identifier: Apache-2.0
"""The report that a subscriber has missed publications does no harm to an old node or subprocess on its way."""
import json
from typing import Any

from harness import until
from nodes import Node
from releases import Tree
from trial import Trial


def _call(node: Node, method: str, request: object = None) -> Any:
    return json.loads(node.must("call", "-t", "60s", f"{node.full}:ticks", method, json.dumps(request or {})))


def _state(node: Node) -> list[int]:
    """Returns the process id, the number of the latest publication, and how often the loop has raised."""
    return [int(value) for value in _call(node, "State")["value"]]


def _check(trial: Trial, who: str, trees: list[Tree]) -> None:
    """`trees` has the publisher, its parent, the subscriber's parent and the subscriber."""
    sender, reader = Node(trial, "a", who + "/a"), Node(trial, "b", who + "/b")
    sender.start(trees[1], more=sender.install(*trees[0].python("python_gaps.py")))
    reader.start(trees[2], [sender], more=reader.install(*trees[3].python("python_gaps.py")))
    _call(reader, "Listen")
    until(f"{who}: the subscription begins", lambda: _call(sender, "Send", {"count": 1}) and _state(reader)[1])
    pids = [_state(node)[0] for node in (sender, reader)]
    until(f"{who}: a publication is refused", lambda: _call(sender, "Send", {"count": 50}) and "HT-CAST-LOST" in sender.said())
    last_missed = int(_call(sender, "Send", {"count": 1})["value"])
    _call(reader, "Resume")
    until(f"{who}: a later publication arrives", lambda: _call(sender, "Send", {"count": 1}) and _state(reader)[1] > last_missed)
    trial.expect(pids == [_state(node)[0] for node in (sender, reader)], f"{who}: a subprocess has restarted")
    trial.expect("HT-NODE-DOWN" not in sender.said() + reader.said(), f"{who}: the link was lost")
    trial.expect(_state(reader)[2] or trial.old in trees, f"{who}: the subscriber was not told")
    for node in sender, reader:
        node.stop()


def check(trial: Trial) -> None:
    """Each of the four processes is old once, and then none is."""
    for old, who in enumerate(("publisher", "sending-node", "receiving-node", "subscriber", "none")):
        _check(trial, who, [trial.old if place == old else trial.new for place in range(4)])
