# SPDX-License-Identifier: Apache-2.0
"""Three nodes with 16 schedulers under a light load of every kind, for
SOAK_SECONDS.  Their connections are cut, and web and command-line clients come
and go.  A fourth node is stopped, killed and started again, or replaced by one
with a new name that sends backlogs.  Nothing in the three may grow.

Each scheduler fills its cache and its buffers at its own pace, so resident
memory rises for many minutes and only has a limit.  To show leaks, the nodes b
and c run without caches and count what is in use.  The node c has no dashboard."""
import os
import signal
import time
import urllib.request

from harness import Failed, equal, scenario
from harness.proxy import Proxy

# By how much the least value of the last third of the time may exceed that of
# the third before.  The least one: load comes and goes, and a leak stays.
SLACK = {
    "descriptors": 2,
    "hardtack_actors": 10,
    "hardtack_memory_bytes": 1024 * 1024,
    "hardtack_mailbox_messages": 100,
    "hardtack_calls_in_flight": 20,
    "hardtack_peer_outbox_bytes": 256 * 1024,
    "hardtack_peer_full_actors": 2,
}
# Each scheduler takes 300 kB for its first call, which may come late.  So a
# small leak shows in the number of blocks.
HEAP_SLACK = {"soak_heap_blocks": 200, "soak_heap_bytes": 5 * 1024 * 1024}
# A node knows 4,096 peers by name, and a dashboard keeps the report of one that
# has left for up to an hour.
OF_A_GUEST = {("b", "soak_heap_blocks"): 60, ("b", "soak_heap_bytes"): 128 * 1024, ("c", "soak_heap_blocks"): 3}
# By how much resident memory may rise.  A thread's cache holds up to 4 MiB.
RISE_KB = {"a": 128 * 1024, "b": 56 * 1024, "c": 32 * 1024}
HANDLED = "hardtack_messages_handled_total"
GUEST_TURNS = 8  # from one name to the next
BACKLOG_TURNS = 24  # from one backlog to the next, which leaves time for a trim
BACKLOG_BYTES = 32 * 1024 * 1024


def measure(node):
    proc = "/proc/%d/" % node.process.pid
    values = {"descriptors": len(os.listdir(proc + "fd"))}
    with open(proc + "status", encoding="utf-8") as status:
        values["memory_kb"] = next(int(line.split()[1]) for line in status
                                   if line.startswith("RssAnon:"))
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % node.gateway, timeout=60) as page:
        for line in page.read().decode().splitlines():
            if line.startswith(("hardtack_", "soak_")):
                name = line.split("{")[0].split()[0]
                values[name] = values.get(name, 0) + float(line.split()[-1])
    return values


def judge(scene, node, samples):
    third = len(samples) // 3
    for name, slack in (SLACK if node.name == "a" else HEAP_SLACK | SLACK).items():
        slack += OF_A_GUEST.get((node.name, name), 0) * third // GUEST_TURNS
        before, after = (min(sample[name] for sample in part)
                         for part in (samples[third:2 * third], samples[2 * third:]))
        scene.note += "\n  %s %s: %d, then %d" % (node.name, name, before, after)
        if after > before + slack:
            raise Failed("%s grows on %s%s" % (name, node.name, scene.note))
    if max(sample["hardtack_mailbox_bytes"] for sample in samples) < BACKLOG_BYTES:
        raise Failed("%s has had no backlog%s" % (node.name, scene.note))
    rise = min(sample["memory_kb"] for sample in samples[2 * third:]) - samples[0]["memory_kb"]
    scene.note += "\n  %s memory_kb: %d more than at first" % (node.name, rise)
    if rise > RISE_KB[node.name]:
        raise Failed("%s keeps the memory of its backlogs%s" % (node.name, scene.note))
    scene.note += "\n  %s handled %d messages" % (node.name, samples[-1][HANDLED])
    if samples[-1][HANDLED] - samples[2 * third][HANDLED] < samples[-1][HANDLED] / 20:
        raise Failed("the load on %s has ended%s" % (node.name, scene.note))


def disturb(scene, guest, turn, args, config):
    """Returns the guest of the next turn."""
    if turn % GUEST_TURNS == 1:
        guest.signal(signal.SIGSTOP)
    elif turn % GUEST_TURNS == 3:
        guest.kill()
        guest.start(*args, config=config)
    elif turn % GUEST_TURNS == 5:
        guest.stop()
        return scene.node("guest%d" % turn, *args, config=config)
    return guest


def tell_flood(nodes, method):
    for node in nodes:
        node.run("call", "--raw", "00", "-t", "120s", "flood", method, limit=130)


@scenario
def soak(scene):
    text = ("[node]\nthreads = 16\ntransitive = no\n[security]\ncookie_file = %s\n"
            "[gateway]\naddress = 127.0.0.1\nport = any\npublic = hardtack.metrics\n" % scene.make_cookie())
    config = scene.write("node.conf", text + "dashboard = local\n")
    plain = scene.write("plain.conf", text)
    args = ["--load", scene.plugin("soak"), "--silence", "30s", "--drain", "2s"]
    counting = ["env", "LD_PRELOAD=%s/../tests/age/heap.so" % os.path.dirname(scene.program)]
    samples, relays = {}, []
    for name in "abc":
        node = scene.node(name, *args, config=plain if name == "c" else config,
                          prefix=[] if name == "a" else counting)
        samples[node] = []
        relays.append(Proxy(scene, node.port))
        args += ["--connect", relays[-1].address]
    guest = scene.node("guest", *args, config=config)
    nodes, turn = list(samples), 0
    end = time.monotonic() + int(os.environ.get("SOAK_SECONDS", 1800))
    while time.monotonic() < end or turn < 3 * BACKLOG_TURNS:
        relays[turn % 3].cut()
        nodes[turn % 3].run("nodes")
        guest = disturb(scene, guest, turn, args, config)
        if turn % BACKLOG_TURNS == 6:
            tell_flood(nodes, "Hold")
            tell_flood([guest], "Send")
        elif turn % BACKLOG_TURNS == 8:
            tell_flood(nodes, "Release")
        time.sleep(1)
        for node in nodes:
            samples[node].append(measure(node))
        turn += 1
    for node in nodes:
        judge(scene, node, samples[node])
        equal([n.name for n in nodes if 'HT-NODE-DOWN name="%s"' % n.full in node.log()], [],
              "links that %s has lost" % node.name)
