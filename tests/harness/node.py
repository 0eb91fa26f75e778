# SPDX-License-Identifier: Apache-2.0
"""Real hardtack processes in a private directory.

Nothing here sleeps to synchronise.  A node says through --ready-fd that it is ready, and everything else is polled.
"""
import contextlib
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from .checks import Failed, TimedOut, equal
from .process import LIMIT_S, Result, until

ROOT = Path(__file__).resolve().parents[2]
STOP_S = 10
# The scenes of one process share a cookie, so that tests/runner/hash_cache.py saves them its hashing.
COOKIE = os.urandom(32).hex()


def await_ready(launch: Callable[[int], object]) -> tuple[str, int, int] | None:
    """launch() starts a node with this descriptor as its --ready-fd.  Returns the node's name, its port and its gateway's port."""
    read, write = os.pipe()
    with os.fdopen(read) as ready:
        with os.fdopen(write, "w"):
            launch(write)
        waiting = select.poll()  # select() refuses the high descriptors that many scenarios at a time lead to.
        waiting.register(ready, select.POLLIN)
        line = ready.readline() if waiting.poll(2000 * LIMIT_S) else ""
    found = re.match(r"ready name=(\S+) port=(\d+)(?: gateway=(\d+))?", line)
    return (found[1], int(found[2]), int(found[3] or 0)) if found else None


def copy_files(folder: Path, to: Path) -> None:
    """Copies a failed test's folder without its sockets and pipes.  A file may vanish meanwhile, if its processes still run."""
    def special(directory: str, names: list[str]) -> list[str]:
        return [name for name in names if (path := Path(directory, name)).is_socket() or path.is_fifo()]

    with contextlib.suppress(OSError):
        shutil.copytree(folder, to, symlinks=True, ignore=special)


class Scene:
    """A private directory, and the processes that were started in it.  They all end with the scene."""

    def __init__(self, build: str | Path) -> None:
        self.cleanups: list[Callable[[], object]] = []
        self.nodes: list[Any] = []  # Each has a name, log() and end().
        self.processes: list[subprocess.Popen[Any]] = []
        self.note = ""  # `pytest -s` shows it.
        self.skipped: list[str] = []  # Each says why a part of the scenario was left out.
        self.build = os.path.abspath(build)
        self.program = os.path.join(self.build, "bin", "hardtack")
        self.dir = tempfile.mkdtemp(prefix="hts-", dir="/tmp")  # The path of a Unix socket must be short.
        self.cookie = self.path("cookie")
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(("HARDTACK", "XDG_"))}
        self.env.update(HOME=self.dir, XDG_RUNTIME_DIR=self.dir)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.end()
        for cleanup in self.cleanups:
            cleanup()
        shutil.rmtree(self.dir, ignore_errors=True)

    def stop_nodes(self) -> None:
        """Gives the nodes a short time to end by themselves.  Only then do they report leaks, and write their counts of lines."""
        processes = [node.process for node in self.nodes if isinstance(node, Node) and hasattr(node, "process")]
        for process in processes:
            process.send_signal(signal.SIGCONT)
            process.terminate()
        deadline = time.monotonic() + STOP_S
        for process in processes:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(deadline - time.monotonic())

    def path(self, name: str) -> str:
        return os.path.join(self.dir, name)

    def plugin(self, name: str) -> str:
        folder = "examples/" + name if name in ("calculator", "primes") else "tests/system/plugins"
        return os.path.join(self.build, folder, name + "_plugin.so")

    def write(self, name: str, text: str, mode: int = 0o600) -> str:
        path = self.path(name)
        Path(path).write_text(text, encoding="utf-8")
        os.chmod(path, mode)
        return path

    def reserve_port(self) -> int:
        """Returns a port that the system gives to nobody else, but on which a server can listen, also after a restart.

        It is held on all addresses, because a node cannot listen if a socket has its port on any one of them.
        """
        holder = socket.socket(socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET)
        self.cleanups.append(holder.close)
        if holder.family == socket.AF_INET6:
            holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("", 0))
        return int(holder.getsockname()[1])

    def spawn(self, *command: object, log: str | None = None, **options: Any) -> subprocess.Popen[Any]:
        """Starts a process that is killed at the end.  Its output is added to the file `log`; the options are Popen's.

        The process stays in our process group, so that Ctrl-C and `timeout` reach it.
        """
        with open(self.path(log), "ab") if log else contextlib.nullcontext() as file:
            usual: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file, "cwd": self.dir, "env": self.env}
            process = subprocess.Popen([str(word) for word in command], **(usual | options))
        self.processes.append(process)
        self.cleanups += [process.kill, process.wait]
        return process

    def run(self, *args: object, code: int | None = 0, limit: float = LIMIT_S, stdin: bytes | None = None,
            env: Mapping[str, str] | None = None) -> Result:
        """Runs a command of the program, which must end with that status unless `code` is None."""
        done = subprocess.run([self.program, *map(str, args)], input=stdin, stdin=subprocess.DEVNULL if stdin is None else None,
                              capture_output=True, timeout=limit, cwd=self.dir, env={**self.env, **(env or {})}, check=False)
        result = Result(done.returncode, done.stdout, done.stderr.decode(errors="replace"))
        if code is not None and result.code != code:
            raise Failed(f"hardtack {' '.join(map(str, args))}: status {result.code}, expected {code}\n{result.out}{result.err}")
        return result

    def make_cookie(self) -> str:
        if not os.path.exists(self.cookie):
            self.write(self.cookie, COOKIE + "\n")
        return self.cookie

    def node(self, name: str, *args: object, prefix: Sequence[str] = (), program: str | None = None, **options: Any) -> "Node":
        node = Node(self, name)
        node.prefix, node.program = list(prefix), program or self.program
        self.nodes.append(node)
        node.start(*args, **options)
        return node

    def logs(self) -> str:
        return "".join(f"---- log of {node.name}\n{node.log()}" for node in self.nodes)


class Node:
    process: subprocess.Popen[bytes]

    def __init__(self, scene: Scene, name: str) -> None:
        self.scene, self.name, self.full = scene, name, name + "@test"
        self.port = self.gateway = 0
        self.socket, self.log_path = scene.path(name + ".sock"), scene.path(name + ".log")
        self.program = scene.program
        self.prefix: list[str] = []  # These words come before the command, as in `ip netns exec NAME`.

    def command(self, *args: object, port: int | str | None = "any", config: str | None = None) -> list[str]:
        command = [*self.prefix, self.program, "start", "--name", self.name, "--hostname", "test", "--socket", self.socket]
        command += ["--config", config] if config else ["--no-config"]
        if port is not None:
            command += ["--port", str(port)]
        if "--cookie-file" not in args and config is None:
            command += ["--cookie-file", self.scene.make_cookie()]
        return [*command, *map(str, args)]

    def start(self, *args: object, log: int | None = None, **options: Any) -> None:
        """`log` is a descriptor that takes the place of the node's log file."""
        def launch(ready: int) -> None:
            self.process = self.scene.spawn(*self.command(*args, "--ready-fd", ready, **options), log=self.log_path,
                                            pass_fds=[ready], **({"stderr": log} if log else {}))

        if not (ready := await_ready(launch)):
            raise Failed(f"{self.name} did not become ready\n{self.log()}")
        self.full, self.port, self.gateway = ready

    def log(self) -> str:
        with contextlib.suppress(OSError):
            return Path(self.log_path).read_text(encoding="utf-8", errors="replace")
        return ""

    def logged(self, part: str, limit: float = LIMIT_S) -> None:
        until(f"{part!r} in the log of {self.name}", lambda: part in self.log(), limit)

    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    def signal(self, number: int) -> None:
        """After SIGSTOP it waits until all threads stand still, because one of them could otherwise answer the next request."""
        self.process.send_signal(number)
        if number == signal.SIGSTOP and self.process.returncode is None:
            until(f"{self.name} stands still",
                  lambda: os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT | os.WNOHANG), pause=0.001)

    def wait(self, limit: float = LIMIT_S) -> int:
        try:
            return self.process.wait(limit)
        except subprocess.TimeoutExpired:
            raise TimedOut(f"{self.name} did not end\n{self.log()}") from None

    def stop(self) -> None:
        self.signal(signal.SIGTERM)
        equal(self.wait(), 0, self.name + "'s exit status")

    def kill(self) -> None:
        self.signal(signal.SIGKILL)
        self.wait()

    def end(self) -> None:
        """Kills the node if it runs."""
        if hasattr(self, "process"):
            self.process.kill()
            self.process.wait()

    def run(self, command: str, *args: object, **options: Any) -> Result:
        """Runs a command of the program against this node, over its socket."""
        head: list[object] = [command]
        if command in ("kv", "raft", "entities", "jobs"):  # Their commands have two words.
            head, args = [command, args[0]], args[1:]
        if "-t" not in args:
            head += ["-t", f"{LIMIT_S // 2}s"]
        return self.scene.run(*head, "--node", "unix:" + self.socket, *args, **options)

    def metric(self, name: str) -> Any:
        return next(m["value"] for m in self.run("status", "--json").json()["metrics"] if m["name"] == name)

    def peers(self) -> dict[str, Any]:
        """Returns the rows of the connected nodes that are no clients.  It waits while one is syncing, which would count as gone."""
        rows: list[Any] = []

        def settled() -> bool:
            rows[:] = [row for row in self.run("nodes", "--json").json() if not row["hidden"]]
            return all(row["state"] != "syncing" for row in rows)
        until(f"no peer of {self.name} is syncing", settled)
        return {row["name"]: row for row in rows if row["state"] == "ready"}

    def sees(self, *others: Any) -> None:
        wanted = {other.full for other in others}
        until(f"{self.name} sees {sorted(wanted)}", lambda: wanted == set(self.peers()))

    def members(self, group: str = "calculators") -> list[str]:
        rows = self.run("groups", group, "--json").json()
        return sorted(member[1:].split(".")[0] for row in rows for member in row["members"])
