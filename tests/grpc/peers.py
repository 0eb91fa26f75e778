# SPDX-License-Identifier: Apache-2.0
"""The gateway with other people's programs: nghttp2's tools, nginx and HAProxy."""
import os
import socket
import ssl
import subprocess

from grpc_harness import Client, Code, certificate, fails, message, start
from harness import LIMIT_S, ROOT, Failed, contains, equal, scenario
from harness.process import find_program
from harness.proxy import start_nginx

NGINX = """
upstream gateway {{ server 127.0.0.1:{gateway}; keepalive 4; }}
server {{
    listen 127.0.0.1:PORT http2;
    location / {{
        grpc_pass grpcs://gateway;
        grpc_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    }}
}}
"""
HAPROXY = """
defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
listen grpc
    bind fd@{fd} proto h2
    server gateway 127.0.0.1:{gateway} proto h2
"""


def run(name, *args, code=0):
    done = subprocess.run([find_program(name, ROOT / "build/grpc-tools"), *map(str, args)],
                          capture_output=True, text=True, timeout=5 * LIMIT_S, check=False,
                          env={k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy")})
    if code is not None and done.returncode != code:
        raise Failed(f"{name} {args}: {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


@scenario
def browsers_keep_http_1(scene):
    node = start(scene, **certificate(scene))
    for offer, chosen in ((["h2", "http/1.1"], "http/1.1"), (["h2"], "h2"), (["grpc-exp", "h2"], "h2"), ([], None)):
        context = ssl.create_default_context(cafile=scene.path("tls.pem"))
        if offer:
            context.set_alpn_protocols(offer)
        with context.wrap_socket(socket.create_connection(("127.0.0.1", node.gateway), LIMIT_S),
                                 server_hostname="localhost") as connection:
            equal(connection.selected_alpn_protocol(), chosen)
            connection.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
            equal(connection.recv(12) == b"HTTP/1.1 200", chosen != "h2")
    node.stop()


@scenario
def http_2_can_be_preferred(scene):
    node = start(scene, prefer_http2="yes", **certificate(scene))
    context = ssl.create_default_context(cafile=scene.path("tls.pem"))
    for offer, chosen in (["h2", "http/1.1"], "h2"), (["http/1.1", "h2"], "h2"), (["http/1.1"], "http/1.1"):
        context.set_alpn_protocols(offer)
        with context.wrap_socket(socket.create_connection(("127.0.0.1", node.gateway), LIMIT_S),
                                 server_hostname="localhost") as connection:
            equal(connection.selected_alpn_protocol(), chosen)
    Client(node, tls=True).look()
    url = f"https://127.0.0.1:{node.gateway}/healthz"
    contains(run("nghttp", "-v", url, code=None), "HTTP_1_1_REQUIRED")
    equal(run("curl", "--silent", "--cacert", scene.path("tls.pem"), "--write-out", "%{http_version}", url), "ok\n1.1")
    node.stop()


@scenario
def behind_haproxy(scene):
    node = start(scene)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = scene.write("haproxy.conf", HAPROXY.format(fd=listener.fileno(), gateway=node.gateway))
        scene.spawn(find_program("haproxy"), "-db", "-q", "-f", config, pass_fds=[listener.fileno()])
        client = Client(node, port=listener.getsockname()[1])
    equal(sum(1 for _ in client.stream("Probe.Count", items=100, size=10000)), 100)
    for _ in range(20):  # The gateway knows these statuses before the whole request has arrived.
        fails(Code.RESOURCE_EXHAUSTED, "message_bytes", client.look, text=bytes(500000))
        fails(Code.UNAUTHENTICATED, "", client.look, {"authorization": "Bearer wrong"}, text=bytes(60000))
        fails(Code.UNAUTHENTICATED, "", client.look, {"authorization": "Bearer wrong"})


@scenario
def nghttp2s_tools(scene):
    node = start(scene)
    with open(scene.path("request"), "wb") as file:
        file.write(message(b"\x20\xa0\x8d\x06"))  # it asks for 100,000 bytes
    request = ("-d", scene.path("request"), "-H", "content-type: application/grpc",
               f"http://127.0.0.1:{node.gateway}/grpc.testing.Probe/Look")
    contains(run("nghttp", "-nv", "--window-bits=10", "--padding=100", "--continuation", "-H", "x: " + "y" * 30000, *request),
             "grpc-status: 8")
    contains(run("nghttp", "-nv", "--window-bits=10", "--padding=100", *request), "grpc-status: 0")
    contains(run("h2load", "-n", 400, "-c", 4, "-m", 20, *request), "400 succeeded")
    node.stop()


@scenario
def behind_nginx(scene):
    node = start(scene, trusted_proxies="127.0.0.1", dashboard="local", **certificate(scene))
    client = Client(node, port=start_nginx(scene, NGINX.format(gateway=node.gateway)))
    equal(sum(1 for _ in client.stream("Probe.Count", items=100, size=10000)), 100)
    # These statuses are sent before the whole request has arrived.
    fails(Code.RESOURCE_EXHAUSTED, "message_bytes", client.look, text=bytes(500000))
    fails(Code.UNAUTHENTICATED, "", client.look, {"authorization": "Bearer wrong"})
    fails(Code.UNAUTHENTICATED, "needs a token", client.look, {"hardtack-target": "hardtack.dashboard"})
