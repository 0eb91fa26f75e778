# SPDX-License-Identifier: Apache-2.0
"""Entities on real processes: their addresses, and faults under load.

Calls have the default timeout; see under_load().  The longest call is shown.
"""
import json
import os
import signal
import time

from harness import LIMIT_S, contains, equal, named_scenario, scenario, until
from harness.entities import Hosts, Load, Postgres, total
from harness.web import WebSocket, request

ENTITIES = 24


def count(node, name, method="Get"):
    return node.run("call", name, method).json()["n"]


# ---- addresses


@scenario
def alone(scene):
    a = scene.node("a", "--entities-alone", "--load", scene.plugin("entity"))
    for name in ("tally/alice", "tally/bob@example.org:1", "tally/ä ö"):
        equal(count(a, name, "Add"), 1)
        a.run("cast", name, "Bump")
        equal(count(a, name), 2)
    contains(a.run("call", "cart/alice", "Get", code=1).err, 'no node hosts the type of "cart/alice"')
    contains(a.run("call", "tally/alice", "Sub", code=1).err, "has no method")
    equal(scene.run("entities", "--node", "unix:" + a.socket).out.splitlines()[1].split()[:8],
          ["tally", a.full, "up", "0", "100", "256", "3", "9"])
    a.stop()


@scenario
def commands(scene):
    hosts = Hosts(scene, size=2)
    caller = hosts.caller()

    def where():
        return caller.run("entities", "where", "tally/alice", "--json").json()

    def shard():
        return caller.run("entities", "ls", "tally", "--json").json()["types"][0]["shards"][before["number"]]
    equal(where()["awake"], False)
    equal(count(caller, "tally/alice", "Add"), 1)
    caller.run("call", "tally/alice", "Remind", json.dumps({"due_ms": int(time.time() + 7200) * 1000}))
    before = where()["shard"]
    other = next(n for n in hosts.nodes.values() if n.full != before["node"])
    move = ["entities", "move", "tally", "--shard", before["number"]]
    caller.run(*move, code=2)
    caller.run("entities", "move", "tally", "--shard", 256, other.full, code=1)
    caller.run(*move, other.full)
    until("it has moved", lambda: shard()["node"] == other.full)
    equal(shard()["token"] > before["token"], True, "the token has grown")
    equal(count(caller, "tally/alice", "Add"), 2)
    contains(caller.run("entities", "where", "tally/alice").out, other.full)
    contains(caller.run("entities", "again", "tally/alice").out, "itself")
    other.signal(signal.SIGSTOP)
    contains(caller.run("entities", "where", "tally/alice").out, "No owner has answered")
    other.signal(signal.SIGCONT)
    equal(len(caller.run("entities", "ls", "tally").out.splitlines()), 257)
    caller.run(*move, "--auto")
    until("it is no longer pinned", lambda: shard()["pinned"] == "")


@scenario
def clients(scene):
    hosts = Hosts(scene, size=1)
    scene.run("token", "key", "-o", "key")
    config = scene.write("gateway.conf", (
        "[security]\ncookie_file = %s\n[gateway]\nport = any\ntoken_key_file = key\n"
        "[clients users]\nclaim = *\ntargets = tally/{user}, tally/shared, cart/*\n" % scene.cookie))
    one, two = [scene.node(name, "--connect", hosts.nodes[1].address(), config=config) for name in ("g1", "g2")]
    tokens = {user: scene.run("token", "issue", "--key-file", "key", "--user", user).out.strip() for user in ("al", "bo")}
    for gateway in (one, two):
        gateway.sees(hosts.nodes[1])

    def post(user, path, key=None, via=one):
        """The count, or the status."""
        headers = {"Authorization": "Bearer " + tokens[user]} if user else {}
        status, _, body = request(via.gateway, "POST", path + "?timeout_ms=60000", "{}",
                                  {**headers, **({"Idempotency-Key": key} if key else {})})
        return body["n"] if status == 200 else status
    equal([post(user, "/call/tally/al/Add") for user in ("al", "bo", None)], [1, 403, 401])
    equal([post("al", "/call/" + path) for path in (
        "tally/al/Sub", "cart/al/Get", "tally/al/x/Get", "hardtack.entities/Call")], [404, 404, 400, 403])
    add = "/call/tally/shared/Add"
    equal([post("al", add, "k"), post("al", add, "k", two), post("bo", add, "k"), post("al", add, "l")], [1, 1, 2, 3])
    equal([post("al", "/cast/tally/shared/Bump", "k") for _ in range(2)], [202, 202])
    equal([post("al", add, key) for key in ("x" * 300, "\xff")], [400, 400])
    hosts.kill(1)
    hosts.start(1)
    until("the gateway reaches the new process", lambda: post("al", "/call/tally/shared/Get") == 4)
    ws = WebSocket(one.gateway, headers={"Authorization": "Bearer " + tokens["al"]})
    equal(ws.ask(to="tally/shared", method="Add", key="k", timeout_ms=60000)["payload"]["n"], 1)
    ws.send(type="cast", to="tally/shared", method="Bump")
    equal(ws.ask(to="tally/shared", method="Get", timeout_ms=60000)["payload"]["n"], 5)
    ws.close()
    two.stop()


# ---- faults


def is_overloaded():
    return os.getloadavg()[0] > len(os.sched_getaffinity(0))


def under_load(hosts, faults, kind="tally", in_time=True):
    """No call fails, each answer is right, and each change and each post counts once.

    A machine that stalls lets calls time out too.  So faults() is then tried again, and on an
    overloaded machine once more with a long timeout.  in_time=False: the outage has no bound.
    """
    caller, long_ms = hosts.caller(), 1000 * LIMIT_S
    for attempt, timeout_ms in enumerate((0, 0, long_ms) if in_time else (long_ms,)):
        prefix, posts = ["%s/%s%d-" % (kind, sign, attempt) for sign in ("", "+")]
        load = Load(caller, prefix, ENTITIES, "Pass", "Get", per_tick=1, open_max=3 * ENTITIES, timeout_ms=timeout_ms)
        faults(load)
        load.more()
        report = load.stop()
        # This holds in every attempt.  "added" counts the calls that were sent, and one that has failed may or may not have counted.
        equal(max(0, report["added"] - report["failed"] - total(caller, prefix, ENTITIES)), 0, "answered changes that are lost")
        was_late = any(err in report["first_fault"] for err in ("ETIMEDOUT", "EEXPIRED"))
        if not was_late or (attempt > 0 and not is_overloaded()):
            break
        hosts.scene.note += "calls timed out; then "
    equal(report["first_fault"], "", "%(failed)d failed and %(wrong)d wrong calls, the first" % report)
    equal(total(caller, prefix, ENTITIES), report["added"], "the sum of the counts")
    until("all posts arrive", lambda: total(caller, posts, ENTITIES) >= report["added"])
    equal(total(caller, posts, ENTITIES), report["added"], "the sum of the posts")
    hosts.scene.note += "%d calls, the longest %.2f s" % (report["calls"], report["max_us"] / 1e6)


def kill(hosts, load, index):
    hosts.kill(index)
    hosts.settle()
    load.more()
    hosts.start(index)
    hosts.settle()


def freeze(hosts, load, index):
    """It wakes up with old states, old tokens, and calls in its sockets."""
    hosts.nodes[index].signal(signal.SIGSTOP)
    hosts.settle(but=index)
    load.more()
    hosts.nodes[index].signal(signal.SIGCONT)
    hosts.settle()


def cut(hosts, load, index):
    """The caller still reaches both sides."""
    hosts.isolate(index, True)
    hosts.settle(but=index)
    load.more()
    hosts.isolate(index, False)
    hosts.settle()


def restart(hosts, load, index):
    hosts.nodes[index].stop()
    load.more()
    hosts.start(index)
    hosts.settle()


@named_scenario("kill", kill)
@named_scenario("freeze", freeze)
@named_scenario("cut", cut)
def of_follower_and_leader(scene, fault):
    hosts = Hosts(scene)
    under_load(hosts, lambda load: [fault(hosts, load, role()) for role in (hosts.follower, hosts.leader)])


@scenario
def rolling_restart(scene):
    hosts = Hosts(scene)
    under_load(hosts, lambda load: [restart(hosts, load, index) for index in hosts.nodes])


@scenario
def only_host_killed(scene):
    hosts = Hosts(scene, size=1)
    under_load(hosts, lambda load: (hosts.kill(1), hosts.start(1)), in_time=False)


@scenario
def first_call_after_a_fault(scene):
    """JSON needs the type's description, for which the frozen node is asked first."""
    hosts = Hosts(scene)
    caller = hosts.caller("--gateway-port", "any", "--gateway-public", "tally/*")
    ws = WebSocket(caller.gateway)
    hosts.nodes[1].signal(signal.SIGSTOP)
    ws.send(to="tally/web", method="Add", timeout_ms=60000)
    equal(count(caller, "tally/shell", "Add"), 1)
    equal(ws.get(60).get("payload", {}).get("n"), 1)


@scenario
def postgres(scene):
    server = Postgres(scene)
    hosts = Hosts(scene, server.conninfo)

    def faults(load):
        freeze(hosts, load, hosts.follower())
        server.do("crash")
        hosts.kill(hosts.follower())
        server.do("start")
    under_load(hosts, faults, "row", in_time=False)
