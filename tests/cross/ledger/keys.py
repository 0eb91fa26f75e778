# SPDX-License-Identifier: Apache-2.0
"""A load of plain keys on the store, through a gateway."""
import contextlib
import http.client
import itertools
import threading
import time

from harness import equal, until
from harness.web import request

PAUSE_S = 0.2


class Keys:
    """Writes one new key after the other.  A write may fail, since the store gives up after a few seconds."""

    def __init__(self, gateway):
        self.port, self.written, self.stopped = gateway.gateway, [], threading.Event()
        gateway.scene.cleanups.append(self.stopped.set)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        self.more()

    def run(self):
        for number in itertools.count():
            key, sent = f"drill/{number}", time.monotonic()
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, _, body = request(self.port, "POST", "/call/hardtack.kv/Put", {"key": key, "text": key})
                if status == 200:
                    self.written.append((key, int(body["revision"]), sent, time.monotonic()))
            if self.stopped.wait(PAUSE_S):
                return

    def more(self):
        count = len(self.written)
        until("the gateway writes keys", lambda: len(self.written) > count + 1)

    def check(self, member, loss):
        self.more()
        self.stopped.set()
        self.thread.join()
        revisions = [revision for _, revision, _, _ in self.written]
        equal(revisions, sorted(set(revisions)), "the revisions, which only grow")
        stored = {row["key"]: int(row["revision"]) for row in member.run("kv", "ls", "drill/", "--json").json()}
        equal([key for key, revision, *times in self.written if stored.get(key) != revision and not loss.covers("store", *times)],
              [], "the keys that are lost")
