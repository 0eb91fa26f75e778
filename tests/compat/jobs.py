# SPDX-License-Identifier: Apache-2.0
"""A job queue works in a cluster whose store and other nodes belong to a release that has no queues."""
import base64
import json
import signal
from typing import Any

from harness import until
from nodes import Node, Plugin
from trial import Trial

ENTITIES = "[entities]\nlease = 3s"


def _add(node: Node, to: str, gate: str = "") -> None:
    letter = b"".join(bytes([tag, len(text)]) + text for tag, text in ((10, to.encode()), (18, gate.encode())))
    job = {"service": "Mailer", "method": "Send", "request": base64.b64encode(letter).decode(), "key": to}
    node.must("call", "-t", "30s", "hardtack.jobs/mail", "Add", json.dumps(job))


def _await_job(trial: Trial, node: Node, key: str, state: str) -> Any:
    """Runs the new command against the node."""
    def find() -> Any:
        shown = node.cli("jobs", "show", "mail", key, tree=trial.new)
        return shown.ok and (job := json.loads(shown.out))["state"] == state and job

    return until(f"the job {key} is {state}", find, 60, pause=0.1)


def check(trial: Trial) -> None:
    """The old node is the store's only member, takes the producer's calls, and answers the operator."""
    mail, gate = trial.new.build / "tests/system/plugins/mail_plugin.so", trial.folder("jobs") / "gate"
    old = Node(trial, "old", "jobs/old").start(trial.old, kv="bootstrap = yes", more=ENTITIES)
    first = Node(trial, "first", "jobs/first").start(trial.new, [old], plugins=[Plugin(mail, "host")], more=ENTITIES)
    worker = Node(trial, "worker", "jobs/worker").start(trial.new, [old, first], plugins=[Plugin(mail, "work")], more=ENTITIES)
    for to in "ann", "bad":
        _add(old, to)
    _add(old, "bob", str(gate))
    trial.expect(_await_job(trial, old, "ann", "done")["result"].get("to") == "ann", "a result is not shown through an old node")
    _await_job(trial, old, "bad", "failed")
    _await_job(trial, old, "bob", "running")

    first.stop(signal.SIGKILL)
    second = Node(trial, "second", "jobs/second").start(trial.new, [old, worker], plugins=[Plugin(mail, "host")], more=ENTITIES)
    gate.touch()
    trial.expect(_await_job(trial, old, "bob", "done")["attempts"] == 1, "a job ran again after its queue had moved")
    listed = old.cli("jobs", "--json", tree=trial.new)
    trial.expect(listed.ok and [(row["queue"], row["done"], row["failed"]) for row in json.loads(listed.out)] == [("mail", 2, 1)],
                 "the queue has lost jobs in the old store", listed.why)
    trial.expect("hardtack.jobs" in old.must("entities"), "the old command does not list the queues' type")
    trial.expect(old.process.poll() is None, "the old node has ended")
    for node in worker, second, old:
        node.stop()
