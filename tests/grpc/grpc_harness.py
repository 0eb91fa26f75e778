# SPDX-License-Identifier: Apache-2.0
"""Nodes with a gateway, and two clients for them: grpcio, and one that writes the frames of HTTP/2 itself."""
import os
import socket
import struct
import subprocess
import tempfile

import grpc
import hpack
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from harness import LIMIT_S, ROOT, Failed, certificates, contains, equal

HERE = f"{ROOT}/tests/grpc"
Code = grpc.StatusCode
SETTINGS = {
    "public": "probe, interop",
    "grpc_services": "grpc.testing.Probe=probe, grpc.testing.TestService = interop",
    "messages_per_second": 1000000,
    "messages_burst": 1000000,
    "handshake_timeout": "60s",
}


def compile_protos(*arguments):
    """Returns what protoc makes of these files and their imports."""
    with tempfile.NamedTemporaryFile() as out:
        subprocess.run(["protoc", f"-I{ROOT}/include", "-I/usr/include", "--include_imports",
                        "-o", out.name, *arguments], check=True)
        return descriptor_pb2.FileDescriptorSet.FromString(out.read()).file


def pool_of(files):
    """files may be in any order.  The library checks them as protoc does."""
    pool, by_name, added = descriptor_pool.DescriptorPool(), {file.name: file for file in files}, set()

    def add(name):
        if name not in added:
            for other in by_name[name].dependency:
                add(other)
            added.add(name)
            pool.Add(by_name[name])
    for name in by_name:
        add(name)
    return pool


POOL = pool_of(compile_protos("-I" + HERE, f"-I{ROOT}/tests/system/plugins", "testing.proto", "tally.proto", "feed.proto"))


def plugin(scene):
    return os.path.join(scene.build, "tests/grpc/testing_plugin.so")


def start(scene, *args, more="", **settings):
    """Starts a node whose [gateway] has these settings.  more is added to its configuration."""
    scene.run("token", "key", "-o", "key")
    lines = "".join(f"{name} = {value}\n" for name, value in {**SETTINGS, **settings}.items())
    config = scene.write("a.conf", f"[security]\ncookie_file = {scene.make_cookie()}\n[gateway]\n"
                                   f"address = 127.0.0.1\nport = any\ntoken_key_file = key\n{lines}{more}")
    return scene.node("a", "--load", plugin(scene), *args, config=config)


def bearer(scene, user):
    return "Bearer " + scene.run("token", "issue", "--key-file", "key", "--user", user).out.strip()


def certificate(scene):
    """Returns the settings for TLS."""
    certificates.certificate(scene, "tls", "DNS:localhost,IP:127.0.0.1")
    return {"certificate": "tls.pem", "private_key": "tls.key"}


def counted(node, name, labels):
    rows = node.run("status", "--json").json()["metrics"]
    return sum(r["value"] for r in rows if r["name"] == "hardtack_gateway_" + name and labels in str(r["labels"]))


def fails(code, text, fn, /, *args, **kwargs):
    """Returns the error with which the call must fail."""
    try:
        fn(*args, **kwargs)
    except grpc.RpcError as error:
        equal(error.code(), code, error.details())
        contains(error.details(), text)
        return error
    raise Failed(f"a call did not fail with {code}")


class Client:
    """A channel of grpcio, with a connection of its own."""

    def __init__(self, node, tls=False, port=None, options=()):
        address = f"127.0.0.1:{port or node.gateway}"
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0), *options]
        if tls:
            with open(node.scene.path("tls.pem"), "rb") as file:
                self.channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(file.read()), options)
        else:
            self.channel = grpc.insecure_channel(address, options)
        node.scene.cleanups.append(self.channel.close)

    def method(self, name, shape="unary_unary"):
        """Returns the stub of a method, and the class of its request."""
        method = POOL.FindMethodByName(name if name.startswith(("tally.", "feed.")) else "grpc.testing." + name)
        request, response = (message_factory.GetMessageClass(t) for t in (method.input_type, method.output_type))
        return getattr(self.channel, shape)(f"/{method.containing_service.full_name}/{method.name}",
                                            request.SerializeToString, response.FromString), request

    def call(self, name, metadata=None, timeout=LIMIT_S, shape="unary_unary", compression=None, **fields):
        stub, request = self.method(name, shape)
        return stub(request(**fields), timeout=timeout, metadata=tuple((metadata or {}).items()),
                    compression=compression)

    def stream(self, name, metadata=None, **kwargs):
        return self.call(name, metadata, shape="unary_stream", **kwargs)

    def begin(self, name, **fields):
        stub, request = self.method(name)
        return stub.future(request(**fields))

    def look(self, metadata=None, **kwargs):
        return self.call("Probe.Look", metadata, **kwargs)


DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS_FRAME, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 2, 3, 4, 6, 7, 8, 9
END_STREAM = ACK = 1
END_HEADERS = 4
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def frame(kind, flags=0, stream=0, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def message(data=b"", flag=0):
    return struct.pack(">BI", flag, len(data)) + data


class Raw:
    """A connection on which the test writes and reads single frames."""

    def __init__(self, node, window=None, preface=True):
        self.socket = socket.create_connection(("127.0.0.1", node.gateway), LIMIT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")
        node.scene.cleanups.append(self.close)
        self.encoder, self.decoder, self.last = hpack.Encoder(), hpack.Decoder(), -1
        if preface:
            self.send(PREFACE + frame(SETTINGS_FRAME, payload=b"" if window is None else struct.pack(">HI", 4, window)))

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def head(self, method, headers=None, flags=END_HEADERS):
        """Returns the HEADERS of a new stream, whose number is then self.last."""
        self.last += 2
        fields = {":method": "POST", ":scheme": "http", ":authority": "localhost",
                  ":path": method if method.startswith("/") else "/grpc.testing.Probe/" + method,
                  "content-type": "application/grpc", "te": "trailers", **(headers or {})}
        pairs = [(k, v) for k, values in fields.items() for v in (values if isinstance(values, list) else [values])]
        return frame(HEADERS, flags, self.last, self.encoder.encode(pairs, huffman=False))

    def request(self, method, headers=None, body=None):
        head = self.head(method, headers)
        return head + frame(DATA, END_STREAM, self.last, message() if body is None else body)

    def read(self):
        """Returns (kind, flags, stream, payload), with headers as a dict, or None at the end."""
        head = self.file.read(9)
        if len(head) < 9:
            return None
        kind, flags, stream = struct.unpack(">BBI", head[3:])
        payload = self.file.read(int.from_bytes(head[:3], "big"))
        return kind, flags, stream, dict(self.decoder.decode(payload)) if kind == HEADERS else payload

    def expect(self, kind, flags=0):
        """Skips frames until one of this kind has these flags, and returns its payload."""
        while got := self.read():
            if got[0] == kind and got[1] & flags == flags:
                return got[3]
        raise Failed(f"the connection ended before a frame of kind {kind}")

    def status(self, method, headers=None, body=None):
        self.send(self.request(method, headers, body))
        return int(self.expect(HEADERS, END_STREAM)["grpc-status"])

    def goaway(self):
        """Returns the last stream, the error code and the text of the next GOAWAY."""
        payload = self.expect(GOAWAY)
        return (*struct.unpack(">II", payload[:8]), payload[8:].decode())
