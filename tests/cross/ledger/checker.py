# SPDX-License-Identifier: Apache-2.0
"""Compares the calls of a load with the ledgers at its end, by the guarantees of docs/entities.md."""
import collections
import math
import re
import time
from dataclasses import dataclass, field

from harness import LIMIT_S, Failed, until

from ledger.load import NEVER_MS

LEASE_S = 3  # This is the default of the hosts.


def storage_of(ledger):
    return ledger.partition("/")[0]


@dataclass
class Loss:
    """What docs/restoring.md allows to be lost: the changes in `storages` between a backup and its restore."""
    storages: tuple = ()
    since: float = math.inf  # The backup began at this time.
    until: float = -math.inf  # The storages had stopped at this time.
    delivered: set = field(default_factory=set)  # These posts had arrived before the backup.
    same_moment: bool = False  # The backups of both storages fit exactly.
    hosts_ran: bool = False  # The tables were restored under running hosts, and `until` is when they had noticed.

    @classmethod
    def from_now(cls, load, *storages):
        delivered = {number for numbers in load.read(list(load.targets.values())).values() for number in numbers}
        return cls(storages, time.monotonic(), math.inf, delivered)

    def end(self):
        self.until = time.monotonic()

    def covers(self, storage, sent, ended):
        return storage in self.storages and ended > self.since and sent < self.until

    def covers_call(self, call):
        return self.covers(storage_of(call.ledger), call.sent, call.ended)

    def may_be_shown_by(self, read):
        """After the store has stopped, a host still answers reads from its memory until its lease ends."""
        storage = storage_of(read.ledger)
        return self.covers(storage, read.sent - (LEASE_S if storage == "store" else 0), read.ended)


def wrong_writes(writes, final, loss):
    """Each write is done once at most, and an answered write stays at the place that its answer has named."""
    for number, times in collections.Counter(final).items():
        if times > 1 or number not in writes:
            yield f"{number} was written {times} times, and was {'' if number in writes else 'not '}sent"
    latest = {}
    for call in writes.values():
        if call.answer is None or (call.number not in final and loss.covers_call(call)):
            continue
        if call.number not in final:
            yield f"{call} was answered, and is lost"
        elif call.answer != [final.index(call.number) + 1]:
            yield f"{call} was answered with the place {call.answer}, and has the place {final.index(call.number) + 1}"
        elif call.answer < latest.setdefault(call.source, call).answer:
            yield f"{call} has overtaken {latest[call.source]}"
        else:
            latest[call.source] = call


def wrong_reads(reads, writes, final, loss):
    """A read shows nothing that is lost later, and all that was answered before it or sent before it by its caller."""
    kept = [writes[number] for number in final if number in writes and writes[number].answer]
    for read in reads:
        if read.answer is None:
            continue
        if read.answer != final[:len(read.answer)] and not loss.may_be_shown_by(read):
            yield f"{read} has shown {sorted(set(read.answer) - set(final))}, which is lost, or another order"
        shown = set(read.answer)
        for write in kept:
            is_earlier = write.ended < read.sent or (
                write.source is read.source and write.number < read.number and not loss.covers_call(read))
            if is_earlier and write.number not in shown:
                yield f"{read} has not shown the earlier {write}"


def allowed_arrivals(write, is_kept, loss):
    """Returns how often the post of a write may arrive."""
    if write.after_ms == NEVER_MS:
        return {0}
    allowed = {int(is_kept)}
    sender, receiver = storage_of(write.ledger), storage_of(write.to)
    if write.sent < loss.until and (loss.hosts_ran or (sender != receiver and not loss.same_moment)):
        if sender in loss.storages:
            allowed.add(int(is_kept) + 1)
        if receiver in loss.storages and write.number not in loss.delivered:
            allowed.add(0)
    return allowed


def wrong_posts(writes, final, arrived, loss):
    times = collections.Counter(arrived)
    for write in writes.values():
        is_kept = write.number in final
        if times[write.number] not in allowed_arrivals(write, is_kept, loss):
            yield (f"the post of {write}, which is {'kept' if is_kept else 'not stored'}, "
                   f"has arrived {times[write.number]} times at {write.to}")


def violations(load, finals, loss):
    for ledger, target in load.targets.items():
        calls = [call for call in load.calls if call.ledger == ledger and not call.repeats]
        writes = {call.number: call for call in calls if call.method == "Write"}
        yield from wrong_writes(writes, finals[ledger], loss)
        yield from wrong_reads([call for call in calls if call.method == "Read"], writes, finals[ledger], loss)
        yield from wrong_posts(writes, finals[ledger], finals[target], loss)


def fail_for(problems):
    if problems:
        raise Failed(f"{len(problems)} violations: " + "; ".join(problems[:6]))


def settle(load, loss):
    """Waits for the posts that are still on their way, and fails if anything else is wrong."""
    problems = []

    def has_settled():
        problems[:] = violations(load, load.read([*load.targets, *load.targets.values()]), loss)
        return not problems or not all("has arrived 0 times" in problem for problem in problems)

    try:
        until("the posts arrive", has_settled, pause=0.5)
    finally:
        fail_for(problems)


def is_excused(call, cluster, may_fail):
    """On a slow machine, an outage can use up a call's time.  That does not excuse a call that goes on waiting long after it."""
    if re.match("HT_ETIMEDOUT|HT_EEXPIRED", call.error) and call.ended < cluster.outage_ended + LIMIT_S / 3:
        return True
    return may_fail is not None and re.search(may_fail, call.error) is not None


def check(cluster, load, loss=None, may_fail=None):
    """Ends the load, and checks it.  Only those calls may have failed whose error matches `may_fail`."""
    loss = loss or Loss()
    load.more()
    load.stop()
    failed = [call for call in load.calls if call.error]
    fail_for([f"{call} has failed with {call.error}" for call in failed if not is_excused(call, cluster, may_fail)])
    settle(load, loss)
    # A host's memory can hide a damaged record, and a post that is stored as unsent.
    cluster.restart_hosts()
    load.wait(load.write_each())
    settle(load, loss)
    finals = load.read(list(load.targets))
    lost = sum(bool(call.to and call.answer) and not call.repeats and call.number not in finals[call.ledger] for call in load.calls)
    cluster.scene.note += f"{len(load.calls)} calls, {len(failed)} failed, {lost} undone by a restore"
    return lost
