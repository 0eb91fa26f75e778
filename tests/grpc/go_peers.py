# SPDX-License-Identifier: Apache-2.0
"""The gateway with grpc-go, grpcurl and h2spec, which `make grpc-interop` builds."""
import json

from grpc_harness import certificate, start
from harness import contains, equal, named_scenario, scenario
from peers import run
from reflection import build_shapes


@named_scenario("grpc_go", False)
@named_scenario("grpc_go_by_tls", True)
def grpc_go(scene, tls):
    node = start(scene, message_bytes="1MiB", **(certificate(scene) if tls else {}))
    security = ["--use_tls", "--use_test_ca", "--ca_file", scene.path("tls.pem")] if tls else []
    for case in ("empty_unary", "large_unary", "server_streaming", "special_status_message",
                 "unimplemented_method", "unimplemented_service", "cancel_after_begin",
                 "timeout_on_sleeping_server", "rpc_soak", "channel_soak"):
        run("client", "--server_host=127.0.0.1", f"--server_port={node.gateway}", "--test_case=" + case,
            "--soak_per_iteration_max_acceptable_latency_ms=60000", "--soak_overall_timeout_seconds=240", *security)
    contains(run("client", "--server_host=127.0.0.1", f"--server_port={node.gateway}", "--test_case=ping_pong",
                 *security, code=1), "Unimplemented")
    node.stop()


@scenario
def grpcurl_needs_no_proto(scene):
    node = start(scene, "--load", build_shapes(scene), "--load", scene.plugin("primes"), public="shapes, primes",
                 grpc_services="shapes.Shapes=shapes")

    def grpcurl(*args, options=()):
        return run("grpcurl", "-plaintext", *options, f"127.0.0.1:{node.gateway}", *args)
    equal([name for name in grpcurl("list").split() if not name.startswith("grpc.")], ["primes.Primes", "shapes.Shapes"])
    contains(grpcurl("describe"), "rpc List ( .primes.Range ) returns ( stream .primes.Number )")
    contains(grpcurl("describe", "shapes.Tree"), "map<string, .shapes.Tree> by_name_2 = 6")
    contains(grpcurl("grpc.health.v1.Health/Check"), '"SERVING"')
    equal(grpcurl("primes.Primes/List", options=["-H", "hardtack-target: primes", "-d", '{"below": 20}']).count("value"), 8)
    tree = {"four": "x", "five": False, "byName2": {"a": {"leaf": {}}}, "record": {"rank": "SECOND", "count": 0},
            "sample": {"aSize": "MINUS", "aTime": "2020-01-02T03:04:05Z", "aDuration": "1.500s", "maybeInt32": 0,
                       "aStruct": {"a": [1, "b", {"c": True}]}, "byUint64": {"7": "LARGE"}}}
    equal(json.loads(grpcurl("shapes.Shapes/Echo", options=["-d", json.dumps(tree)])), tree)
    node.stop()


@scenario
def h2spec(scene):
    # h2spec exceeds the limit on streams by one.  The gateway accepts 100 in any case, because clients assume so many.
    node = start(scene, calls=100, **certificate(scene))
    report = run("h2spec", "-h", "127.0.0.1", "-p", node.gateway, "--tls", "--insecure", "-o", 10, code=None)
    failed = {line.split(": ", 1)[1] for line in report.partition("Failures:")[2].splitlines() if "\u00d7" in line}
    # nghttp2 ignores such a frame, because it cannot tell it from the late trailers of a stream that it has forgotten.
    equal(failed - {"Sends stream identifier that is numerically smaller than previous"}, set(), report)
    contains(report, "145 tests")
