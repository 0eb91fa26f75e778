# SPDX-License-Identifier: Apache-2.0
"""Nodes beside name servers that are slow, silent or have a wildcard, each in a network of its own."""
import socket
import subprocess
import sys

from discovery import member, name_server, namespace, with_file
from harness import Skipped, equal, scenario, until
from trace_scenarios import Collector

# A name server that takes questions and never answers.  It says when the first one has come.
SILENT = """
import socket, sys
with socket.socket(type=socket.SOCK_DGRAM) as s:
    s.bind(("127.0.0.2", 53))
    print("ready", flush=True)
    s.recv(512)
    print("asked", flush=True)
    sys.stdin.read()
"""


def helper(scene, *command):
    """Starts a command, and waits until it has said "ready"."""
    process = scene.spawn(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    equal(process.stdout.readline(), b"ready\n", command[0])
    return process


def own_network(scene, resolv_conf, hosts=""):
    """Returns the beginning of a command that runs in a new network, with these two files."""
    begin = namespace("nm")
    holder = helper(scene, *begin, "sh", "-c",
                    'ip link set lo up && mount --bind "$0" /etc/resolv.conf && mount --bind "$1" /etc/hosts '
                    "&& echo ready && exec cat",
                    scene.write("resolv.conf", resolv_conf, 0o644), scene.write("hosts", hosts, 0o644))
    return ["nsenter", "-t", str(holder.pid), "-n", "-m", *(["-U", "--preserve-credentials"] if "-r" in begin else [])]


@scenario
def lookup_second_server(scene):
    """Each answer comes after the node has given its attempt up."""
    inside = own_network(scene, "nameserver 127.0.0.2\nnameserver 127.0.0.1\noptions timeout:2\n")
    helper(scene, *inside, sys.executable, "-c", SILENT)
    name_server(scene, "127.0.0.1", "--local=/#/", "--host-record=b.test,127.0.0.1", prefix=inside)
    b = scene.node("b", prefix=inside)
    config = scene.write("a.conf", f"[limits]\nconnect_timeout = 1500ms\n[peer b]\naddress = b.test:{b.port}\n"
                         f"[security]\ncookie_file = {scene.make_cookie()}\n")
    a = scene.node("a", config=config, prefix=inside)
    a.logged("looking up the addresses took too long")
    a.sees(b)


@scenario
def lookup_srv_targets(scene):
    """A wildcard below a search domain does not catch the targets, and /etc/hosts still counts for them."""
    inside = own_network(scene, "nameserver 127.0.0.1\nsearch corp.test\noptions ndots:5\n", "127.0.0.1 c.nodes.test\n")
    b, c = (member(scene, name, address, address, inside)
            for name, address in (("b", "127.0.0.1:4701"), ("c", "127.0.0.1:4702")))
    name_server(scene, "127.0.0.1", "--local=/#/", "--address=/corp.test/127.0.9.9",
                "--host-record=b.nodes.test,127.0.0.1",
                "--srv-host=_hardtack._tcp.test,b.nodes.test,4701",
                "--srv-host=_hardtack._tcp.test,c.nodes.test,4702", prefix=inside)
    scene.node("a", "--connect", "srv:_hardtack._tcp.test.", prefix=inside).sees(b, c)


@scenario
def lookup_never_holds_up_the_stop(scene):
    """The lookup of the collector would take 150 s."""
    inside = own_network(scene, "nameserver 127.0.0.2\noptions timeout:30 attempts:5\n")
    server = helper(scene, *inside, sys.executable, "-c", SILENT)
    a = scene.node("a", "--load", scene.plugin("calculator"), "--trace-collector", "http://collector.test:4318",
                   prefix=inside)
    a.run("call", "calculator", "Add")
    equal(server.stdout.readline(), b"asked\n")
    a.stop()


@scenario
def lookup_all_addresses_of_a_collector(scene):
    """The collector listens at the last address of its name."""
    collector = Collector(scene)
    try:
        refuses = socket.socket(socket.AF_INET6)
        scene.cleanups.append(refuses.close)
        refuses.bind(("::1", collector.server_port))
    except OSError as error:
        raise Skipped(f"the collector's port is not to be had on ::1: {error}") from None
    hosts = scene.write("hosts", "::1 collector\n127.0.0.1 collector\n", 0o644)
    a = scene.node("a", "--load", scene.plugin("calculator"), "--trace-collector",
                   f"http://collector:{collector.server_port}", prefix=with_file("/etc/hosts", hosts))
    a.run("call", "calculator", "Add")
    until("a span arrives", collector.spans)
