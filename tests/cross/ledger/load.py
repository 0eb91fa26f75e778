# SPDX-License-Identifier: Apache-2.0
"""A light, steady load on ledgers, which records every call for checker.py."""
import itertools
import math
import threading
import time
from dataclasses import dataclass

from harness import LIMIT_S, Failed, equal, until

TICK_S = 0.04  # The time between two calls.
OPEN_MAX = 3  # For one caller and one ledger.
LEDGERS = 8
# The posts of a ledger take these delays in turn, so that some always wait when a fault comes.
DELAYS_MS = (0, 700)
# An entity with 16 posts appends its changes to its record as pieces.  Every second ledger gets that many posts which
# never become due.
BALLAST, NEVER_MS = 16, 24 * 3600 * 1000


@dataclass(eq=False)
class Call:
    number: int
    ledger: str
    method: str
    to: str = ""
    after_ms: int = 0
    has_key: bool = False
    repeats: Call | None = None  # The earlier call whose idempotency key this call has.
    source: object = None  # The calls of one source must keep their order.
    sent: float = 0
    ended: float = math.inf
    answer: list | None = None
    error: str = ""

    def end(self, answer=None, error=""):
        self.answer, self.error, self.ended = answer, error, time.monotonic()

    def key(self):
        return (self.repeats or self).number

    def ms_since_sent(self):
        return math.ceil(1000 * (time.monotonic() - self.sent))

    def age_ms(self):
        return self.repeats.ms_since_sent() if self.repeats else 0

    def is_open(self):
        return self.ended == math.inf

    def __str__(self):
        return f"{self.method} {self.number} of {self.ledger}"


class Load:
    """Each caller writes and reads the same ledgers, and each write posts its number to that ledger's target.

    `storages` are the names of the entity types.  The posts go from each of them to each of them.
    """

    def __init__(self, scene, callers, storages):
        pairs = list(itertools.product(storages, repeat=2))
        self.targets = {f"{sender}/from{i}": f"{receiver}/to{i}"
                        for i in range(LEDGERS) for sender, receiver in [pairs[i * len(pairs) // LEDGERS]]}
        self.callers, self.calls = callers, []
        self.lanes = {(caller, ledger): [] for caller in callers for ledger in self.targets}
        self.numbers, self.lock, self.stopped = itertools.count(1), threading.Lock(), threading.Event()
        self.wait([self.send(callers[0], ledger, "Write", to=self.targets[ledger], after_ms=NEVER_MS)
                   for ledger in list(self.targets)[::2] for _ in range(BALLAST)])
        scene.cleanups.append(self.stopped.set)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        self.more()

    def try_send(self, caller, ledger, method, **fields):
        with self.lock:
            call = Call(next(self.numbers), ledger, method, sent=time.monotonic(), **fields)
            if not caller.send(call):
                return None
            self.calls.append(call)
        return call

    def send(self, caller, *args, **fields):
        return until(f"the caller {caller.name} is connected", lambda: self.try_send(caller, *args, **fields))

    def run(self):
        for ledger, caller in itertools.cycle(itertools.product(self.targets, self.callers)):
            lane = self.lanes[caller, ledger]
            if sum(call.is_open() for call in lane) < OPEN_MAX:
                turn = len(lane) % (len(DELAYS_MS) + 1)
                call = self.try_send(caller, ledger, "Read") if turn == len(DELAYS_MS) else \
                    self.try_send(caller, ledger, "Write", to=self.targets[ledger], after_ms=DELAYS_MS[turn])
                lane += [call] if call else []
            if self.stopped.wait(TICK_S):
                return

    def more(self, callers=None):
        """Waits until each caller has made a new write to each ledger."""
        now = time.monotonic()
        for (caller, ledger), lane in self.lanes.items():
            if caller in (callers or self.callers):
                try:
                    until("", lambda lane=lane: any(c.sent > now and c.to and c.answer for c in lane), pause=TICK_S)
                except Failed:
                    last = next((call.error for call in reversed(lane) if call.error), "none")
                    raise Failed(f"{caller.name} cannot write to {ledger}; the last error was: {last}") from None

    def stop(self):
        self.stopped.set()
        self.thread.join()
        until("all calls have ended", lambda: not any(call.is_open() for call in self.calls), limit=2 * LIMIT_S)

    @staticmethod
    def wait(calls):
        """Returns the answers of calls that must succeed."""
        for call in calls:
            until(f"{call} ends", lambda call=call: not call.is_open(), limit=2 * LIMIT_S)
            equal(call.error, "", f"the error of {call}")
        return [call.answer for call in calls]

    def read(self, ledgers):
        return dict(zip(ledgers, self.wait([self.send(self.callers[0], ledger, "Read") for ledger in ledgers])))

    def write_each(self, **fields):
        """Begins a write to each ledger, and returns the calls."""
        return [self.send(self.callers[0], ledger, "Write", to=to, **fields) for ledger, to in self.targets.items()]

    def repeat(self, calls):
        """Repeats calls with their keys.  A call that has failed gets the answer of its repetition."""
        again = [self.send(self.callers[0], call.ledger, call.method, to=call.to, has_key=True, repeats=call) for call in calls]
        for call, answer in zip(calls, self.wait(again)):
            until(f"{call} ends", lambda call=call: not call.is_open())
            if call.error:
                call.end(answer)
            equal(answer, call.answer, f"the answer to the repetition of {call}")
