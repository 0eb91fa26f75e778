# SPDX-License-Identifier: Apache-2.0
"""The HTTP client that fetches keys and exports spans: proxies, TLS, encodings, and libraries that are missing."""
import base64
import contextlib
import gzip
import http.server
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import urllib.parse

from harness import Skipped, contains, equal, scenario, until
from harness.certificates import certificate, openssl

KEYS = b'{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}'
GOT_KEYS = "HT-GATEWAY-KEYS"


def answer(body=b"", status=200, head=""):
    return f"HTTP/1.1 {status} X\r\n{head}Content-Length: {len(body)}\r\n\r\n".encode() + body


class Server(http.server.ThreadingHTTPServer):
    """An issuer and a collector.  It closes each connection, and sends no closing message of TLS."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers["Content-Length"] or 0))
            self.server.requests.append((self.path, self.headers))
            self.wfile.write(self.server.answers[self.path])

        def do_POST(self):
            self.do_GET()

    def __init__(self, scene, tls=None, clients=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            if clients:
                context.verify_mode = ssl.CERT_REQUIRED
                context.load_verify_locations(clients)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.requests = []
        self.answers = {"/keys": answer(KEYS), "/v1/traces": answer(b"{}")}
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()
        scene.cleanups.append(self.shutdown)

    def handle_error(self, request, client_address):
        """A node may hang up at any time."""


class Proxy(Server):
    """It makes tunnels to this machine for the user ann."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_CONNECT(self):
            self.server.requests.append((self.path, self.headers))
            if self.headers["Proxy-Authorization"] != "Basic " + base64.b64encode(b"ann:s3cr3t").decode():
                self.wfile.write(answer(status=407))
                return
            with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit("//" + self.path).port)) as far:
                self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                other = {far: self.connection, self.connection: far}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                    other[ready].sendall(data)

    def with_password(self, password="s3cr3t"):
        return self.url.replace("//", f"//ann:{password}@")


@contextlib.contextmanager
def environment(scene, variables):
    """None of the machine's own proxies and authorities reaches the node."""
    before = scene.env
    scene.env = {name: value for name, value in before.items()
                 if not name.lower().endswith("_proxy") and not name.startswith(("SSL_CERT_", "OTEL_"))} | variables
    try:
        yield
    finally:
        scene.env = before


def configure(scene, text):
    return scene.write(f"n{len(scene.nodes)}.conf", f"[security]\ncookie_file = {scene.make_cookie()}\n{text}")


def issuer(url, settings=""):
    return f"[gateway]\nport = any\n[issuer i]\nurl = i\naudience = a\nkeys_url = {url}\n{settings}\n"


def start(scene, text, prefix=(), **variables):
    with environment(scene, variables):
        return scene.node(f"n{len(scene.nodes)}", "--load", scene.plugin("calculator"), config=configure(scene, text),
                          prefix=prefix)


def both(scene, server, settings="", **variables):
    """Starts a node that fetches keys and exports a span, each with these settings."""
    node = start(scene, issuer(server.url + "/keys", settings) + f"[trace]\ncollector = {server.url}\n{settings}\n",
                 **variables)
    node.run("call", "calculator", "Add")
    return node


def works(node):
    node.logged(GOT_KEYS)
    until("a span is exported", lambda: node.metric("hardtack_spans_exported_total"))
    node.stop()


def fails(node, reason):
    for event in ("HT-GATEWAY-ISSUER", "HT-TRACE-EXPORT"):
        until(f"{event} says {reason!r}",
              lambda event=event: any(event in line and reason in line for line in node.log().splitlines()))
    equal("s3cr3t" in node.log(), False, "a password in the log")
    return node


def start_error(scene, text, **variables):
    with environment(scene, variables):
        return scene.run("start", "--name", "x", "--socket", scene.path("x.sock"), "--config", configure(scene, text),
                         code=1).err


@scenario
def http_client_proxies(scene):
    """A proxy is used only if a setting says so."""
    tls = certificate(scene, "server")
    server, proxy = Server(scene, tls), Proxy(scene)
    ca = f"ca = {tls[0]}\n"

    def tunnels(settings, **variables):
        proxy.requests.clear()
        works(both(scene, server, ca + settings, **variables))
        return min(len(proxy.requests), 2)

    equal(tunnels("", https_proxy=proxy.with_password()), 0)
    equal(tunnels("proxy = environment", https_proxy=proxy.with_password(), no_proxy="127.0.0.1"), 0)
    equal(tunnels("proxy = environment", https_proxy=proxy.with_password()), 2)
    equal(tunnels("proxy = " + proxy.with_password(), no_proxy="127.0.0.1"), 2)
    fails(both(scene, server, ca + "proxy = " + proxy.with_password("s3cr3t2")), "the proxy refuses with the status 407")
    fails(both(scene, server, "proxy = " + proxy.with_password()), "its certificate is refused: self-signed")
    fails(both(scene, server, HTTPS_PROXY=proxy.with_password()), "HTTPS_PROXY is set, but is used only with proxy = environment")
    error = start_error(scene, issuer(server.url, "proxy = ann:s3cr3t@127.0.0.1"))
    equal(("proxy must be" in error, "s3cr3t" in error), (True, False), error)
    error = start_error(scene, issuer(server.url, 'proxy = "' + proxy.with_password()))
    equal(('"http://...@127.0.0.1' in error, "s3cr3t" in error), (True, False), error)


@scenario
def http_client_plain_loopback_is_direct(scene):
    """Keys without TLS are trusted because they stay on this machine, so no proxy gets to see them."""
    server, proxy = Server(scene), Server(scene)
    works(both(scene, server, "proxy = environment", http_proxy=proxy.url))
    works(both(scene, server, "proxy = " + proxy.url))
    equal(proxy.requests, [])

    # The proxy is used again for the next request that has TLS.
    tls = certificate(scene, "server")
    secure, proxy = Server(scene, tls), Proxy(scene)
    server.answers["/keys"] = answer(status=302, head=f"Location: {secure.url}/keys\r\n")
    text = issuer(server.url + "/keys", f"ca = {tls[0]}\nproxy = environment")
    start(scene, text, all_proxy=proxy.with_password()).logged(GOT_KEYS)
    equal([path for path, _ in proxy.requests], [f"127.0.0.1:{secure.server_port}"])


@scenario
def http_client_authorities(scene):
    """An intermediate authority is enough, and `ca` takes the place of the system's authorities."""
    root, other = certificate(scene, "root"), certificate(scene, "other")
    middle = certificate(scene, "middle", by=root, extension="keyUsage=keyCertSign")
    server = Server(scene, certificate(scene, "server", by=middle))
    works(both(scene, server, f"ca = {middle[0]}"))
    os.mkdir(folder := scene.path("hashed"))
    shutil.copy(middle[0], folder)
    openssl("rehash", folder)
    works(both(scene, server, SSL_CERT_FILE=middle[0]))
    works(both(scene, server, SSL_CERT_FILE=scene.path("none"), SSL_CERT_DIR=folder))
    fails(both(scene, server, f"ca = {other[0]}", SSL_CERT_FILE=middle[0], SSL_CERT_DIR=folder), "its certificate is refused")


@scenario
def http_client_rejected_authority(scene):
    """A file of authorities may say for each whether it is trusted or rejected."""
    root = certificate(scene, "root")
    server = Server(scene, certificate(scene, "server", by=root))

    def marked(how):
        return "ca = " + scene.write(how, openssl("x509", "-in", root[0], "-add" + how, "serverAuth"), 0o644)

    fails(both(scene, server, marked("reject")), "its certificate is refused: certificate rejected")
    equal(server.requests, [])
    works(both(scene, server, marked("trust")))


@scenario
def http_client_authorities_of_rhel(scene):
    """The system's authorities are found where neither OpenSSL nor libcurl was built to look."""
    tls = certificate(scene, "server")
    os.mkdir(scene.path("upper"))
    os.mkdir(scene.path("work"))
    layout = ["unshare", "--mount", "sh", "-ec", f"""
        mount -t overlay -o lowerdir=/etc,upperdir={scene.path("upper")},workdir={scene.path("work")} overlay /etc
        mount -t tmpfs none "$(openssl version -d | cut -d \\" -f 2)"
        mount -t tmpfs none /etc/ssl
        install -D -m 644 {tls[0]} /etc/pki/tls/certs/ca-bundle.crt
        exec "$@"
        """, "sh"]
    if not shutil.which("unshare") or subprocess.run([*layout, "true"], capture_output=True, check=False).returncode != 0:
        raise Skipped("needs root, and a mount namespace with overlays")
    node = both(scene, Server(scene, tls), prefix=layout)
    if not re.search(r" (/usr)?/lib\S*/libcrypto", pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()):
        raise Skipped("this OpenSSL is not the system's, and may have authorities of its own")
    works(node)


@scenario
def http_client_certificates(scene):
    """The node shows its certificate with the chain, and notices a renewed one."""
    tls, root, stranger = (certificate(scene, name) for name in ("server", "root", "stranger"))
    middle = certificate(scene, "middle", by=root, extension="keyUsage=keyCertSign")
    leaf, key = certificate(scene, "client", by=middle, extension="extendedKeyUsage=clientAuth")
    chain = scene.write("chain", pathlib.Path(leaf).read_text() + pathlib.Path(middle[0]).read_text(), 0o644)
    server = Server(scene, tls, clients=root[0])
    node = fails(both(scene, server, f"ca = {tls[0]}\ncertificate = {stranger[0]}\nprivate_key = {stranger[1]}"), "")
    equal(server.requests, [])
    shutil.copy(chain, stranger[0])
    shutil.copy(key, stranger[1])
    node.signal(signal.SIGHUP)
    works(node)

    trace = f"[trace]\ncollector = {server.url}\nca = {tls[0]}\n"
    node = start(scene, trace, OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE=chain, OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY=key)
    node.run("call", "calculator", "Add")
    until("a span is exported", lambda: node.metric("hardtack_spans_exported_total"))
    start(scene, trace, OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE=chain,
          OTEL_EXPORTER_OTLP_CLIENT_KEY=scene.path("none")).logged("HT-TRACE-VARIABLE")
    contains(start_error(scene, trace + f"certificate = {chain}"), "certificate and private_key go together")


@scenario
def http_client_answers(scene):
    """Redirects, gzip and limits.  A failure is logged once, and again when its cause changes."""
    tls = certificate(scene, "server")
    server, plain = Server(scene, tls), Server(scene)
    packed = "Content-Encoding: gzip\r\n"
    server.answers |= {"/a/b/c": answer(status=302, head="Location: ../d#part\r\n"),
                       "/a/d": answer(status=307, head="Location: e?f=1\r\n"),
                       "/a/e?f=1": answer(gzip.compress(KEYS), head=packed)}
    node = start(scene, issuer(server.url + "/a/b/c", f"ca = {tls[0]}"))
    node.logged(GOT_KEYS)

    def fetch():
        before = len(server.requests)
        node.signal(signal.SIGHUP)
        until("a fetch", lambda: len(server.requests) > before)

    for wrong, reason in [
            (answer(status=500), "the status is 500"), (answer(status=503), "the status is 503"),
            (answer(gzip.compress(b" " * 300000 + KEYS), head=packed), "its answer is too large"),
            (answer(status=302, head=f"Location: {plain.url}/keys\r\n"), "away from https"),
            (answer(KEYS)[:-1], "connection"), (b"SSH-2.0\r\n\r\n", "not HTTP/1.1"),
            (answer(b'{"keys":\n[,]}'), "syntax error at line 2, column 2")]:
        server.answers["/a/b/c"] = wrong
        fetch()
        node.logged(reason)
        fetch()
        fetch()
    server.answers["/a/b/c"] = b"HTTP/1.0 200 OK\r\n\r\n" + KEYS
    fetch()
    until("an answer that ends with its connection is taken", lambda: node.log().count(GOT_KEYS) == 2)
    equal((node.log().count("HT-GATEWAY-ISSUER"), plain.requests), (7, []))
    node.stop()


@scenario
def http_client_collector_changes(scene):
    server = Server(scene)
    server.answers["/v1/traces"] = answer(status=503)
    node = start(scene, f"[trace]\ncollector = {server.url}\n", OTEL_EXPORTER_OTLP_HEADERS="x-empty=")
    node.run("call", "calculator", "Add")
    until("the request is repeated", lambda: len(server.requests) > 1)
    server.answers["/v1/traces"] = answer(gzip.compress(b'{"message":"who?"}'), 401, "Content-Encoding: gzip\r\n")
    node.logged('status=401 text="who?"')
    equal((node.log().count("status=503"), server.requests[0][1]["x-empty"]), (1, ""))
    node.stop()


@scenario
def http_client_missing_libraries(scene):
    """Only a node that needs a library loads it, and it says at its start if it cannot."""
    if b"(RPATH)" in subprocess.run(["readelf", "-d", scene.program], capture_output=True, check=True).stdout:
        raise Skipped("LD_LIBRARY_PATH cannot hide the libraries of a program that has an RPATH")
    server = Server(scene)
    from_file = "[gateway]\nport = any\n[issuer i]\nurl = i\naudience = a\nkeys_file = " + scene.write("keys", KEYS.decode())

    def without(*names):
        os.mkdir(folder := scene.path("+".join(names)))
        for name in names:
            pathlib.Path(folder, name).touch()
        return {"LD_LIBRARY_PATH": folder}

    no_curl, no_jose = without("libcurl.so.4"), without("libjose.so.0")
    start(scene, "[gateway]\nport = any\n", **without("libcurl.so.4", "libjose.so.0")).stop()
    start(scene, from_file, **no_curl).stop()
    contains(start_error(scene, from_file, **no_jose), "[issuer i]: it needs the library libjose.so.0")
    contains(start_error(scene, issuer(server.url), **no_curl), "[issuer i]: it needs the library libcurl.so.4")
    contains(start_error(scene, f"[trace]\ncollector = {server.url}", **no_curl), "spans: it needs the library libcurl.so.4")
    start(scene, "", OTEL_EXPORTER_OTLP_ENDPOINT=server.url, **no_curl).logged("it is ignored, because it needs the library libcurl")
