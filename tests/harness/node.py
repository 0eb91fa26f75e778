# SPDX-License-Identifier: Apache-2.0
"""Runs real hardtack processes in a private directory.

Nothing here relies on a fixed delay.  A node reports that it is ready through --ready-fd, and we poll for everything else.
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
# All scenes in a process use the same cookie, so that tests/runner/hash_cache.py can reuse its hash.
COOKIE = os.urandom(32).hex()


def await_ready(launch: Callable[[int], object]) -> tuple[str, int, int] | None:
    """Calls launch(fd), which must start a node with `--ready-fd fd`, and waits until the node is ready.

    Returns the node's name, its port and its gateway's port (0 if it has none), or None if it did not become ready.
    """
    read, write = os.pipe()
    with os.fdopen(read) as ready:
        with os.fdopen(write, "w"):
            launch(write)
        waiting = select.poll()  # Not select(), which rejects high descriptor numbers.
        waiting.register(ready, select.POLLIN)
        line = ready.readline() if waiting.poll(2000 * LIMIT_S) else ""
    found = re.match(r"ready name=(\S+) port=(\d+)(?: gateway=(\d+))?", line)
    return (found[1], int(found[2]), int(found[3] or 0)) if found else None


def copy_files(folder: Path, to: Path) -> None:
    """Copies a failed test's folder, except for sockets and pipes.

    Errors are ignored, because processes that are still running may delete files during the copy.
    """
    def special(directory: str, names: list[str]) -> list[str]:
        return [name for name in names if (path := Path(directory, name)).is_socket() or path.is_fifo()]

    with contextlib.suppress(OSError):
        shutil.copytree(folder, to, symlinks=True, ignore=special)


class Scene:
    """The environment of one scenario: a private directory and the processes started in it.

    Leaving the `with` block kills the processes and deletes the directory.
    """

    def __init__(self, build: str | Path) -> None:
        self.cleanups: list[Callable[[], object]] = []
        self.nodes: list[Any] = []  # anything with a name, log() and end()
        self.processes: list[subprocess.Popen[Any]] = []
        self.note = ""  # printed after the scenario; visible with `pytest -s`
        self.skipped: list[str] = []  # the reasons why parts of the scenario were skipped
        self.build = os.path.abspath(build)
        self.program = os.path.join(self.build, "bin", "hardtack")
        self.dir = tempfile.mkdtemp(prefix="hts-", dir="/tmp")  # keeps the paths of Unix sockets short enough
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
        """Sends SIGTERM to the nodes and waits briefly.  A killed node would neither report leaks nor write coverage data."""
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
        """Reserves a port until the scene ends.  A server can listen on it, even after a restart, but the kernel will not assign it to
        anyone else.

        The port is reserved on all addresses, because a node cannot listen if the port is taken on any one of them.
        """
        holder = socket.socket(socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET)
        self.cleanups.append(holder.close)
        if holder.family == socket.AF_INET6:
            holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("", 0))
        return int(holder.getsockname()[1])

    def spawn(self, *command: object, log: str | None = None, **options: Any) -> subprocess.Popen[Any]:
        """Starts a process that is killed when the scene ends.

        Its output is appended to the file `log`, and `options` are passed to Popen.  The process stays in our process group, so that
        Ctrl-C and `timeout` reach it.
        """
        with open(self.path(log), "ab") if log else contextlib.nullcontext() as file:
            usual: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file, "cwd": self.dir, "env": self.env}
            process = subprocess.Popen([str(word) for word in command], **(usual | options))
        self.processes.append(process)
        self.cleanups += [process.kill, process.wait]
        return process

    def run(self, *args: object, code: int | None = 0, limit: float = LIMIT_S, stdin: bytes | None = None,
            env: Mapping[str, str] | None = None) -> Result:
        """Runs `hardtack` with these arguments, and checks that it exits with status `code`, unless that is None."""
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

    def node(self, name: str, *args: object, prefix: Sequence[str] = (), program: str | None = None, **options: Any) -> Node:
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
        self.prefix: list[str] = []  # a wrapper for the command, such as `ip netns exec NAME`

    def command(self, *args: object, port: int | str | None = "any", config: str | None = None) -> list[str]:
        command = [*self.prefix, self.program, "start", "--name", self.name, "--hostname", "test", "--socket", self.socket]
        command += ["--config", config] if config else ["--no-config"]
        if port is not None:
            command += ["--port", str(port)]
        if "--cookie-file" not in args and config is None:
            command += ["--cookie-file", self.scene.make_cookie()]
        return [*command, *map(str, args)]

    def start(self, *args: object, log: int | None = None, **options: Any) -> None:
        """Starts the node and waits until it is ready.  If the descriptor `log` is given, it receives the node's stderr."""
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
        """Sends a signal.  After SIGSTOP, waits until all threads have stopped, because a running one could answer the next request."""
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
        """Kills the node if it is running."""
        if hasattr(self, "process"):
            self.process.kill()
            self.process.wait()

    def run(self, command: str, *args: object, **options: Any) -> Result:
        """Runs a `hardtack` command against this node, through its Unix socket."""
        head: list[object] = [command]
        if command in ("kv", "raft", "entities", "jobs"):  # These have subcommands, which must precede the options.
            head, args = [command, args[0]], args[1:]
        if "-t" not in args:
            head += ["-t", f"{LIMIT_S // 2}s"]
        return self.scene.run(*head, "--node", "unix:" + self.socket, *args, **options)

    def metric(self, name: str) -> Any:
        return next(m["value"] for m in self.run("status", "--json").json()["metrics"] if m["name"] == name)

    def peers(self) -> dict[str, Any]:
        """Returns the rows of `hardtack nodes` for the connected peers, by name, leaving out clients.

        Waits while any peer is still syncing, since that peer would otherwise look disconnected.
        """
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
