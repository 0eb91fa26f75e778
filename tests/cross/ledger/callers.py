# SPDX-License-Identifier: Apache-2.0
"""The ways in which a test's calls enter the cluster.

A caller's send() takes a Call of load.py, and returns False if the caller has no connection at the moment.
Otherwise the caller ends the call later, from a thread of its own.
"""
import contextlib
import socket
import threading
import time

from harness import LIMIT_S
from harness.web import Closed, Refused, WebSocket

CALLER_ENDED = "the caller's process has ended"
REDIAL_S = 0.1


class Clerk:
    """Calls through the clerk of clerk.h.  When the clerk's process is replaced, the newest process gets the calls."""

    def __init__(self, scene, name):
        self.name, self.path = name, scene.path(name + ".clerk")
        self.lock = threading.Lock()
        self.connections = {}  # Each has its open calls, by number.
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(self.path)
        self.listener.listen()
        scene.cleanups.append(lambda: self.listener.shutdown(socket.SHUT_RDWR))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.read, args=(self.listener.accept()[0],), daemon=True).start()

    def read(self, connection):
        with self.lock:
            calls = self.connections[connection] = {}
        with contextlib.suppress(OSError):
            while packet := connection.recv(1 << 17).decode():
                number, word, *rest = packet.split(" ")
                call = calls.pop(int(number))
                if word == "ok":
                    call.end(answer=[int(value) for value in rest])
                elif word == "HT_ECLOSED":  # The caller's own node is stopping, and it could still say so.
                    call.end(error=CALLER_ENDED)
                else:
                    call.end(error=" ".join([word, *rest]))
        with self.lock, connection:
            del self.connections[connection]
        for call in calls.values():
            call.end(error=CALLER_ENDED)

    def send(self, call):
        with self.lock:
            if not self.connections:
                return False
            connection, calls = list(self.connections.items())[-1]
            call.source, calls[call.number] = connection, call
            # If this fails, read() ends the call.
            with contextlib.suppress(OSError):
                fields = call.number, call.ledger, call.method, call.key() if call.has_key else 0, call.age_ms(), call.after_ms, call.to
                connection.send(" ".join(map(str, fields)).encode())
        return True


class WebClient:
    """Calls through a gateway, always with idempotency keys.  After a lost connection it repeats the calls that are open."""

    def __init__(self, scene, port):
        self.name, self.port = "gateway", port
        self.lock = threading.Lock()
        self.calls, self.socket, self.closed = {}, None, threading.Event()
        scene.cleanups.append(self.closed.set)
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while not self.closed.is_set():
            with contextlib.suppress(OSError, Closed, Refused):
                self.read(WebSocket(self.port))
            with self.lock:
                self.socket = None
            time.sleep(REDIAL_S)

    def read(self, web_socket):
        with web_socket.sock:
            with self.lock:
                self.socket = web_socket
                for call in self.calls.values():
                    self.write(call, (call.repeats or call).ms_since_sent())
            while True:
                message = web_socket.get(None)
                if message["type"] not in ("reply", "error") or "msg_id" not in message:
                    continue
                with self.lock:
                    call = self.calls.pop(int(message["msg_id"]))
                if message["type"] == "reply":
                    call.end(answer=message["payload"].get("value", []))
                else:
                    call.end(error=f"{message['code']} {message['reason']}")

    def write(self, call, age_ms):
        payload = {"number": call.key(), "to": call.to, "after_ms": call.after_ms}
        with contextlib.suppress(OSError):
            self.socket.send(to=call.ledger, method=call.method, payload=payload, msg_id=str(call.number), key=str(call.key()),
                             timeout_ms=1000 * LIMIT_S, **({"age_ms": age_ms} if age_ms else {}))

    def send(self, call):
        with self.lock:
            if self.socket is None:
                return False
            call.source, self.calls[call.number] = self, call
            self.write(call, call.age_ms())
        return True
