# SPDX-License-Identifier: Apache-2.0
"""Three nodes on this machine, for the demos beside this file.

Each is a process of `hardtack start`.  Everything else is done by the program's
commands too, and those that are worth a look are shown, with what they print.
"""
import argparse
import json
import os
import re
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import textwrap
import threading
import time

LIMIT_S = 60
RESTART_S = 10
NAMES = ("alpha", "beta", "gamma")
MEMBERS = ",".join(name + "@demo" for name in NAMES)


class Failed(Exception):
    """It is not as it should be."""


def chapter(title, text):
    print("\n%s\n%s\n" % (title, textwrap.fill(text, 79)), flush=True)


def tell(text):
    print("  " + text, flush=True)


def check(what, is_so):
    if not is_so:
        raise Failed(what)


def until(what, function):
    """function()'s first true value."""
    end = time.monotonic() + LIMIT_S
    while True:
        value = function()
        if value:
            return value
        if time.monotonic() > end:
            raise Failed("never: " + what)
        time.sleep(0.02)


class Cable:
    """A TCP proxy that, while it is cut, holds what it is sent."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.target = None
        self.open = threading.Event()
        self.open.set()
        self.ending = False
        self.sockets = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                near, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.connect, args=(near,),
                             daemon=True).start()

    def connect(self, near):
        try:
            self.open.wait()
            far = socket.create_connection(self.target, 5)
        except OSError:
            near.close()
            return
        self.sockets += [near, far]
        for a, b in ((near, far), (far, near)):
            threading.Thread(target=self.pump, args=(a, b),
                             daemon=True).start()

    def pump(self, a, b):
        try:
            while True:
                data = a.recv(65536)
                self.open.wait()
                if not data or self.ending:
                    break
                b.sendall(data)
        except OSError:
            pass
        for s in (a, b):
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def cut(self, cut):
        if cut:
            self.open.clear()
        else:
            self.open.set()

    def close(self):
        self.ending = True
        self.open.set()
        for s in [self.listener] + self.sockets:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            s.close()


class Cluster:
    """The folder of the nodes, their processes, and the program."""

    def __init__(self, build, run=""):
        self.options = []
        self.build = os.path.abspath(build)
        self.program = [*shlex.split(run), os.path.join(self.build, "bin", "hardtack")]
        self.dir = tempfile.mkdtemp(prefix="hardtack-demo-")
        self.processes, self.ports, self.gateways = {}, {}, {}
        self.forming = False  # The nodes wait for each other, to make their store.
        self.ready_pipes, self.port_holders = {}, []
        # Whom a command asks that names no node.
        self.env = {**os.environ, "HARDTACK_NODE": self.at("alpha")}

    # ---- commands

    def popen(self, *args, program=None, **kwargs):
        # Ctrl-C is for the demo alone, which then ends them.
        return subprocess.Popen([*(program or self.program), *args], cwd=self.dir, text=True,
                                env=self.env, stdin=subprocess.DEVNULL,
                                preexec_fn=os.setpgrp, **kwargs)

    def run(self, *args):
        """What a command printed, or None if it failed."""
        p = self.popen(*args, stdout=subprocess.PIPE,
                       stderr=subprocess.DEVNULL)
        out, _ = p.communicate(timeout=LIMIT_S)
        return out if p.returncode == 0 else None

    def show(self, *args, fails=False):
        """The same for a command that is shown, with all that it prints."""
        tell("$ hardtack " + shlex.join(args))
        p = self.popen(*args, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        out, _ = p.communicate(timeout=LIMIT_S)
        for line in out.splitlines():
            tell("  " + line)
        check("status %d" % p.returncode, fails == (p.returncode != 0))
        return out

    def ask(self, name, *command):
        """What a command that looks at a node found, or None."""
        out = self.run(*command, "--json", "--node", self.at(name))
        return None if out is None else json.loads(out)

    @staticmethod
    def at(name):
        return "unix:%s.sock" % name

    # ---- nodes

    def start(self, name, *args):
        """Start a node, at the port that it had before."""
        self.launch(name, lambda port, ready_fd: [
            *self.program, "start", *(() if "--config" in args else ("--no-config",)),
            "--name", name, "--hostname", "demo",
            "--cookie-file", "cookie", "--socket", name + ".sock",
            "--port", port, "--ready-fd", ready_fd, "--redial-max", "200ms", *self.options, *args])

    def start_member(self, name, *args):
        """The same for a node that keeps a copy of the store."""
        self.start(name, "--kv-directory", name + ".kv", "--kv-members", MEMBERS, *args)

    def launch(self, name, command):
        """The same for any program: command(port, ready_fd) is its command line."""
        if name not in self.ports:
            self.ports[name] = self.reserve_port()
        self.ready_pipes[name], write = os.pipe()
        with open(os.path.join(self.dir, name + ".log"), "ab") as log:
            process = self.popen(program=command(str(self.ports[name]), str(write)),
                                 pass_fds=[write], stdout=log, stderr=log)
        os.close(write)
        self.processes[name] = process
        if not self.forming:
            self.wait_until_ready(name)

    def reserve_port(self):
        """Returns a port that the system gives to nobody else, on any address, also while its node is down."""
        holder = socket.socket(socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET)
        if holder.family == socket.AF_INET6:
            holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("", 0))
        self.port_holders.append(holder)
        return holder.getsockname()[1]

    def wait_until_ready(self, name):
        with open(self.ready_pipes.pop(name), "rb") as ready:
            line = ready.readline() if select.select(
                [ready], [], [], LIMIT_S)[0] else b""
        found = re.match(rb"ready name=\S+ port=(\d+)(?: gateway=(\d+))?", line)
        check(name + " does not start", found)
        self.ports[name] = int(found[1])
        self.gateways[name] = int(found[2] or 0)
        tell("%-5s is process %d and listens on port %d"
             % (name, self.processes[name].pid, self.ports[name]))

    def peers(self, name):
        """The other nodes that a node is connected to, by their names."""
        return {row["name"]: row for row in self.ask(name, "nodes") or []
                if row["state"] == "ready" and not row["hidden"]}

    def leader(self, but=None):
        """Who leads the store, in the highest term."""
        found = {name: self.ask(name, "kv", "status")
                 for name in NAMES if name != but}
        leaders = [(s["term"], name) for name, s in found.items()
                   if s and s["role"] == "leader"]
        return max(leaders)[1] if leaders else None

    def form_store(self, start, names=NAMES):
        """Call start(name) for each member.  None is ready before all of them run."""
        self.forming = True
        for name in names:
            start(name)
        self.forming = False
        for name in NAMES:
            self.wait_until_ready(name)

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def stop(self):
        """All of them, as an operator does."""
        for process in self.processes.values():
            process.terminate()
        for name, process in self.processes.items():
            check(name + " did not end well", process.wait(LIMIT_S) == 0)

    def close(self):
        for process in self.processes.values():
            if process.poll() is None:
                process.kill()
                process.wait()
        for holder in self.port_holders:
            holder.close()
        shutil.rmtree(self.dir, ignore_errors=True)

    def print_logs(self):
        for name in self.processes:
            with open(os.path.join(self.dir, name + ".log"),
                      errors="replace", encoding="utf-8") as log:
                print("---- the log of %s\n%s" % (name, log.read()[-3000:]))


def start_gateway(c: Cluster, name: str) -> None:
    peers = [word for other, port in c.ports.items() if other != name for word in ("--connect", f"127.0.0.1:{port}")]
    c.start_member(name, "--config", "node.conf", *peers, "--gateway-port", str(c.gateways.get(name, "any")))


def start_gateways(c: Cluster, config: str) -> None:
    """Starts three members of a store, each with a gateway."""
    with open(os.path.join(c.dir, "node.conf"), "w", encoding="utf-8") as out:
        out.write(config)
    c.form_store(lambda name: start_gateway(c, name))


def ended(c: Cluster) -> list[str]:
    return [name for name in NAMES if c.processes[name].poll() is not None]


def restart(c: Cluster) -> None:
    """A member is ready only with a majority, so all that have ended start together."""
    names = ended(c)
    c.forming = True
    for name in names:
        start_gateway(c, name)
    c.forming = False
    for name in names:
        c.wait_until_ready(name)


def keep_running(c: Cluster) -> None:
    """Prints the commands that end the nodes, and starts ended nodes again until Ctrl-C."""
    for name in NAMES:
        tell(f"kill {c.processes[name].pid}    # {name}")
    print("\nCtrl-C ends it.", flush=True)
    try:
        while True:
            time.sleep(0.2)
            if names := ended(c):
                tell(f"{names[0]} has ended, and starts again in {RESTART_S} s")
                time.sleep(RESTART_S)
                restart(c)
    except KeyboardInterrupt:
        sys.exit()


def main(story, description):
    """Run a story; the exit status says whether all was as it should be."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--build", default="build/debug")
    parser.add_argument("--run", default="", metavar="COMMAND",
                        help="what to start the program with, like qemu-aarch64")
    parser.add_argument("--isolate", action="store_true", help="run each plugin in a subprocess")
    args = parser.parse_args()
    cluster = Cluster(args.build, args.run)
    cluster.options = ["--isolate"] if args.isolate else []
    began = time.monotonic()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        story(cluster)
        print("\nAll was as it should be, in %.1f s."
              % (time.monotonic() - began))
    except KeyboardInterrupt:
        sys.exit("\ninterrupted")
    except (Failed, subprocess.TimeoutExpired) as e:
        cluster.print_logs()
        sys.exit("FAILED: %s" % e)
    finally:
        cluster.close()
