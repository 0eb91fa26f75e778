# SPDX-License-Identifier: Apache-2.0
"""The nodes and subprocesses of release 0.12.0 are refused with a line that says what to do."""
import signal

from harness import until
from nodes import Node
from trial import Trial

FOR_NODES = "runs release 0.12.0 or older; upgrade it to 0.13.0 first"
FOR_SUBPROCESSES = "it uses Hardtack 0.12.0 or older; upgrade its library or Python package to "


def _check_link(trial: Trial, who: str) -> None:
    old, new = (Node(trial, name, f"{who}/{name}") for name in ("old", "new"))
    for node, tree in ((new, trial.new), (old, trial.old))[::1 if who == "old-dials" else -1]:
        node.start(tree, [old, new])
    until(f"{who}: the new node says: {FOR_NODES}", lambda: FOR_NODES in new.said())
    trial.expect("HT-NODE-UP" not in new.said(), f"{who}: the old node is admitted")
    old.stop()
    new.sees(old.start(trial.new, [new]))
    for node in old, new:
        node.stop(signal.SIGKILL)


def _check_subprocesses(trial: Trial) -> None:
    node = Node(trial, "parent")
    node.start(trial.new, more=node.install(trial.new.build / "examples/calculator/server", "-1", str(trial.cookie)))
    for language, command in (("C", [trial.old.build / "examples/calculator/server", "-1", trial.cookie]),
                              ("Python", [*trial.old.python("python_carried.py")])):
        node.install(*command)
        refused = node.cli("upgrade", "app", "-t", "60s")
        trial.expect(not refused.ok and FOR_SUBPROCESSES in refused.err, f"an upgrade to an old subprocess in {language} is not refused",
                     refused.why)
        trial.expect(node.call("calculator/Add", {"a": 2, "b": 3}) == {"value": 5}, "a refused upgrade ends the running subprocess")
    node.stop()
    node.start_unready(trial.new)
    until(f"a node that starts with an old subprocess says: {FOR_SUBPROCESSES}", lambda: FOR_SUBPROCESSES in node.said())
    node.stop(signal.SIGKILL)


def check(trial: Trial) -> None:
    for who in "old-dials", "new-dials":
        _check_link(trial, who)
    _check_subprocesses(trial)
