# SPDX-License-Identifier: Apache-2.0
"""Nodes that find each other."""
import os
import shutil
import socket
import subprocess

from harness import Skipped, contains, equal, scenario, until
from harness.store import Bridge


def namespace(what):
    """The beginning of a command in namespaces of its own: mount (m), network
    (n)."""
    for command in (["unshare", "-" + what], ["unshare", "-r", "-" + what]):
        try:
            if subprocess.run([*command, "true"], capture_output=True,
                              check=False).returncode == 0:
                return command
        except OSError:
            break
    raise Skipped("no namespaces here")


def with_file(path, instead):
    """The beginning of a command that sees another file in its place."""
    return [*namespace("m"), "sh", "-c",
            'mount --bind "$0" %s && exec "$@"' % path, instead]


def member(scene, name, listen, peer, prefix):
    """A node that listens at one address, and has one [peer]."""
    config = scene.write(name + ".conf", """
[node]
threads = 1
advertise = %s
[security]
cookie_file = %s
[listen x]
address = %s
port = %s
[peer all]
address = %s
""" % (listen, scene.make_cookie(), *listen.split(":"), peer))
    return scene.node(name, prefix=prefix, config=config, port=None)


@scenario
def one_name_for_many(scene):
    """As behind a headless service: one name stands for all nodes, and each is
    given only that."""
    count = 20
    port = scene.reserve_port()
    addresses = ["127.77.0.%d" % (i + 1) for i in range(count)]
    nodes = []
    for i, address in enumerate(addresses):
        # A machine's own address comes first, as getaddrinfo() sorts them.
        hosts = scene.write("hosts%d" % i, "".join(
            a + " all\n" for a in addresses[i:] + addresses[:i]), 0o644)
        nodes.append(member(scene, "n%d" % i, "%s:%d" % (address, port),
                            "all:%d" % port, with_file("/etc/hosts", hosts)))
    until("each sees all others",
          lambda: all(len(n.peers()) == count - 1 for n in nodes))


@scenario
def file_of_addresses(scene):
    """Any script may write it; what is wrong in it disconnects nobody."""
    peers = scene.write("peers", "")
    a = scene.node("a", "--connect", "file:" + peers)
    b, c = scene.node("b"), scene.node("c")

    def write(text):
        scene.write("peers.new", text)
        os.rename(scene.path("peers.new"), peers)

    write("# nodes\n%s\n" % b.address())
    a.sees(b)
    write("%s\nhttp://c\n" % c.address())
    a.logged("line 2: ")
    a.sees(b)
    contains(a.run("nodes").out, "line 2: ")
    write("%s\n%s\n" % (c.address(), b.address()))
    a.sees(b, c)


def name_server(scene, address, *args, prefix=()):
    dnsmasq = shutil.which("dnsmasq", path="/usr/sbin:/usr/local/sbin:/usr/bin")
    if dnsmasq is None:
        raise Skipped("there is no dnsmasq here")
    server = scene.spawn(
        *prefix, dnsmasq, "--keep-in-foreground", "--conf-file=/dev/null",
        "--no-resolv", "--no-hosts", "--user=root", "--pid-file=",
        "--bind-interfaces", "--listen-address=" + address, *args,
        stderr=subprocess.DEVNULL)
    return server


def answers_dns(address):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.settimeout(1)
        try:
            s.connect((address, 53))
            s.send(bytes.fromhex("0001 0100 0001 0000 0000 0000 017800 0001 0001"))  # A of "x"
            return bool(s.recv(512))
        except OSError:
            return False


@scenario
def srv_records(scene):
    """As Consul and Nomad have them: each node with a port of its own."""
    # A network of their own, since name servers have port 53.
    resolv = scene.write("resolv.conf", "nameserver 127.0.0.1\n", 0o644)
    begin = namespace("nm")
    holder = scene.spawn(
        *begin, "sh", "-c", "ip link set lo up && mount --bind \"$0\" "
        "/etc/resolv.conf && echo ready && exec sleep 1000", resolv, stdout=subprocess.PIPE)
    equal(holder.stdout.readline(), b"ready\n", "a network of its own")
    inside = ["nsenter", "-t", str(holder.pid), "-n", "-m"]
    inside += ["-U", "--preserve-credentials"] if "-r" in begin else []

    def records(*names):
        return name_server(scene, "127.0.0.1", "--address=/test/127.0.0.1",
                           *("--srv-host=_hardtack._tcp.test,%s.test,%d"
                             % (n, ports[n]) for n in names), prefix=inside)

    ports = {"a": 4701, "b": 4702, "c": 4703}
    a, b, c = (scene.node(n, "--connect", "srv:_hardtack._tcp.test",
                          port=ports[n], prefix=inside) for n in ports)
    a.logged("no SRV records")
    first = records("a", "b")
    a.sees(b)
    first.kill()
    first.wait()
    records("a", "b", "c")
    c.sees(a, b)
    a.sees(b, c)


@scenario
def local_network(scene):
    """Who has the same cookie is found; another cluster is left alone."""
    network = Bridge(scene)
    one, two = network.machine(1), network.machine(2)
    other = scene.path("other")
    scene.run("cookie", "-o", other)
    stranger = scene.node("x", "--connect", "lan:", "--cookie-file", other,
                          prefix=one)
    a = scene.node("a", "--connect", "lan:", prefix=one)
    b = scene.node("b", "--connect", "lan:", prefix=one)
    c = scene.node("c", "--connect", "lan:", prefix=two)
    a.sees(b, c)
    b.sees(a, c)
    c.kill()
    a.sees(b)
    c.start("--connect", "lan:")
    a.sees(b, c)
    stranger.logged("neither multicast nor broadcast")
    equal(stranger.peers(), {})
