# SPDX-License-Identifier: Apache-2.0
"""The guarantees of docs/entities.md, for each storage, language, kind of process and caller.

Each scenario causes a fault under load.  ledger/checker.py then checks all guarantees: one writer, durable answers,
calls once and in order, posts once, and no failed call unless the scenario allows it.
"""
import json
import os
import signal

import table
from harness import contains, equal, until
from ledger.callers import CALLER_ENDED
from ledger.checker import check
from ledger.deployment import Deployment, Placement, placements, start_all
from ledger.load import Load
from table import Cells, Limit


def begin(scene, placement, also_from_e=False):
    """Returns the cluster, the caller's machine and a running load.  The faults hit the host e, so it must own a ledger."""
    cluster = Deployment(scene, placement)
    origin = cluster.caller(placement.caller)
    load = Load(scene, [origin.caller] + [cluster.e.caller] * also_from_e, [placement.storage])
    cluster.wait_for_owners(*cluster.hosts)
    for ledgers in (load.targets, load.targets.values()):
        until("e owns a ledger", lambda ledgers=ledgers: any(
            cluster.d.run("entities", "where", ledger, "--json").json()["shard"]["node"] == cluster.e.full for ledger in ledgers))
    return cluster, origin, load


def one_writer(scene, placement):
    """The owner e has callers of its own, which keep calling it when it has lost its shards."""
    cluster, origin, load = begin(scene, placement, also_from_e=True)
    # It wakes up from a pause with old states, old tokens, and calls in its sockets.
    pids = [cluster.e.process.pid, *cluster.subprocess_pids(cluster.e)]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        load.more([origin.caller])
    finally:
        for pid in reversed(pids):
            os.kill(pid, signal.SIGCONT)
    cluster.wait_for_owners(*cluster.hosts)
    # It loses the store, but still reaches the other host and PostgreSQL.
    cluster.cut_e_from_the_store(True)
    cluster.wait_for_owners(cluster.d)
    load.more([origin.caller])
    cluster.cut_e_from_the_store(False)
    check(cluster, load)


def durable_answers(scene, placement):
    """All hosts, all members and PostgreSQL die at once."""
    cluster, _, load = begin(scene, placement)
    for machine in cluster.hosts + cluster.members:
        machine.signal(signal.SIGKILL)
    if cluster.postgres:
        cluster.postgres.do("crash")
        cluster.postgres.do("start")
    for machine in cluster.hosts + cluster.members:
        machine.wait()
    start_all(cluster.members)
    start_all(cluster.hosts)
    cluster.end_outage()
    cluster.keep_c_a_follower()
    check(cluster, load, may_fail=CALLER_ENDED)


def calls_and_posts_once(scene, placement):
    """The caller's node repeats the calls of an owner that dies, and the next owner repeats its posts."""
    cluster, _, load = begin(scene, placement)
    for pid in cluster.subprocess_pids(cluster.e):
        os.kill(pid, signal.SIGKILL)
        load.more()
    cluster.e.kill()
    load.more()
    cluster.e.start()
    check(cluster, load)


def no_call_fails(scene, placement):
    """The store's leader dies, and then a host leaves and joins."""
    cluster, _, load = begin(scene, placement)
    cluster.keep_c_a_follower()
    leader = cluster.leader()
    leader.kill()
    load.more()
    leader.start()
    cluster.keep_c_a_follower()
    cluster.e.stop()
    load.more()
    cluster.e.start()
    check(cluster, load)


def repetitions(scene, placement):
    """Calls with idempotency keys are repeated after the caller's node has died, and after their entities have moved."""
    cluster, origin, load = begin(scene, placement)
    answered = load.write_each(has_key=True)
    load.wait(answered)
    # The owner is paused, so it gets these calls, but the caller does not get their answers.
    cluster.e.signal(signal.SIGSTOP)
    unanswered = load.write_each(has_key=True)
    origin.kill()
    cluster.e.signal(signal.SIGCONT)
    origin.start()
    load.repeat(answered + unanswered)
    cluster.e.restart()
    load.repeat(answered + unanswered)
    check(cluster, load, may_fail=CALLER_ENDED)


def posts_give_up(scene, placement):
    """A host dies between the tries of posts with limits.  A node that hosts nothing lists and cancels a failing post."""
    cluster, _, load = begin(scene, placement)
    kind, operator = placement.storage, cluster.c

    def call(name, method, **entry):
        return operator.run("call", name, method, json.dumps(entry), "--json").json()["reply"].get("value", [])

    def posts(*words):
        return [json.loads(line) for line in operator.run("entities", "posts", *words, "--json").out.splitlines()]

    bets = {n: (f"{kind}/bet-{n}", f"{kind}/risk-{n}") for n in range(1, 9)}
    for number, (sender, receiver) in bets.items():
        call(sender, "Bet", number=number, to=receiver)
    cluster.e.kill()
    load.more()
    cluster.e.start()
    for number, (sender, receiver) in bets.items():
        until(f"{sender} has no post", lambda sender=sender: not posts(sender))
        equal((call(sender, "Read"), call(receiver, "Read")), ([number], []) if number % 2 else ([], [number]))

    call(f"{kind}/lost", "Write", number=1, to="nobody/home")
    (post,) = until("the post is listed", lambda: [p for p in posts(kind, "--failing") if p["entity"] == f"{kind}/lost"])
    contains(post["error"], "no node has this type")
    operator.run("entities", "unpost", post["entity"], post["number"])
    until("the post is gone", lambda: not posts(post["entity"]))
    check(cluster, load)


def export_and_import(scene, placement):
    """Under load, a node that hosts nothing rewrites the type, and then pauses it, clears it and imports it again.  A host dies meanwhile."""
    cluster, _, load = begin(scene, placement)
    kind, operator = placement.storage, cluster.c
    operator.run("entities", "rewrite", kind)
    contains(operator.run("entities", "export", kind).out, '{"id":"from0","state":{"value":[')
    operator.run("entities", "pause", kind)
    records = operator.run("entities", "export", kind, "--raw").data
    for ledger in [*load.targets, *load.targets.values()]:
        operator.run("entities", "delete", ledger)
    equal(operator.run("entities", "export", kind).out, "")
    cluster.e.kill()
    operator.run("entities", "import", kind, "--replace", stdin=records)
    operator.run("entities", "resume", kind)
    cluster.end_outage()
    cluster.e.start()
    check(cluster, load)


SCENARIOS = {scenario.__name__: scenario for scenario in (one_writer, durable_answers, calls_and_posts_once, no_call_fails, repetitions,
                                                          posts_give_up, export_and_import)}
PROGRAMS = ("c", "python"), ("node", "subprocess"), ("host", "client", "gateway")
PLACEMENTS = placements(("store", "postgres"), *PROGRAMS) | placements(["postgres"], *PROGRAMS, ["alone"])
PLACEMENTS |= {f"{name} beside 200 busy actors": Placement(*name.split("-"), busy=True)
               for name in ("store-c-node-host", "postgres-c-subprocess-client")}
LIMITS: list[Limit] = []
SLICES = {
    "test": [Cells("calls_and_posts_once", "store-c-subprocess-client"), Cells("repetitions", "store-python-node-gateway")],
    "ci": [Cells("one_writer", "postgres-c-node-gateway"),
           Cells("durable_answers", "store-python-node-client"),
           Cells("no_call_fails", "store-c-node-gateway"),
           Cells("posts_give_up", "postgres-python-subprocess-client"),
           Cells("export_and_import", "postgres-c-subprocess-gateway")],
}

table.add_cells(__name__, SCENARIOS, PLACEMENTS, LIMITS, SLICES)
