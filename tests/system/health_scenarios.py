# SPDX-License-Identifier: Apache-2.0
"""What the probes, the alerts and the options --check say about nodes that work, and about nodes that do not."""
import os
import shutil

from harness import Skipped, contains, equal, scenario, until
from harness.alerts import await_alerts
from harness.store import Store
from kv_relay_scenarios import web
from kv_scenarios import fill_up, small_disk
from members_scenarios import THREE, Formed


class Probed(Formed):
    """Each node has a gateway."""

    def launch(self, index, members=THREE, *more, **options):
        port = self.scene.reserve_port()
        node = super().launch(index, members, "--gateway-port", port, *more, **options)
        node.gateway = port
        return node


def probes(node):
    return web(node, "/readyz")[0], web(node, "/readyz?strict")[0]


def await_healthy(node):
    until(f"{node.name} passes both probes", lambda: probes(node) == (200, 200))
    node.run("status", "--check")


def check_fails(node, why):
    contains(node.run("status", "--check", "-t", "1s", code=1).err, why)


@scenario
def strict_probe(scene):
    """The node 3 is a member, and the node 4 only has the members' settings."""
    store = Probed(scene).form()
    for node in store.nodes.values():
        await_healthy(node)
    scene.run("cookie", "-o", "other")
    store.kill(3)
    refused = [store.launch(index, THREE, "--cookie-file", "other", dial=(1, 2)) for index in (3, 4)]
    store.ready(3, 4)
    for node in refused:
        equal(probes(node), (200, 503), node.name)
        check_fails(node, "reaches no leader")
        node.kill()
    for index in 3, 4:
        store.launch(index)
    store.ready(3, 4)
    await_healthy(store.nodes[3])
    until("the node 4 has reached the store", lambda: probes(store.nodes[4]) == (200, 200))

    # Only the command needs a leader now.
    store.kill(1)
    store.kill(2)
    for node in store.nodes[3], store.nodes[4]:
        until(f"{node.name} fails the check", lambda node=node: not node.run("status", "--check", "-t", "1s", code=None).ok)
        equal(probes(node), (200, 200), node.name)


@scenario
def member_that_has_no_data_yet(scene):
    """It can read through the leader, but is not healthy before it is added."""
    store = Store(scene, size=1)
    store.write(1)
    store.options = [*store.options, "--gateway-port", "any"]
    store.start(2)
    node = store.nodes[2]
    node.run("kv", "get", "probe")
    equal(probes(node), (200, 503))
    until("the check names the cause", lambda: "has not caught up" in node.run("status", "--check", "-t", "1s", code=None).err)
    store.add(2)
    await_healthy(node)


@scenario
def member_that_is_behind(scene):
    """It knows the leader and reads through it, but its disk has no room for the writes that it has missed."""
    disk = small_disk(scene, "disk", 16 << 20)
    store = Store(scene, directories={3: disk + "/store"})
    node = store.nodes[3]
    node.stop()
    remove_filler = fill_up(disk)
    os.truncate(disk + "/filler", os.path.getsize(disk + "/filler") - (256 << 10))
    for key in range(4):
        store.nodes[1].run("kv", "put", key, "-", stdin=b"x" * 500000)
    store.options = [*store.options, "--gateway-port", "any"]
    store.start(3)
    until("the check names the cause", lambda: "has not caught up" in node.run("status", "--check", "-t", "1s", code=None).err)
    equal((probes(node), node.metric("hardtack_store_has_leader")), ((200, 503), 1))
    remove_filler()
    await_healthy(node)


@scenario
def node_without_a_store(scene):
    await_healthy(scene.node("plain", "--gateway-port", "any"))
    node = scene.node("needy", "--gateway-port", "any", "--gateway-public", "hardtack.kv")
    until("a gateway without its store fails both probes", lambda: probes(node) == (503, 503))
    node.run("status", "--check", code=1)
    equal(node.metric("hardtack_node_ready"), 0)


@scenario
def missing_member(scene):
    """Nobody dials or scrapes the member any more, as when its address has left DNS."""
    if not shutil.which("promtool"):
        raise Skipped("no promtool (Debian: prometheus)")
    store = Formed(scene).form()
    await_alerts(scene, store.nodes.values(), [])
    store.kill(3)
    await_alerts(scene, [store.nodes[1], store.nodes[2]], ["StoreMemberMissing"])

    def members():
        rows = store.status(store.follower())["members"]
        return sorted((row["name"], row["connected"]) for row in rows)
    until("a follower shows who is missing", lambda: members() == [("n1@test", True), ("n2@test", True), ("n3@test", False)])


@scenario
def named_cluster(scene):
    node = scene.node("a", "--cluster", "prod")
    ping = ["ping", "--node", node.address(), "--cookie-file", scene.cookie, "-t", "50s"]
    scene.run(*ping, "--cluster", "prod", env={"HARDTACK_CLUSTER": "other"})
    scene.run(*ping, env={"HARDTACK_CLUSTER": "prod"})
    contains(scene.run(*ping, code=1).err, "--cluster")


MISTAKES = {
    "[node]\nthreads = many": "threads",
    "[peer b]\naddress = b:port": "b:port",
    "[role edge]\nnames = *\ncookie_file = absent": "absent",
    "[kv]\ndirectory = kv\nmembers = a@test, b": "not a node's name",
    "[kv]\ndirectory = kv\nheartbeat = 1s\nelection = 2s": "3 heartbeats",
    "[kv]\npostgres = main": "[postgres LABEL]",
    "[postgres main]\ntypes = cart\npassword_file = absent": "absent",
    "[plugin shop]\npath = absent.so": "absent.so",
    "[subprocess shop]\nplugin = absent.so": "absent.so",
    "[gateway]\nport = any\ntoken_key_file = absent": "absent",
    "[gateway]\nport = any\norigins = example.org": "SCHEME://HOST",
}


@scenario
def start_check(scene):
    """The check runs beside a node that has the same ports, and creates nothing."""
    node = scene.node("a", "--gateway-port", "any")

    def check(text, code):
        config = scene.write("checked.conf", text + "\n")
        return scene.run("start", "--check", "--config", config, "--name", "a", "--port", node.port, "--socket", node.socket,
                         "--cookie-file", scene.cookie, code=code)
    good = (f"[gateway]\nport = {node.gateway}\n[kv]\ndirectory = kv\nbootstrap = yes\n[postgres main]\nurl = host={scene.dir}\ntypes = cart\n"
            f"[subprocess shop]\nplugin = {scene.plugin('entity')}")
    equal(check(good, 0).out, "the configuration is valid\n")
    for text, message in MISTAKES.items():
        contains(check(text, 1).err, message)
    equal(os.path.exists(scene.path("kv")), False, "a directory was created")
    node.run("ping")
