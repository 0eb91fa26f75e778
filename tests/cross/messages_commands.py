# SPDX-License-Identifier: Apache-2.0
"""The commands inspect, tap and stop, which an operator gives at the sender's node while a trial runs."""
import functools
import json
import subprocess

from messages_trials import BY_NAME, CAST, LOADS, Trial

# isort: split
from harness import LIMIT_S, contains, equal, until

SMALL, LARGE, MANY, BUSY, FULL = LOADS
EMPTY_NOTE = "000000000000000100"


class Running:
    """A trial whose sender waits for one more request than the receiver makes, which release() sends."""

    def __init__(self, a, b, plan):
        self.node, self.sender, self.receiver = a, f"s{plan['id']}", f"{b.full}:r{plan['id']}"
        trials = [{**plan, "holds": plan["holds"] + 1}]
        self.call = self.start("call", "senders", "Run", json.dumps({"node": b.full, "trials": trials}))
        self.await_fact(f" all{plan['id']}")

    def start(self, command, *args):
        scene = self.node.scene
        return scene.spawn(scene.program, command, "-t", f"{LIMIT_S}s", "--node", "unix:" + self.node.socket, *args,
                           stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def await_fact(self, fact):
        until(f"the inspection of {self.receiver} has {fact!r}", lambda: fact in self.node.run("inspect", self.receiver, code=None).out)

    def release(self):
        self.node.run("cast", self.sender, "Watching", "--raw", EMPTY_NOTE)

    def outcome(self):
        return json.loads(output_of(self.call))["outcomes"][0]


def output_of(process):
    out, err = process.communicate(timeout=LIMIT_S)
    equal(process.returncode, 0, "the exit status after " + err)
    return out


def inspect(a, b):
    """The receiver describes itself, and loses nothing by that.  In trials with an even number, it loops on a receive."""
    trial = Trial(CAST, BY_NAME["call-name"], FULL, by_thread=False)
    for number in 1, 2:
        running = Running(a, b, trial.plan(number))
        seen = a.run("inspect", running.receiver, "--wait", "20s", "--json").json()
        equal((seen["actor"]["name"], bool(seen.get("inside"))), (f"r{number}", True), "the name, and whether the actor has answered")
        running.release()
        equal(list(trial.faults(running.outcome())), [])


def tap(a, b):
    """The tap shows exactly the messages that the receiver has handled, in their order and with their sender."""
    pairs = [("cast-name", "call-ref", MANY), ("call-name", "cast-group", LARGE), ("cast-ref", "quit-name", FULL)]
    for number, (first, second, load) in enumerate(pairs, 1):
        trial = Trial(BY_NAME[first], BY_NAME[second], load, by_thread=False)
        running = Running(a, b, trial.plan(number))
        tapping = running.start("tap", running.receiver, "--from", running.sender, "--json", "--count", "10000", "--for", "10m")
        contains(tapping.stderr.readline(), "tapping <")
        running.release()
        lines, outcome = [json.loads(line) for line in output_of(tapping).splitlines()], running.outcome()
        equal(list(trial.faults(outcome)), [])
        sent = [("Ask" if signal.is_call else "Tell", signal.is_call) for signal, count, _ in trial.steps() for _ in range(count)]
        equal([(line["method"], line["call"]) for line in lines], [sent[n - 1] for n in outcome["handled"]], f"the tap of {trial}")


def stop(a, b):
    """The sender's monitor or link reports how the operator has ended the receiver."""
    ways = [("monitor", "\nmonitored by ", [], "normal"), ("link", "\nlinks ", ["--kill"], "killed")]
    for number, (watch, fact, options, news) in enumerate(ways + ways[::-1], 1):
        running = Running(a, b, {"id": number, "holds": 0, "steps": [{"kind": watch, "count": 1, "watches": True, "last": True}]})
        running.release()
        running.await_fact(fact)
        contains(a.run("stop", running.receiver, "--wait", "20s", *options).out, "has ended")
        outcome = running.outcome()
        equal((outcome.get("fault", ""), outcome.get("news")), ("", [news]))


def run(command, scene, placement):
    a, b = placement.start(scene)
    command(a, b)


COMMANDS = {command.__name__: functools.partial(run, command) for command in (inspect, tap, stop)}
