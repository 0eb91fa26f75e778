# SPDX-License-Identifier: Apache-2.0
"""Clients without a name, and two servers with one name."""
import subprocess

from harness import Node, contains, equal, scenario, until
from subprocess_scenarios import readiness


@scenario
def clients_without_a_name_overlap(scene):
    a = scene.node("a")
    config = scene.write("client.conf", f"[node]\nhidden = yes\nhostname = test\n[security]\ncookie_file = {scene.cookie}\n"
                         f"[peer a]\naddress = {a.address()}\n")
    for _ in range(2):
        scene.spawn(scene.program, "start", "--config", config, stderr=subprocess.DEVNULL)

    def clients():
        return {row["name"] for row in a.run("nodes", "--json").json()
                if row["hidden"] and row["state"] == "ready" and row["name"].startswith("client-")}
    until("both clients are connected", lambda: len(clients()) == 2)
    equal({name.split("@")[1] for name in clients()}, {"test"})
    equal((a.peers(), a.metric("hardtack_nodes_known")), ({}, 1))
    contains(scene.run("start", "--no-config", "--cookie-file", scene.cookie, code=1).err, 'needs a setting "name"')


@scenario
def the_older_of_two_namesakes_is_not_ready(scene):
    a = scene.node("a")
    older = scene.node("b", "--connect", a.address(), "--gateway-port", "any")
    newer = Node(scene, "b")
    newer.socket, newer.log_path = scene.path("newer.sock"), scene.path("newer.log")
    scene.nodes.append(newer)
    newer.start("--connect", a.address(), "--gateway-port", "any")
    older.logged('level=warn event=HT-NODE-NAMESAKE name="b@test" peer="a@test"')
    equal((readiness(older), readiness(newer)), (503, 200))
    newer.stop()
    until("the older node is ready again", lambda: readiness(older) == 200)
    equal("HT-NODE-NAMESAKE" in newer.log(), False, "the newer node has warned")
