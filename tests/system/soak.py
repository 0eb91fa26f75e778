# SPDX-License-Identifier: Apache-2.0
"""Three nodes under a light load of every kind, for SOAK_SECONDS.  Their
connections are cut, web and command-line clients come and go, and a fourth node
is stopped, killed and started again.  Nothing in the three may grow."""
import os
import signal
import time
import urllib.request

from harness import Failed, equal, scenario
from harness.proxy import Proxy

# By how much the least value of the last third of the time may exceed that of
# the third before.  The least one: load comes and goes, and a leak stays.
SLACK = {
    "memory_kb": 4096,
    "descriptors": 2,
    "hardtack_actors": 10,
    "hardtack_mailbox_messages": 100,
    "hardtack_calls_in_flight": 20,
    "hardtack_peer_outbox_bytes": 256 * 1024,
    "hardtack_peer_full_actors": 2,
}
HANDLED = "hardtack_messages_handled_total"


def measure(node):
    proc = "/proc/%d/" % node.process.pid
    values = {"descriptors": len(os.listdir(proc + "fd"))}
    with open(proc + "status", encoding="utf-8") as status:
        values["memory_kb"] = next(int(line.split()[1]) for line in status
                                   if line.startswith("RssAnon:"))
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % node.gateway, timeout=60) as page:
        for line in page.read().decode().splitlines():
            if line.startswith("hardtack_"):
                name = line.split("{")[0].split()[0]
                values[name] = values.get(name, 0) + float(line.split()[-1])
    return values


def judge(scene, node, samples):
    third = len(samples) // 3
    for name, slack in SLACK.items():
        before, after = (min(sample[name] for sample in part)
                         for part in (samples[third:2 * third], samples[2 * third:]))
        scene.note += "\n  %s %s: %d, then %d" % (node.name, name, before, after)
        if after > before + slack:
            raise Failed("%s grows on %s%s" % (name, node.name, scene.note))
    scene.note += "\n  %s handled %d messages" % (node.name, samples[-1][HANDLED])
    if samples[-1][HANDLED] - samples[2 * third][HANDLED] < samples[-1][HANDLED] / 20:
        raise Failed("the load on %s has ended%s" % (node.name, scene.note))


def disturb(guest, turn, start):
    if turn % 8 == 1:
        guest.signal(signal.SIGSTOP)
    elif turn % 8 == 3:
        guest.kill()
        start()
    elif turn % 8 == 6:
        guest.stop()
        start()


@scenario
def soak(scene):
    config = scene.write("node.conf", (
        "[node]\nthreads = 2\ntransitive = no\n[security]\ncookie_file = %s\n"
        "[gateway]\naddress = 127.0.0.1\nport = any\ndashboard = local\n" % scene.make_cookie()))
    args = ["--load", scene.plugin("soak"), "--silence", "30s", "--drain", "2s"]
    samples, relays = {}, []
    for name in "abc":
        node = scene.node(name, *args, config=config)
        samples[node] = []
        relays.append(Proxy(scene, node.port))
        args += ["--connect", relays[-1].address]
    guest = scene.node("guest", *args, config=config)
    nodes, turn = list(samples), 0
    end = time.monotonic() + int(os.environ.get("SOAK_SECONDS", 1800))
    while time.monotonic() < end or turn < 24:
        relays[turn % 3].cut()
        nodes[turn % 3].run("nodes")
        disturb(guest, turn, lambda: guest.start(*args, config=config))
        time.sleep(1)
        for node in nodes:
            samples[node].append(measure(node))
        turn += 1
    for node in nodes:
        judge(scene, node, samples[node])
        equal([n.name for n in nodes if 'HT-NODE-DOWN name="%s"' % n.full in node.log()], [],
              "links that %s has lost" % node.name)
