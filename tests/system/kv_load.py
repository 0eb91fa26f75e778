# SPDX-License-Identifier: Apache-2.0
"""Clients of a store that write down what they did, and the judges of that."""
import itertools
import os
import subprocess

import kv_check
from harness import Failed, Skipped, TimedOut, until
from harness.network import install
from harness.process import run


class Load:
    """Clients at work; stop() ends them and has their history judged."""
    numbers = itertools.count(1)

    def __init__(self, store, *args, pause=1000, clients=6):
        number = next(self.numbers)
        scene = store.scene
        self.scene = scene
        self.history = scene.path(f"history{number}.jsonl")
        members = [f"{n.full}={store.network.host(i)}:{n.port}" for i, n in store.nodes.items()]
        self.process = scene.spawn(
            os.path.join(scene.build, "tests/system/peer_kv"), "--cookie-file", scene.cookie, "--history", self.history,
            "--seed", number, "--pause", pause, "--clients", clients, *args, *members,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def more(self, operations=200):
        """Wait until so many more, about, are done: no fault follows the one
        before before the clients have worked."""
        def size():
            return os.path.exists(self.history) \
                and os.path.getsize(self.history)
        before = size()
        until("the clients work", lambda: size() > before + operations * 130)

    def stop(self):
        """The counts of peer_kv, after both judges agreed."""
        try:
            out, err = self.process.communicate(b"", timeout=60)
        except subprocess.TimeoutExpired:
            raise Failed("the clients do not end")
        if self.process.returncode != 0:
            raise Failed("the clients: " + err.decode(errors="replace"))
        self.judge_revisions()
        self.judge_porcupine()
        counts = dict(f.split("=") for f in out.decode().split())
        return {k: int(v) for k, v in counts.items()}

    def judge_revisions(self):
        wrong, counts = kv_check.check(self.history)
        if wrong or counts["lost"]:
            raise Failed(f"the history, by revisions: {counts}\n" + "\n".join(wrong[:5]))
        if counts["acknowledged"] == 0:
            raise Failed("no write was acknowledged")

    def judge_porcupine(self):
        try:
            program = install("tests/system/porcupine/build", os.path.join(self.scene.build, "tests/system"))
        except Skipped as reason:
            self.scene.skipped.append(str(reason))
            return
        judged = run(program, "-timeout", "60s", self.history)
        if judged.out.startswith("not decided"):
            raise TimedOut(f"Porcupine: {judged.out}")
        if not judged.ok:
            raise Failed(f"Porcupine: {judged.out}{judged.err}")
