# SPDX-License-Identifier: Apache-2.0
"""Drills of an ordinary deployment: each node is restarted or replaced, and one long-lived client notices nothing.

All connections have a delay, because loopback hides the messages that are under way when a node stops.
"""
import sys
from pathlib import Path

from harness import LIMIT_S, equal, scenario, until
from harness.proxy import Proxy

PROGRAM = Path(__file__).with_name("rollout_worker.py")
DELAY_S = 0.01


class Rollout:
    """Three workers, and a client that knows the address of only the first."""

    def __init__(self, scene):
        self.scene, self.proxies, self.workers = scene, {}, {}
        scene.make_cookie()
        scene.env["PYTHONPATH"] = scene.build + "/python"
        self.output = Path(scene.write("output", ""))
        self.start("a")
        until("the first worker is ready", lambda: "HT-NODE-READY" in Path(scene.path("a.log")).read_text())
        self.client = self.run("client", "use", self.proxies["a"].address)
        for name in "bc":
            self.start(name)
            self.await_answer_of(name)

    def run(self, name, *arguments):
        with self.output.open("a") as output:
            return self.scene.spawn(sys.executable, "-B", PROGRAM, *arguments, log=name + ".log", stdout=output)

    def start(self, name):
        if name not in self.proxies:
            self.proxies[name] = Proxy(self.scene, self.scene.reserve_port(), DELAY_S)
        seeds = [self.proxies[other].address for other in self.workers][-1:]
        self.workers[name] = self.run(name, "serve", name, self.proxies[name].port, self.proxies[name].address, *seeds)

    def stop(self, name):
        worker = self.workers.pop(name)
        worker.terminate()
        equal(worker.wait(2 * LIMIT_S), 0, f"the exit status of {name}")

    def lines(self, word):
        return [line.partition(" ")[2] for line in self.output.read_text().splitlines() if line.startswith(word)]

    def await_answer_of(self, name):
        """The last answers of a predecessor with this name may still arrive, so one answer is not enough."""
        seen = len(self.lines("answered"))
        until(f"{name} answers the client", lambda: self.lines("answered")[seen:].count(name + "@test") >= 15, 2 * LIMIT_S)

    def finish(self):
        self.scene.write("enough", "")
        equal(self.client.wait(2 * LIMIT_S), 0, "the client's exit status")
        for name in list(self.workers):
            self.stop(name)
        equal(self.lines("failed"), [], "the failed calls and casts")
        equal(set(self.lines("cast")) - set(self.lines("handled")), set(), "the lost casts")
        equal(len(self.lines("handled")), len(self.lines("cast")), "the number of handled casts")


@scenario
def each_node_is_restarted(scene):
    rollout = Rollout(scene)
    for name in "abc":
        rollout.stop(name)
        rollout.start(name)
        rollout.await_answer_of(name)
    rollout.finish()


@scenario
def each_node_is_replaced(scene):
    rollout = Rollout(scene)
    for old, new in "ad", "be", "cf":
        rollout.start(new)
        rollout.await_answer_of(new)
        rollout.stop(old)
    rollout.finish()
