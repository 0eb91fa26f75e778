# SPDX-License-Identifier: Apache-2.0
"""OpenTelemetry's variables, TLS, semantic conventions and tracestate, against a mock collector.
tests/otel/run.py checks the same spans with the real collector."""
import http.client
import http.server
import json
import re
import socket
import ssl
import threading

from grpc_caller import grpc_call
from harness import LIMIT_S, contains, equal, scenario, until
from harness.certificates import certificate
from harness.entities import Hosts
from harness.web import WebSocket, request

PARENT = "00f067aa0ba902b7"


class Collector(http.server.ThreadingHTTPServer):
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.server.requests.append((self.path, self.headers, body))
            self.wfile.write(self.server.answer)

    def __init__(self, scene, tls=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.requests = []
        self.answer = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" \
                      b"1\r\n{\r\n1;x\r\n}\r\n0\r\n\r\n"
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()
        scene.cleanups.append(self.shutdown)

    def handle_error(self, request, client_address):
        """A node that ends may reset its connection."""

    def bodies(self):
        return [body for _, _, body in self.requests]


def attributes(holder):
    return {one["key"]: int(one["value"]["intValue"]) if "intValue" in one["value"] else one["value"]["stringValue"]
            for one in holder.get("attributes", [])}


def spans_of(bodies, digit):
    return [span for body in bodies for resource in body["resourceSpans"] for span in resource["scopeSpans"][0]["spans"]
            if span["traceId"] == digit * 32]


def includes(whole, part):
    equal({key: whole.get(key) for key in part}, part)


def traceparent(digit):
    return f"00-{digit * 32}-{PARENT}-01"


def started(scene, name, variables, *args, **kwargs):
    """A node with the calculator, which alone has these variables."""
    before = scene.env
    scene.env = {**{k: v for k, v in before.items() if not k.startswith("OTEL_")},
                 **{"OTEL_" + k: v for k, v in variables.items()}}
    try:
        return scene.node(name, "--load", scene.plugin("calculator"), *args, **kwargs)
    finally:
        scene.env = before


def check_conventions(scene, options, bodies):
    """Calls through a gateway to another node, and checks the spans that bodies() returns."""
    a = scene.node("a", "--load", scene.plugin("calculator"), "--load", scene.plugin("gateway"), *options)
    b = scene.node("b", "--connect", a.address(), "--gateway-port", "any", "--gateway-public", "calculator, recorder",
                   *options)
    until("b knows the calculator", b.members)

    def call(digit, state, path="/call/calculator/Add?timeout_ms=60000"):
        return request(b.gateway, "POST", path, None,
                       {"traceparent": traceparent(digit), "tracestate": state, "User-Agent": "test"})[0]

    def trace(digit, count):
        until(f"{count} spans of trace {digit}", lambda: len(spans_of(bodies(), digit)) >= count)
        return spans_of(bodies(), digit)

    equal([call("1", 'a=1 , b@c=x"\\y'), call("2", "A=1"), call("3", "", "/call/secret/Get?access_token=hush"),
           call("4", "", "/call/recorder/Fail")], [200, 200, 401, 500])
    WebSocket(b.gateway).ask(to="calculator", method="Add", traceparent=traceparent("5"), tracestate="ws=1")
    by_name = {(span["name"], span["kind"]): span for span in trace("1", 3)}
    equal({span.get("traceState") for span in by_name.values()}, {'a=1,b@c=x"\\y'})
    equal(attributes(by_name["gateway HTTP", 2]), {
        "http.request.method": "POST", "http.route": "/call/{target}/{method}", "http.response.status_code": 200,
        "url.path": "/call/calculator/Add", "url.query": "timeout_ms=60000", "url.scheme": "http",
        "server.address": "localhost", "server.port": b.gateway, "network.protocol.version": "1.1",
        "client.address": attributes(by_name["gateway HTTP", 2])["client.address"], "user_agent.original": "test",
        "hardtack.actor": "calculator", "hardtack.result": "HT_OK"})
    equal(attributes(by_name["gateway HTTP", 2])["client.address"] in ("127.0.0.1", "::1"), True)
    includes(attributes(by_name["calculator/Add", 2]), {
        "rpc.system": "hardtack", "rpc.service": "calculator", "rpc.method": "Add", "hardtack.node": "a@test"})
    includes(attributes(next(span for span in by_name.values() if span["kind"] == 3)),
             {"rpc.method": "Add", "server.address": "test"})
    equal({span.get("traceState") for span in trace("2", 3)}, {None}, "a malformed tracestate")
    (denied,) = trace("3", 1)
    equal(denied.get("status", {}), {}, "the status of a server span with 401")
    includes(attributes(denied), {"http.response.status_code": 401, "url.query": "REDACTED", "error.type": None})
    equal({(span["status"]["code"], attributes(span)["error.type"]) for span in trace("4", 3)}, {(2, "HT_EFAILED")})
    equal({span["traceState"] for span in trace("5", 3)}, {"ws=1"})
    (socket_span,) = [span for span in trace("5", 3) if span["name"] == "gateway WebSocket"]
    equal(socket_span["kind"], 2)
    includes(attributes(socket_span), {"rpc.service": "calculator", "rpc.method": "Add"})
    b.stop()
    a.stop()


@scenario
def otel_conventions(scene):
    tls = certificate(scene, "collector")
    collector = Collector(scene, tls)
    check_conventions(scene, ["--trace-collector", collector.url, "--trace-ca", tls[0]], collector.bodies)


@scenario
def otel_grpc(scene):
    collector = Collector(scene)
    a = started(scene, "a", {}, "--trace-collector", collector.url, "--gateway-port", "any", "--gateway-public", "calculator")

    def server_span(digit, method):
        grpc_call(a, "/calc.Calculator/" + method,
                  {"hardtack-target": "calculator", "traceparent": traceparent(digit), "tracestate": "g=1"})
        return until("the gateway's span", lambda: [
            span for span in spans_of(collector.bodies(), digit) if span["parentSpanId"] == PARENT])[0]
    span = server_span("1", "Add")
    equal((span["name"], span["kind"], span["traceState"], span.get("status")), ("calc.Calculator/Add", 2, "g=1", None))
    includes(attributes(span), {"rpc.system": "grpc", "rpc.service": "calc.Calculator", "rpc.method": "Add",
                                "rpc.grpc.status_code": 0, "server.address": "127.0.0.1", "server.port": a.gateway})
    span = server_span("2", "Nothing")
    includes({**attributes(span), **span["status"]}, {"rpc.grpc.status_code": 12, "error.type": "UNIMPLEMENTED", "code": 2})
    a.stop()


@scenario
def otel_state_of_entities(scene):
    """A tracestate in two headers reaches an entity and the store, on another node."""
    collector = Collector(scene)
    scene.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.url
    caller = Hosts(scene, size=1).caller("--gateway-port", "any", "--gateway-public", "tally/*")
    connection = http.client.HTTPConnection("localhost", caller.gateway, timeout=LIMIT_S)
    connection.putrequest("POST", "/call/tally/alice/Add")
    for header in [("traceparent", traceparent("1")), ("tracestate", "a=1"), ("tracestate", "b=2")]:
        connection.putheader(*header)
    connection.endheaders()
    equal(connection.getresponse().status, 200)
    connection.close()
    until("the store's span", lambda: "hardtack.kv/Txn" in [span["name"] for span in spans_of(collector.bodies(), "1")])
    equal({span.get("traceState") for span in spans_of(collector.bodies(), "1")}, {"a=1,b=2"})


@scenario
def otel_state_of_subprocesses(scene):
    """The handler's span is made in a subprocess, and exported once by its parent."""
    collector = Collector(scene)
    scene.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.url
    a = scene.node("a", "--gateway-port", "any", "--gateway-public", "recorder", config=scene.write(
        "a.conf", f"[security]\ncookie_file = {scene.make_cookie()}\n"
                  f"[subprocess notes]\nplugin = {scene.plugin('gateway')}\n"))
    equal(request(a.gateway, "POST", "/call/recorder/List", None,
                  {"traceparent": traceparent("1"), "tracestate": "a=1"})[0], 200)
    until("the handler's span", lambda: len(spans_of(collector.bodies(), "1")) >= 3)
    a.stop()
    equal(sorted((span["kind"], span.get("traceState")) for span in spans_of(collector.bodies(), "1")),
          [(2, "a=1"), (2, "a=1"), (3, "a=1")])


@scenario
def otel_state_of_isolated_entities(scene):
    """The entity's handler, whose span has only the method's name, runs in a subprocess."""
    collector = Collector(scene)
    scene.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.url
    a = scene.node("a", "--gateway-port", "any", "--gateway-public", "tally/*", "--entities-alone", "--isolate",
                   "--load", scene.plugin("entity"))
    equal(request(a.gateway, "POST", "/call/tally/alice/Add", None,
                  {"traceparent": traceparent("1"), "tracestate": "a=1"})[0], 200)
    until("the handler's span", lambda: "Add" in [span["name"] for span in spans_of(collector.bodies(), "1")])
    a.stop()
    equal({span.get("traceState") for span in spans_of(collector.bodies(), "1")}, {"a=1"})


@scenario
def otel_variables(scene):
    """A setting wins over the variable for traces, and that over the general one."""
    tls = certificate(scene, "collector")
    collector = Collector(scene, tls)

    def export(variables, *args):
        node = started(scene, f"n{len(scene.nodes)}", variables, *args)
        collector.requests.clear()
        node.run("call", "calculator", "Add")
        path, headers, body = until("a request", lambda: collector.requests)[0]
        node.stop()
        return path, headers, attributes(body["resourceSpans"][0]["resource"])

    general = {"EXPORTER_OTLP_ENDPOINT": collector.url + "/otlp/", "EXPORTER_OTLP_CERTIFICATE": tls[0],
               "EXPORTER_OTLP_TRACES_ENDPOINT": "", "EXPORTER_OTLP_PROTOCOL": "http/protobuf",
               "EXPORTER_OTLP_HEADERS": "Authorization=Basic a+b==, x-key = sentry%20key=%2C1,",
               "RESOURCE_ATTRIBUTES": 'service.name=low,team=a%2Cb "c",zone=1'}
    path, headers, resource = export(general)
    equal((path, headers["Authorization"], headers["x-key"], headers["Content-Type"]),
          ("/otlp/v1/traces", "Basic a+b==", "sentry key=,1", "application/json"))
    includes(resource, {"service.name": "low", "team": 'a,b "c"', "service.instance.id": "n0@test"})
    special = {**general, "EXPORTER_OTLP_TRACES_ENDPOINT": collector.url + "/as/it/is", "SERVICE_NAME": "middle",
               "EXPORTER_OTLP_TRACES_HEADERS": "authorization=traces,x-more=1"}
    path, headers, resource = export(special)
    equal((path, headers["Authorization"], headers["x-key"], resource["service.name"]),
          ("/as/it/is", "traces", None, "middle"))
    path, headers, resource = export(
        {**special, "EXPORTER_OTLP_TRACES_CERTIFICATE": "/missing"}, "--trace-collector", collector.url,
        "--trace-ca", tls[0], "--trace-service", "high", "--trace-resource", "zone=2",
        "--trace-headers-file", scene.write("headers", "# a comment\r\nAuthorization: Bearer 100%, ;x\r\n"))
    equal((path, headers.get_all("Authorization"), headers["x-more"]), ("/v1/traces", ["Bearer 100%, ;x"], "1"))
    includes(resource, {"service.name": "high", "zone": "2", "team": 'a,b "c"'})
    _, headers, resource = export({**general, "EXPORTER_OTLP_HEADERS": "a=hush%0D%0Ab: c", "RESOURCE_ATTRIBUTES": "x",
                                   "EXPORTER_OTLP_TIMEOUT": "soon"})
    equal((headers["a"], headers["b"], resource["service.name"]), (None, None, "hardtack"))
    log = scene.nodes[-1].log()
    equal((log.count("HT-TRACE-VARIABLE"), "hush" in log), (4, False))
    for i, off in enumerate([{"SDK_DISABLED": "TRUE"}, {"TRACES_EXPORTER": "none"}, {"EXPORTER_OTLP_ENDPOINT": "x:1"}]):
        equal("hardtack_spans" in started(scene, f"off{i}", {**general, **off}).run("status", "--json").out, False)


@scenario
def otel_sampler(scene):
    """A sampler's ratio holds for new traces, and each variable that is not obeyed is logged."""
    def sampled(variables, *args, calls=20):
        """Returns the number of new traces, whether a client's trace went on, and the variables in the log."""
        collector = Collector(scene)
        node = started(scene, f"n{len(scene.nodes)}", {"EXPORTER_OTLP_ENDPOINT": collector.url, **variables},
                       "--gateway-port", "any", "--gateway-public", "calculator", *args)
        for headers in [{}] * calls + [{"traceparent": traceparent("1")}]:
            equal(request(node.gateway, "POST", "/call/calculator/Add", None, headers)[0], 200)
        if variables["TRACES_SAMPLER"] != "always_off":
            until("the last trace", lambda: spans_of(collector.bodies(), "1"))
        node.stop()
        continued = bool(spans_of(collector.bodies(), "1"))
        return (json.dumps(collector.bodies()).count('"gateway HTTP"') - continued, continued,
                sorted(re.findall(r"HT-TRACE-VARIABLE name=OTEL_(\w+)", node.log())))

    ratio = {"TRACES_SAMPLER": "parentbased_traceidratio"}
    count, *rest = sampled({**ratio, "TRACES_SAMPLER_ARG": "0.75"}, calls=200)
    equal((100 < count < 190, rest), (True, [True, []]), f"{count} of 200")
    equal(sampled({"TRACES_SAMPLER": "always_off"}), (0, False, []))
    equal(sampled({"TRACES_SAMPLER": "ParentBased_Always_Off"}), (0, True, []))
    equal(sampled({"TRACES_SAMPLER": "traceidratio", "TRACES_SAMPLER_ARG": "0"}), (0, True, ["TRACES_SAMPLER"]))
    equal(sampled({**ratio, "TRACES_SAMPLER_ARG": "nan"}), (20, True, ["TRACES_SAMPLER_ARG"]))
    equal(sampled({**ratio, "TRACES_SAMPLER_ARG": "0"}, "--trace-one-in", 1), (20, True, ["TRACES_SAMPLER", "TRACES_SAMPLER_ARG"]))
    equal(sampled({"TRACES_SAMPLER": "xray", "PROPAGATORS": "b3", "EXPORTER_OTLP_COMPRESSION": "gzip", "LOG_LEVEL": "",
                   "SERVICE_NAME": "shop", "EXPORTER_OTLP_PROTOCOL": "http/json"}),
          (20, True, ["EXPORTER_OTLP_COMPRESSION", "PROPAGATORS", "TRACES_SAMPLER"]))


@scenario
def otel_bad_collectors(scene):
    """No span goes to a server that cannot be trusted, and no secret into the log."""
    def complains(text, url, **variables):
        node = started(scene, f"n{len(scene.nodes)}", {
            "EXPORTER_OTLP_" + name: value for name, value in {"ENDPOINT": url, **variables}.items()})
        node.run("call", "calculator", "Add")
        node.logged(text)
        return node

    tls = certificate(scene, "collector")
    collector = Collector(scene, tls)
    complains("its certificate is refused: self-signed", collector.url)
    complains("hostname mismatch", collector.url.replace("127.0.0.1", "localhost"), CERTIFICATE=tls[0])
    equal(collector.requests, [])
    collector.answer = b'HTTP/1.1 401 No\r\nContent-Length: 37\r\n\r\n{"message":"bad key s3cr3t-t0ken-42"}'
    node = complains("bad key***", collector.url + "?key=s3cr3t", CERTIFICATE=tls[0],
                     HEADERS="authorization=Bearer s3cr3t-t0ken-42")
    equal("s3cr3t" in node.log() + node.run("status", "--json").out, False, "a secret is shown")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        complains("does not answer in time", f"https://127.0.0.1:{silent.getsockname()[1]}", TIMEOUT="50").stop()
    node.stop()
    for option, value, message in [("headers-file", scene.write("open", "a: b\n", 0o644), "headers_file"),
                                   ("headers-file", scene.write("bad", "Bearer s3cr3t\n"), "NAME: VALUE"),
                                   ("resource", "x", "resource must be"), ("ca", scene.path("none"), "none")]:
        error = scene.run(*node.command("--trace-collector", collector.url, "--trace-" + option, value)[1:], code=1).err
        contains(error, message)
        equal("s3cr3t" in error, False, "a secret is shown")
