# SPDX-License-Identifier: Apache-2.0
"""A WebSocket and HTTP client for testing the gateway.  We use our own so that tests can violate the protocol."""
import base64
import contextlib
import hashlib
import http.client
import json
import os
import socket
import struct
import time
from collections.abc import Mapping
from typing import Any

from .process import LIMIT_S

GUID = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

CONTINUE, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10


class Closed(Exception):
    """The server closed the connection.  `code` is None if it did not send a close code."""

    def __init__(self, code: int | None = None, reason: str = "") -> None:
        super().__init__(f"closed {code} {reason}")
        self.code, self.reason = code, reason


class Refused(Exception):
    def __init__(self, status: int, body: str) -> None:
        super().__init__(f"HTTP {status}: {body[:200]}")
        self.status, self.body = status, body


class WebSocket:
    def __init__(self, port: int, path: str = "/", protocol: str | None = "hardtack.json.v1",
                 headers: Mapping[str, str] | None = None) -> None:
        self.port, self.path, self.protocol, self.headers = port, path, protocol, dict(headers or {})
        self.pongs: list[bytes] = []
        self.connect()

    def connect(self) -> None:
        self.sock, self.buffer = socket.create_connection(("localhost", self.port), LIMIT_S), b""
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        key = base64.b64encode(os.urandom(16))
        lines = [f"GET {self.path} HTTP/1.1", f"Host: localhost:{self.port}", "Upgrade: websocket", "Connection: Upgrade",
                 "Sec-WebSocket-Key: " + key.decode(), "Sec-WebSocket-Version: 13"]
        if self.protocol:
            lines.append("Sec-WebSocket-Protocol: " + self.protocol)
        lines += [f"{name}: {value}" for name, value in self.headers.items()]
        self.sock.sendall(("\r\n".join(lines) + "\r\n\r\n").encode())
        head = self._head()
        status = int(head.split(b" ", 2)[1])
        fields = {}
        for line in head.split(b"\r\n")[1:]:
            name, _, value = line.partition(b":")
            fields[name.strip().lower()] = value.strip()
        if status != 101:
            length = int(fields.get(b"content-length", b"0"))
            raise Refused(status, self._take(length).decode("utf-8", "replace"))
        want = base64.b64encode(hashlib.sha1(key + GUID).digest())
        assert fields[b"sec-websocket-accept"] == want, fields
        self.accepted = fields.get(b"sec-websocket-protocol", b"").decode()
        self.fields = fields

    def _more(self) -> None:
        piece = self.sock.recv(65536)
        if not piece:
            raise Closed()
        self.buffer += piece

    def _head(self) -> bytes:
        while b"\r\n\r\n" not in self.buffer:
            self._more()
        head, _, self.buffer = self.buffer.partition(b"\r\n\r\n")
        return head

    def _take(self, n: int) -> bytes:
        while len(self.buffer) < n:
            self._more()
        data, self.buffer = self.buffer[:n], self.buffer[n:]
        return data

    # ---- frames

    def frame(self, opcode: int, data: bytes = b"", fin: bool = True, mask: bool = True, rsv: int = 0) -> None:
        head = bytes([(0x80 if fin else 0) | rsv << 4 | opcode])
        bit = 0x80 if mask else 0
        if len(data) < 126:
            head += bytes([bit | len(data)])
        elif len(data) < 65536:
            head += bytes([bit | 126]) + struct.pack(">H", len(data))
        else:
            head += bytes([bit | 127]) + struct.pack(">Q", len(data))
        if mask:
            key = os.urandom(4)
            head += key
            pad = (key * (len(data) // 4 + 1))[:len(data)]
            data = (int.from_bytes(data, "big") ^ int.from_bytes(pad, "big")).to_bytes(len(data), "big")
        self.sock.sendall(head + data)

    def read_frame(self) -> tuple[bool, int, bytes]:
        a, b = self._take(2)
        assert not b & 0x80, "the server masked"
        n = b & 0x7f
        if n == 126:
            n = struct.unpack(">H", self._take(2))[0]
        elif n == 127:
            n = struct.unpack(">Q", self._take(8))[0]
        return bool(a & 0x80), a & 15, self._take(n)

    def receive(self, limit: float | None = LIMIT_S) -> bytes:
        """Returns the next whole message."""
        self.sock.settimeout(limit)
        whole, began = b"", time.monotonic()
        while True:
            fin, opcode, data = self.read_frame()
            if opcode == PING:
                self.frame(PONG, data)
                # Each of the gateway's keepalive pings restarts the socket's timeout.
                if limit is not None and not whole and time.monotonic() - began > limit:
                    raise TimeoutError(f"only pings have arrived for {limit:g} s")
            elif opcode == PONG:
                self.pongs.append(data)
            elif opcode == CLOSE:
                code = struct.unpack(">H", data[:2])[0] if data else None
                with contextlib.suppress(OSError):
                    self.frame(CLOSE, data[:2])
                raise Closed(code, data[2:].decode())
            else:
                whole += data
                if fin:
                    return whole

    # ---- messages

    def send(self, whole: Any = None, **fields: object) -> None:
        """Sends the message `whole`, or builds one from `fields`.  Write `from_` for the field "from"."""
        message = {k.rstrip("_"): v for k, v in fields.items()} if whole is None else whole
        if self.protocol == "hardtack.pb.v1":
            self.frame(BINARY, encode(message))
        else:
            self.frame(TEXT, (message if isinstance(message, str) else json.dumps(message)).encode())

    def get(self, limit: float | None = LIMIT_S) -> Any:
        data = self.receive(limit)
        return decode(data) if self.protocol == "hardtack.pb.v1" else json.loads(data)

    def ask(self, whole: Any = None, **fields: object) -> Any:
        """Sends a message, and returns the next one received."""
        self.send(whole, **fields)
        return self.get()

    def silent(self, seconds: float = 0.3) -> Any:
        """Returns the next message, or None if none arrives within `seconds`."""
        with contextlib.suppress(TimeoutError):
            return self.get(seconds)
        return None

    def close(self, code: int = 1000) -> None:
        self.frame(CLOSE, struct.pack(">H", code))
        with self.sock, contextlib.suppress(Closed, OSError):
            while True:
                self.receive()

    def drop(self) -> None:
        self.sock.close()


# ---- protobuf: a minimal codec for addons/gateway/gateway.proto

NAMES = ["type", "to", "from", "msg_id", "method", "text", "bytes", "message",
         "json", "timeout_ms", "all", "members", "token", "resume", "received",
         "code", "reason", "client", "node", "resumed", "not_resumed", "grace_ms",
         "queued", "limit", "joined", "left", "key"]
TYPES = {"call": 0, "cast": 1, "subscribe": 2, "unsubscribe": 3, "hello": 4,
         "resume": 5, "login": 6, "ack": 7, "ping": 8, "reply": 16, "ok": 17,
         "error": 18, "message": 19, "members": 20, "welcome": 32,
         "notice": 33, "slow": 34, "drain": 35, "pong": 36}
RAW = ("bytes", "message")


def varint(n: int) -> bytes:
    out = b""
    while n > 0x7f:
        out += bytes([n & 0x7f | 0x80])
        n >>= 7
    return out + bytes([n])


def encode(message: Mapping[str, Any]) -> bytes:
    out = b""
    for name, value in message.items():
        number = NAMES.index(name) + 1
        if name == "type":
            value = TYPES.get(value, value)
        if isinstance(value, int):
            out += varint(number << 3) + varint(int(value))
        else:
            data = value.encode() if isinstance(value, str) else value
            out += varint(number << 3 | 2) + varint(len(data)) + data
    return out


def decode(data: bytes) -> dict[str, Any]:
    message: dict[str, Any] = {}
    at = 0

    def read() -> int:
        nonlocal at
        value = shift = 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(data):
        key = read()
        name = NAMES[(key >> 3) - 1]
        if key & 7 == 0:
            value: Any = read()
        else:
            n = read()
            value = data[at:at + n]
            at += n
            value = value if name in RAW else value.decode()
        if name in ("joined", "left"):
            message.setdefault(name, []).append(value)
        else:
            message[name] = value
    words = {v: k for k, v in TYPES.items()}
    message["type"] = words[message.get("type", 0)]
    return message


# ---- HTTP

def request(port: int, method: str, path: str, body: Any = None,
            headers: Mapping[str, str] | None = None) -> tuple[int, dict[str, str], Any]:
    """Makes an HTTP request, and returns the response's status, headers and body.  A JSON body is parsed."""
    connection = http.client.HTTPConnection("localhost", port, timeout=LIMIT_S)
    try:
        if body is not None and not isinstance(body, (str, bytes)):
            body = json.dumps(body)
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        data = answer.read()
        fields = {k.lower(): v for k, v in answer.getheaders()}
        if fields.get("content-type", "").startswith("application/json"):
            data = json.loads(data)
        return answer.status, fields, data
    finally:
        connection.close()


def call(port: int, target: str, body: Any = None, headers: Mapping[str, str] | None = None) -> tuple[int, dict[str, str], Any]:
    return request(port, "POST", "/call/" + target, body, headers)
