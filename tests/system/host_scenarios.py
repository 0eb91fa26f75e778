# SPDX-License-Identifier: Apache-2.0
"""Hardtack inside other programs: hosts that exit, fork and unload, and the examples for libuv and Mosquitto."""
import contextlib
import json
import os
import shlex
import shutil
import signal
import socket
import subprocess
from pathlib import Path

from harness import LIMIT_S, ROOT, Failed, Skipped, contains, equal, named_scenario, scenario, until, web
from harness.subprocesses import is_sanitized
from runner.build import is_built_with

HOSTS = ROOT / "tests/system/hosts"
EXAMPLES = ROOT / "examples/hosts"


def run(scene, *command, code=0, **options):
    done = subprocess.run(list(map(str, command)), **{"cwd": scene.dir, "env": scene.env, **options}, capture_output=True,
                          text=True, timeout=10 * LIMIT_S, check=False)
    if done.returncode != code:
        raise Failed(f"{shlex.join(done.args)}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return done


def build(scene, source, *flags, links=("-lhardtack",)):
    """Builds a program or a module against the shared libraries, as a user does."""
    if is_sanitized(scene):
        raise Skipped("a plain program cannot load a library that has a sanitizer")
    scene.make_cookie()
    made = scene.path(source.stem)
    # In a build with coverage, the static library needs gcov's runtime library.
    if is_built_with("--coverage"):
        links = (*links, "-lgcov")
    run(scene, "cc", "-g", "-o", made, source, f"-I{ROOT}/include", f"-I{scene.build}", f"-L{scene.build}",
        f"-Wl,-rpath,{scene.build}", *flags, *links)
    return made


def host(scene, *flags):
    return build(scene, HOSTS / "host.c", *flags, "-lssl", "-lcrypto")


def needs(scene, package, program=None):
    if subprocess.run(["pkg-config", package], check=False).returncode or (program and not shutil.which(program, path=scene.env["PATH"] + ":/usr/sbin")):
        raise Skipped("needs " + (program or package))


@named_scenario("exit_while_openssl_is_in_use", "hardtack-first")
@named_scenario("exit_after_the_program_has_used_openssl_first", "openssl-first")
def exit_while_busy(scene, order):
    program = host(scene)
    for _ in range(10):
        run(scene, program, "exit-while-busy", order)


@scenario
def an_exit_handler_after_openssls_runs_terminate(scene):
    program = build(scene, HOSTS / "late_handler.c", "-lssl", "-lcrypto")
    for node in "threads", "single", "remote-child":
        done = run(scene, program, node)
        # The remote child cannot answer, so the stop gives up its order.
        equal("".join(sorted(done.stdout, reverse=True)) if node == "remote-child" else done.stdout, "cba")
        equal(done.stderr.count("HT-NODE-DEAD"), 0)
    equal(run(scene, program, "fork").stdout, "cba")  # The child ends no actor of its parent.
    done = run(scene, program, "watch")
    if "libcrypto.so.3" in run(scene, "ldd", program).stdout:
        contains(done.stderr, "register the exit handler that ends the node after ht_node_start()")
    equal(run(scene, program, "watch", "in-order").stdout, "cba")


@scenario
def the_notes_example_keeps_its_entities_between_runs(scene):
    scene.make_cookie()
    notes = scene.build + "/examples/notes/notes"
    equal(run(scene, notes, "alice", "Buy biscuits").stdout, "\n")
    equal(run(scene, notes, "bob", "Scrub the deck").stdout, "\n")
    equal(run(scene, notes, "alice", "Set sail").stdout, "Buy biscuits\n")
    contains(run(scene, notes, "no/slashes", "Ahoy", code=1).stderr, "no entity can have this name")


@scenario
def exit_in_a_callback(scene):
    contains(run(scene, host(scene), "exit-in-a-callback").stderr, "a callback cannot free a node")


@scenario
def the_core_builds_without_the_headers_of_libcurl(scene):
    """The compiler sees all of the system's headers but those.  The program's own objects replace those of the archive."""
    flags = ["-nostdinc", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-Werror", f"-I{ROOT}"]
    searched = run(scene, "cc", "-E", "-v", "-xc", "/dev/null").stderr.partition("<...>")[2]
    for number, folder in enumerate(line.strip() for line in searched.splitlines() if line.startswith(" /")):
        (copy := Path(scene.path(f"include{number}"))).mkdir()
        for name in set(os.listdir(folder)) - {"curl"}:
            (copy / name).symlink_to(Path(folder, name))
        flags += ["-isystem", copy]
    libraries = [line.split()[2] for line in run(scene, "ldd", scene.build + "/libhardtack.so").stdout.splitlines() if "=>" in line]
    program = build(scene, HOSTS / "host.c", *flags, *ROOT.glob("node/http/*.c"), links=[scene.build + "/libhardtack.a", *libraries])
    contains(run(scene, program, "lack-libcurl").stderr, "built without libcurl's headers")


@scenario
def a_child_is_told_that_its_node_is_dead(scene):
    equal(run(scene, host(scene), "fork-with-threads").stderr.count("HT-NODE-DEAD"), 1)


@scenario
def a_single_threaded_node_survives_a_fork(scene):
    equal(run(scene, host(scene), "fork-without-threads").stderr, "")


@scenario
def the_address_sanitizer_finds_a_kept_message(scene):
    contains(run(scene, host(scene, "-fsanitize=address"), "keep-a-message", code=1).stderr, "heap-use-after-free")


@scenario
def valgrind_finds_a_kept_message(scene):
    if not shutil.which("valgrind"):
        raise Skipped("needs valgrind")
    contains(run(scene, "valgrind", "-q", "--error-exitcode=7", host(scene), "keep-a-message", code=7).stderr, "Invalid read")


def static_links(scene):
    """Returns the installed core's own flags for its static library."""
    run(scene, "make", "-s", "-o", "installed-core", "install-core",
        "BUILD=" + scene.build, "PREFIX=" + scene.path("core"), "DESTDIR=/", cwd=ROOT)
    equal([path.name for path in Path(scene.path("core/lib")).glob("*.a")], ["libhardtack.a"])
    flags = run(scene, "pkg-config", "--static", "--libs", scene.path("core/lib/pkgconfig/hardtack.pc")).stdout
    return flags.replace("-lhardtack", scene.path("core/lib/libhardtack.a")).split()


@scenario
def the_free_lists_begin_with_a_node(scene):
    """They also stay off for a program that wants to see each free()."""
    links = static_links(scene)
    module = build(scene, HOSTS / "decoder.c", "-shared", "-fPIC", links=links)
    run(scene, build(scene, HOSTS / "loader.c", links=()), module)
    program = build(scene, HOSTS / "lists.c", f"-I{ROOT}", links=links)
    equal(run(scene, program).stdout, "0 1\n")
    equal(run(scene, program, env={**scene.env, "MALLOC_PERTURB_": "1"}).stdout, "0 0\n")
    equal(run(scene, build(scene, HOSTS / "lists.c", f"-I{ROOT}", "-DOWN_FREE", links=links)).stdout, "0 0\n")


@named_scenario("a_module_is_unloaded", False)
@named_scenario("a_module_with_the_static_library_is_unloaded", True)
def unload(scene, static):
    links = static_links(scene) if static else ["-DWITH_GATEWAY", "-lhardtack-gateway", "-lhardtack"]
    module = build(scene, HOSTS / "module.c", "-shared", "-fPIC", links=links)
    equal("HT-INVALID" in run(scene, build(scene, HOSTS / "loader.c", "-rdynamic", links=()), module).stderr, False)


@scenario
def an_attached_thread_is_listed(scene):
    port = scene.reserve_port()
    for name in ("attached", "client"):
        scene.write(name + ".c", (ROOT / f"examples/hello/{name}.c").read_text().replace("4697", str(port)))
    server = scene.spawn(build(scene, Path(scene.path("attached.c"))), log="server.log")
    until("the server is ready", lambda: "ready" in Path(scene.path("server.log")).read_text())
    equal(run(scene, build(scene, Path(scene.path("client.c")))).stdout, "Ahoy!\n")
    contains(scene.run("actors", "--node", f"127.0.0.1:{port}", "--cookie-file", scene.cookie).out, f"thread {server.pid}")


def as_a_subprocess(scene, program, args=""):
    return scene.node("host", config=scene.write("host.conf", f"[security]\ncookie_file = {scene.cookie}\n"
                                                              f"[subprocess guest]\nprogram = {program}\n{args}\n"))


@scenario
def an_attached_thread_serves_in_a_subprocess(scene):
    """The program never calls ht_run().  An upgrade must also find it ready."""
    node = as_a_subprocess(scene, build(scene, ROOT / "examples/hello/attached.c"))
    client = scene.write("client.c", (ROOT / "examples/hello/client.c").read_text().replace("4697", str(node.port)).replace("ship", "host"))
    client = build(scene, Path(client))
    equal(run(scene, client).stdout, "Ahoy!\n")
    node.run("upgrade", "guest")
    equal(run(scene, client).stdout, "Ahoy!\n")


# ---- libuv

def ask(port, name):
    with socket.create_connection(("127.0.0.1", port), LIMIT_S) as client:
        client.sendall(name.encode() + b"\n")
        return client.makefile().readline().strip()


def libuv_server(scene):
    needs(scene, "libuv")
    run(scene, "protoc", f"-I{EXAMPLES}/libuv", f"-I{ROOT}/include", f"--plugin={ROOT}/cmake/protoc-gen-hardtack", "--hardtack_out=.",
        "server.proto")
    return build(scene, EXAMPLES / "libuv/server.c", "server.pb-c.c", "-I.", "-Wall", "-Werror", "-luv", "-lprotobuf-c")


@scenario
def a_libuv_server_is_called_in_a_subprocess(scene):
    """The command line and the gateway learn the thread's service from the parent."""
    node = as_a_subprocess(scene, libuv_server(scene), f"args = a {scene.cookie}\n[gateway]\nport = any\npublic = a")
    contains(node.run("actors").out, "thread ")
    equal(json.loads(node.run("call", "a", "Count", "{}").out), {"count": 0})
    equal(web.call(node.gateway, "a/Count", {})[2], {"count": 0})
    contains(web.request(node.gateway, "GET", "/openapi.json")[2]["paths"], "/call/a/Count")


@scenario
def libuv_servers_call_each_other(scene):
    program = libuv_server(scene)

    def start(*words):
        server = scene.spawn(program, *words, log="servers.log", stdout=subprocess.PIPE)
        return server, *map(int, server.stdout.readline().split()[1::2])

    a, a_clients, a_nodes = start("a", scene.cookie)
    b, b_clients, _ = start("b", scene.cookie, f"127.0.0.1:{a_nodes}")
    equal([ask(a_clients, "a"), ask(b_clients, "a"), ask(b_clients, "nobody")], ["1", "1", "no such actor"])
    until("a knows b", lambda: ask(a_clients, "b") == "2")
    answer = scene.run("call", "--node", f"127.0.0.1:{a_nodes}", "--cookie-file", scene.cookie, "b", "Count")
    equal(json.loads(answer.out), {"count": 2})
    a.kill()
    until("b has seen a's end", lambda: ask(b_clients, "a") == "no such actor")
    b.terminate()
    equal(b.wait(LIMIT_S), 0)


# ---- Mosquitto

class Broker:
    """It runs as a daemon, so only its pid file names the process."""

    def __init__(self, scene, name, plugin, peers):
        self.scene, self.name, self.pid = scene, name, None
        self.port, self.node_port = scene.reserve_port(), scene.reserve_port()
        self.config = scene.write(name + ".conf", (
            f"user root\nlistener {self.port} 127.0.0.1\nallow_anonymous true\nmax_queued_messages 0\npid_file {scene.path(name + '.pid')}\n"
            f"log_dest file {scene.path(name + '.log')}\nplugin {plugin}\nplugin_opt_name {name}\nplugin_opt_port {self.node_port}\n"
            f"plugin_opt_cookie_file {scene.cookie}\n") + "".join(f"plugin_opt_peer 127.0.0.1:{peer.node_port}\n" for peer in peers))
        scene.cleanups.append(self.kill)
        self.start()

    def log(self):
        path = Path(self.scene.path(self.name + ".log"))
        return path.read_text() if path.exists() else ""

    def start(self):
        starts, pid_file = self.log().count(" running"), Path(self.scene.path(self.name + ".pid"))
        pid_file.unlink(missing_ok=True)
        run(self.scene, shutil.which("mosquitto") or "/usr/sbin/mosquitto", "-d", "-c", self.config)
        self.pid = int(until("the pid file is written", lambda: pid_file.exists() and pid_file.read_text()))
        until(self.name + " runs", lambda: self.log().count(" running") > starts)

    def kill(self):
        if self.pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)
        self.pid = None

    def publish(self, topic, *words):
        run(self.scene, "mosquitto_pub", "-p", self.port, "-t", topic, *words)

    def subscribe(self, topic):
        """Returns a function that counts the messages on the topic, or on one below it."""
        log = f"{self.name}-{topic}.txt"
        self.scene.spawn("mosquitto_sub", "-p", self.port, "-t", topic, "-t", f"{topic}/+", "-F", "%t", log=log)

        def count(wanted=topic):
            return Path(self.scene.path(log)).read_text().split().count(wanted)

        return count


def burst(topic, sender, others, count):
    counters = [other.subscribe(topic) for other in others]
    until("each subscriber hears the sender", lambda: sender.publish(topic + "/probe", "-n") or
          all(counter(topic + "/probe") for counter in counters), pause=0.2)
    sender.publish(topic, "-m", "x" * 10000, "--repeat", count)
    until(f"all {count} messages arrive", lambda: all(counter() == count for counter in counters), pause=0.2)


@scenario
def three_mosquitto_brokers(scene):
    needs(scene, "libmosquitto", "mosquitto")
    plugin = build(scene, EXAMPLES / "mosquitto/cluster.c", "-shared", "-fPIC", "-Wall", "-Werror")
    a = Broker(scene, "a", plugin, [])
    b = Broker(scene, "b", plugin, [a])
    c = Broker(scene, "c", plugin, [a, b])
    burst("burst", a, [b, c], 4000)
    os.kill(b.pid, signal.SIGHUP)
    until("b has reloaded", lambda: "Reloading config" in b.log())
    c.kill()
    burst("reloaded", b, [a], 10)
    c.start()
    burst("restarted", c, [a, b], 10)
    os.kill(a.pid, signal.SIGTERM)
    until("a ends", lambda: "terminating" in a.log())
