# SPDX-License-Identifier: Apache-2.0
"""Proxies to put in front of a node: a TCP proxy that injects faults, and nginx."""
import contextlib
import os
import socket
import threading
import time
from collections.abc import Iterable

from .checks import equal
from .node import Scene
from .process import find_program, until


def _shut(sockets: Iterable[socket.socket]) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Proxy:
    """Forwards TCP connections to `port` on the loopback address, delaying each chunk of data by `delay_s` seconds."""

    def __init__(self, scene: Scene, port: int, delay_s: float = 0) -> None:
        self.port, self.delay_s = port, delay_s
        self.sockets: set[socket.socket] = set()
        self.is_open = threading.Event()
        self.is_open.set()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        scene.cleanups += [lambda: _shut([self.listener]), self.cut, self.is_open.set]
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self) -> None:
        """Closes the current connections.  New ones are still accepted."""
        _shut(list(self.sockets))

    def hold(self, holds: bool) -> None:
        """Pauses forwarding if `holds` is true, and resumes it otherwise.  A pause delays data but loses none."""
        (self.is_open.clear if holds else self.is_open.set)()

    def _accept(self) -> None:
        with self.listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self.listener.accept()[0],), daemon=True).start()

    def _serve(self, near: socket.socket) -> None:
        self.is_open.wait()
        with near, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port)) as far:
            self.sockets.add(near)
            back = threading.Thread(target=self._carry, args=(far, near), daemon=True)
            back.start()
            self._carry(near, far)
            back.join()
        self.sockets.discard(near)

    def _carry(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                self.is_open.wait()
                time.sleep(self.delay_s)
                sink.sendall(data)
        self.is_open.wait()
        _shut([source, sink])


def start_nginx(scene: Scene, http: str, main: str = "master_process off;") -> int:
    """Starts nginx on a free port, and returns the port.  `http` is the body of its http block, with PORT as a placeholder."""
    port = scene.reserve_port()
    name = scene.path(f"nginx-{port}")
    folders = " ".join(f"{kind}_temp_path {name};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    config = scene.write(name + ".conf", f"daemon off; pid {name}.pid; {main} events {{}}\n"
                                         f"http {{ access_log off; {folders}\n{http.replace('PORT', str(port))}}}\n")
    nginx = scene.spawn(find_program("nginx"), "-e", name + ".log", "-c", config)
    scene.cleanups[:0] = [nginx.terminate, nginx.wait]  # SIGKILL would leave the master's workers behind.
    until("nginx listens", lambda: os.path.exists(name + ".pid") or nginx.poll() is not None)
    equal(nginx.poll(), None, "the exit status of nginx")
    return port
