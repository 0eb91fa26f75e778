# SPDX-License-Identifier: Apache-2.0
"""The tables of signals and loads, the trial of one pair of signals, and the verdict on its outcome."""
from collections import Counter
from dataclasses import dataclass


@dataclass(frozen=True)
class Signal:
    """One kind of signal to one form of address.  messages_signals.c and messages_node.py know how to send it."""
    kind: str
    address: str = ""
    is_cast: bool = False
    is_call: bool = False  # It ends once, with an answer or an error.
    has_body: bool = False  # It can be large, and can be sent many times.
    is_seen: bool = True  # The receiver writes down its number.
    by_thread: bool = False  # A plain thread can send it.
    holds: str = ""  # The sender needs a request for "each" such signal, or "one" for all.
    is_overtaken: bool = False  # It passes a proxy at the receiver, so later signals may pass it.
    watches: bool = False
    ends_receiver: str = ""  # with this kind of exit
    discards: bool = False  # What is in the receiver's mailbox is lost.
    ends_sender: bool = False
    waits: bool = False  # It is never refused.  While there is room, it is a plain cast.
    is_aside: bool = False  # It goes to a system actor, so the receiver's full mailbox must not make it fail.

    @property
    def name(self):
        return f"{self.kind}-{self.address}" if self.address else self.kind


def signals(kind, addresses="", **traits):
    return [Signal(kind, address, **traits) for address in addresses.split() or [""]]


# "unlisted" is a name that is not announced, "member" is one member of a group, and "group" is all members.  The
# address of a reply is that of the call which it answers.  "quit" is a cast after which the receiver stops itself.
# "down", "exit" and "last-reply" are the sender's end, as a monitor, a link and an open call report it.
# A spawn ends with the exit of its child.
SIGNALS = [
    *signals("cast", "ref name unlisted group", is_cast=True, has_body=True, by_thread=True),
    *signals("waiting-cast", "ref name member group", is_cast=True, has_body=True, by_thread=True, waits=True),
    *signals("call", "ref name unlisted member group", is_call=True, has_body=True, by_thread=True),
    *signals("retried-call", "ref name", is_call=True, has_body=True, by_thread=True),
    *signals("stream", "ref name", is_call=True, has_body=True, by_thread=True),
    *signals("forwarded-cast", "ref name member", is_cast=True, has_body=True),
    *signals("forwarded-call", "ref name", is_call=True, has_body=True, holds="each"),
    *signals("reply", "ref name", has_body=True, holds="each"),
    *signals("error-reply", "name", holds="each"),
    *signals("retried-reply", "ref", has_body=True, holds="each", is_overtaken=True),
    *signals("item", "ref", has_body=True, holds="one", is_overtaken=True),
    *signals("linked-spawn", "name", is_call=True, is_seen=False, is_aside=True),
    *signals("monitored-spawn", "name", is_call=True, is_seen=False, is_aside=True),
    *signals("inspect", "ref name unlisted", is_call=True, is_seen=False, is_aside=True, by_thread=True),
    *signals("link", is_seen=False, watches=True),
    *signals("monitor", is_seen=False, watches=True),
    *signals("quit", "ref name", by_thread=True, ends_receiver="normal"),
    *signals("drain", is_seen=False, by_thread=True, ends_receiver="drained"),
    *signals("stop", is_seen=False, by_thread=True, ends_receiver="normal", discards=True),
    *signals("kill", is_seen=False, by_thread=True, ends_receiver="killed", discards=True),
    *signals("down", holds="each", ends_sender=True),
    *signals("exit", holds="each", ends_sender=True),
    *signals("last-reply", "ref name", holds="each", ends_sender=True),
]
BY_NAME = {signal.name: signal for signal in SIGNALS}
CAST, QUIT = BY_NAME["cast-ref"], BY_NAME["quit-ref"]


@dataclass(frozen=True)
class Load:
    """How many signals of the first kind are sent, and how large each is.  Small messages alone show nothing."""
    name: str
    count: int
    size: int
    flood: int = 0  # Another actor has just put so many bytes on the link.
    is_full: bool = False  # The receiver's mailbox fills up while the rest is still in the outbox.


LOADS = [Load("small", 3, 4), Load("large", 2, 150_000), Load("many", 1500, 200), Load("busy", 50, 4, flood=2_000_000),
         Load("full", 100, 12_000, is_full=True)]


def is_pair(first, second, by_thread):
    """Tells whether the two signals can be sent in this order, and have a result that can be seen."""
    if first.ends_receiver or first.ends_sender or (first.watches and second.ends_sender):
        return False
    if first.is_aside or (second.is_aside and first != CAST):
        return False  # Only the backlog on the link concerns such a signal.
    if first.kind == second.kind == "link":
        return False  # Two actors share one link.
    if "unlisted" in (addresses := {first.address, second.address}) and addresses & {"member", "group"}:
        return False  # Other nodes do not know the groups of an unlisted actor.
    # A thread that waits for each answer has nothing under way that could be overtaken.
    return not by_thread or (first.by_thread and second.by_thread and "call" not in first.kind)


def loads_of(first, second):
    return [load for load in LOADS if load.is_full or not (first.waits or second.waits)]


@dataclass(frozen=True)
class Trial:
    first: Signal
    second: Signal
    load: Load
    by_thread: bool

    def __str__(self):
        return f"{self.first.name} then {self.second.name}, {self.load.name}"

    def steps(self):
        """Returns rows of a signal, how often it is sent, and its size."""
        first, second, load = self.first, self.second, self.load
        if first.is_cast or (first.has_body and not load.is_full):
            rows = [(first, load.count, load.size)]
        else:  # Casts make the backlog, behind which the first signal waits.
            rows = [(CAST, load.count, load.size), (first, 1, 0)]
        rows.append((second, 1, 0))
        if (first.watches or second.watches) and not second.ends_receiver:
            rows.append((QUIT, 1, 0))
        return rows

    @property
    def last(self):
        return self.steps()[-1][0]

    def is_answered(self, signal):
        """The calls of a sender that ends are cancelled, but not those that it has forwarded."""
        return signal.is_call and (not self.last.ends_sender or signal.kind == "forwarded-call")

    def is_due(self, signal):
        if not signal.is_seen or self.last.discards or (signal.is_overtaken and self.last.ends_receiver):
            return False
        return not signal.is_call or self.is_answered(signal)

    def plan(self, number):
        """Returns a Trial of messages.proto."""
        steps = self.steps()
        holds = sum(count for signal, count, _ in steps if signal.holds == "each")
        return {
            "id": number, "by_thread": self.by_thread, "slow": self.load.is_full, "flood": self.load.flood,
            "unlisted": any(signal.address == "unlisted" for signal, _, _ in steps),
            "holds": holds + any(signal.holds == "one" for signal, _, _ in steps),
            "steps": [{"kind": signal.kind, "address": signal.address, "count": count, "size": size,
                       "answered": self.is_answered(signal), "due": self.is_due(signal),
                       "last": bool(signal.ends_receiver), "watches": signal.watches}
                      for signal, count, size in steps],
        }

    def faults(self, outcome):
        """Yields each way in which an Outcome of messages.proto breaks a guarantee."""
        sent = dict(enumerate((signal for signal, count, _ in self.steps() for _ in range(count)), 1))
        accepted, handled, failed = (outcome.get(key, []) for key in ("accepted", "handled", "failed"))
        ends = Counter(outcome.get("succeeded", []) + failed)
        may_fail = self.load.is_full or self.last.discards or self.last.ends_sender
        # An actor does not wait for its open streams when it ends, but it has begun them.
        cut = {n for n in failed if sent[n].kind == "stream" and self.last.ends_receiver and n in handled}
        wrong = {
            "were refused although there was room": set() if self.load.is_full else set(sent) - set(accepted),
            "were refused although they wait": {n for n, signal in sent.items() if signal.waits} - set(accepted),
            "arrived twice": {n for n, times in Counter(handled).items() if times > 1},
            "arrived without having been accepted": set(handled) - set(accepted),
            "were lost": {n for n in accepted if self.is_due(sent[n])} - set(failed) - set(handled),
            "were overtaken": set(self.overtaken(sent, handled)),
            "did not end exactly once": {n for n in accepted if ends[n] > 1 or self.is_answered(sent[n]) > ends[n]},
            "failed": {n for n in failed if sent[n].is_aside or not may_fail} - cut,
            "were answered without having arrived": {n for n in ends if sent[n].is_seen} - set(failed) - set(handled),
        }
        if outcome.get("fault"):
            yield outcome["fault"]
        if 1 not in accepted:
            yield "not even the first signal was accepted"
        for what, numbers in wrong.items():
            if numbers:
                yield f"{len(numbers)} of {len(sent)} signals {what}, first number {min(numbers)}"
        if self.last.ends_receiver and len(sent) in accepted:
            expected = [self.last.ends_receiver for n in accepted if sent[n].watches]
            if outcome.get("news", []) != expected:
                yield f"the links and monitors reported {outcome.get('news', [])}, and not {expected}"

    def overtaken(self, sent, handled):
        """Yields the numbers that arrived after a higher one although they must not."""
        highest = highest_item = 0
        for number in (n for n in handled if n in sent):
            signal = sent[number]
            is_later_try = signal.kind == "retried-call" and self.load.is_full
            if number < (highest_item if signal.kind == "item" else 0 if signal.is_overtaken or is_later_try else highest):
                yield number
            highest = max(highest, number)
            highest_item = max(highest_item, number if signal.kind == "item" else 0)
