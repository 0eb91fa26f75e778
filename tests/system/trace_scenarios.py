# SPDX-License-Identifier: Apache-2.0
"""Tracing on real processes: `hardtack trace`, the gateway, and a collector."""
import http.server
import json
import socket
import threading

from harness import contains, equal, scenario, until
from harness.entities import Hosts
from harness.proxy import Proxy
from harness.web import WebSocket, request


class Collector(http.server.ThreadingHTTPServer):
    """Takes spans, after it has answered with each of the refusals (None: it hangs up)."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            equal((self.path, self.headers["Content-Type"]), ("/v1/traces", "application/json"))
            status = self.server.refusals.pop(0) if self.server.refusals else 200
            if status == 200:
                self.server.bodies.append(body)
            self.close_connection = status is None
            if status is not None:
                self.wfile.write(b"HTTP/1.1 %d X\r\nContent-Length: 2\r\n\r\n{}" % status)

    def __init__(self, scene, *refusals):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.refusals, self.bodies = list(refusals), []
        self.options = ["--trace-collector", "http://127.0.0.1:%d" % self.server_port]
        threading.Thread(target=self.serve_forever, daemon=True).start()
        scene.cleanups.append(self.shutdown)

    def spans(self):
        return [span for body in self.bodies for span in body["resourceSpans"][0]["scopeSpans"][0]["spans"]]

    def chain(self, trace, parent=None):
        """Names and kinds of a span's first child, that one's first child, and so on."""
        for span in self.spans():
            if (span["traceId"], span.get("parentSpanId")) == (trace, parent):
                return [(span["name"], span["kind"])] + self.chain(trace, span["spanId"])
        return []


@scenario
def trace_command(scene):
    """Through an entity on another node into the store; no node has a setting for it."""
    hosts = Hosts(scene, size=1)
    caller, host = hosts.caller(), hosts.nodes[1].full
    out = caller.run("trace", "tally/alice", "Add", "--json").json()
    equal(out["reply"]["n"], 1)
    equal({(row["depth"], row["node"], row["actor"], row["method"]) for row in out["spans"]},
          {(0, caller.full, "tally/alice", "Add"),
           (1, host, "hardtack.entities", "HtRequest"),
           (2, host, "hardtack.kv", "Get"), (3, host, "hardtack.raft.kv", "HtKvAsk"),
           (2, host, "", "Add"),
           (2, host, "hardtack.kv", "Txn"), (3, host, "hardtack.raft.kv", "HtKvWrite")})
    until("a cast is shown", lambda: "cast tally/alice Bump" in caller.run("trace", "tally/alice", "Bump").out)
    contains(caller.run("trace", "load", "Nothing", "--text", "", code=1).out, "call load Nothing: HT_ENOVARIANT")


@scenario
def trace_clients(scene):
    collector = Collector(scene)
    a = scene.node("a", "--load", scene.plugin("calculator"), *collector.options)
    b = scene.node("b", "--connect", a.address(), "--gateway-port", "any", "--gateway-public", "group:calculators",
                   *collector.options)
    until("b knows the calculator", b.members)
    parent = "00f067aa0ba902b7"
    for header in ("00-%s-%s-01" % ("1" * 32, parent), "00-%s-%s-00" % ("2" * 32, parent), "\xff" * 300):
        equal(request(b.gateway, "POST", "/call/group:calculators/Add?timeout_ms=60000", {"a": 1, "b": 2},
                      {"traceparent": header})[0], 200)
    WebSocket(b.gateway).ask(to="group:calculators", method="Add", timeout_ms=60000,
                             traceparent="00-%s-%s-01" % ("3" * 32, parent))
    below = [("Add", 3), ("calculator/Add", 2)]
    until("three traces", lambda: len({span["spanId"] for span in collector.spans()}) == 9)
    equal(collector.chain("1" * 32, parent), [("gateway HTTP", 2)] + below)
    equal(collector.chain("3" * 32, parent), [("gateway WebSocket", 2)] + below)
    (new,) = {span["traceId"] for span in collector.spans()} - {"1" * 32, "3" * 32}
    equal(collector.chain(new), [("gateway HTTP", 2)] + below)
    b.stop()


@scenario
def trace_bad_collector(scene):
    collector = Collector(scene, 400, 503, None)
    a = scene.node("a", "--load", scene.plugin("calculator"), *collector.options)
    a.run("call", "calculator", "Add")
    until("a batch is given up", lambda: a.metric("hardtack_spans_rejected_total"))
    a.run("call", "calculator", '"\\\n' + "ä" * 99, "--text", "", code=1)
    span = until("a batch is repeated", lambda: [span for span in collector.spans() if "status" in span])[0]
    equal((span["name"], span["status"]["message"]), ('calculator/"\\?' + "ä" * 30, "HT_ENOVARIANT"))
    a.logged("HT-TRACE-EXPORT")
    a.stop()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        a.start("--load", scene.plugin("calculator"), "--trace-collector", "http://%s:%d" % silent.getsockname())
        a.run("call", "calculator", "Add")
        a.stop()
    for url in ("ftp://x", "http://a:b@x", "http://", "http:///x", "x:4318"):
        contains(scene.run(*a.command("--trace-collector", url)[1:], code=1).err, "collector must be")


class Strict(Collector):
    """Gives every request the same answer."""

    class Handler(Collector.Handler):
        def do_POST(self):
            self.server.bodies.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            head, body = self.server.answer
            self.wfile.write(b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s" % (head, len(body), body))

    def __init__(self, scene, head, body):
        self.answer = head, body
        super().__init__(scene)


@scenario
def trace_collector_answers(scene):
    """Spans that a success rejects are counted, and a pause is kept even by a node that stops."""
    def called(name, collector):
        node = scene.node(name, "--load", scene.plugin("calculator"), *collector.options)
        node.run("call", "calculator", "Add")
        return node

    partial = Strict(scene, b"200 OK", b'{"partialSuccess":{"rejectedSpans":"1","errorMessage":"over quota"}}')
    a = called("a", partial)
    a.logged('text="over quota"')
    until("the spans are counted", lambda: (
        a.metric("hardtack_spans_rejected_total"), a.metric("hardtack_spans_exported_total")
    ) == (len(partial.bodies), len(partial.spans()) - len(partial.bodies)))
    busy = Strict(scene, b"429 Too Many Requests\r\nRetry-After: 3000", b'{"code":8,"message":"slow down"}')
    b = called("b", busy)
    b.logged('status=429 text="slow down"')
    b.stop()
    equal(len(busy.bodies), 1)


@scenario
def trace_faults(scene):
    """The gateway, the exporter and the command meet a cut and a restart, with real sockets."""
    collector = Collector(scene)
    b = scene.node("b", "--gateway-port", "any", "--gateway-public", "primes", *collector.options)
    relay = Proxy(scene, b.port)
    options = ["--load", scene.plugin("primes"), "--connect", relay.address, *collector.options]
    a = scene.node("a", *options)

    def traces_a():
        result = b.run("trace", "primes", "Count", "--json", code=None)
        return result.code == 0 and any(row["depth"] > 0 and row["node"] == a.full for row in result.json()["spans"])

    until("a is traced", traces_a)
    client = WebSocket(b.gateway)
    client.send(to="primes", method="List", payload={"below": 10 ** 6}, msg_id="s", demand=1,
                traceparent="00-%s-%s-01" % ("1" * 32, "2" * 16))
    primes = (str(n) for n in range(2, 10 ** 6) if all(n % d for d in range(2, n)))
    equal(client.get()["payload"]["value"], next(primes))
    client.send(type="more", msg_id="s", demand=200)
    relay.cut()
    for _ in range(199):
        equal(client.get()["payload"]["value"], next(primes))
    a.kill()
    a.start(*options)
    client.send(type="more", msg_id="s", demand=1000)
    while (message := client.get())["type"] == "item":
        equal(message["payload"]["value"], next(primes))
    equal(message["code"], "HT_ENODEDOWN")
    client.close()
    until("the failure is exported",
          lambda: any(span["traceId"] == "1" * 32 and "status" in span for span in collector.spans()))
    until("a is traced again", traces_a)
    b.stop()
