# SPDX-License-Identifier: Apache-2.0
"""Exports spans to the real OpenTelemetry Collector, with TLS and a bearer token.

`make otel` builds the collector from main.go, and runs this.
"""
import json
import subprocess

from harness import ROOT, equal, scenario, until
from harness.certificates import certificate
from harness.process import find_program
from otel_scenarios import attributes, check_conventions, includes, started


@scenario
def real_collector(scene):
    program = find_program("collector", ROOT / "build/otel")
    tls, out = certificate(scene, "collector"), scene.write("spans.json", "")
    address = f"127.0.0.1:{scene.reserve_port()}"
    config = scene.write("collector.yaml", json.dumps({
        "extensions": {"bearertokenauth": {"token": "s3cr3t-t0ken"}},
        "receivers": {"otlp": {"protocols": {"http": {
            "endpoint": address, "tls": {"cert_file": tls[0], "key_file": tls[1]},
            "auth": {"authenticator": "bearertokenauth"}}}}},
        "exporters": {"file": {"path": out, "flush_interval": "50ms"}},
        "service": {"extensions": ["bearertokenauth"], "telemetry": {"metrics": {"level": "none"}},
                    "pipelines": {"traces": {"receivers": ["otlp"], "exporters": ["file"]}}}}))
    collector = scene.spawn(program, "--config", config, stderr=subprocess.PIPE, text=True)
    lines = []
    while "Everything is ready" not in "".join(lines):
        lines.append(collector.stderr.readline())
        equal(lines[-1] != "", True, "the collector starts: " + "".join(lines))

    def bodies():
        with open(out, encoding="utf-8") as file:
            return [json.loads(line) for line in file if line.endswith("\n")]

    variables = {"EXPORTER_OTLP_ENDPOINT": "https://" + address, "EXPORTER_OTLP_CERTIFICATE": tls[0],
                 "SERVICE_NAME": "shop", "RESOURCE_ATTRIBUTES": "service.version=1.4"}
    wrong = started(scene, "wrong", {**variables, "EXPORTER_OTLP_HEADERS": "authorization=Bearer%20wrong-t0ken"})
    wrong.run("call", "calculator", "Add")
    wrong.logged("status=401")
    equal(("wrong-t0ken" in wrong.log(), bodies()), (False, []))
    right = started(scene, "right", {**variables, "EXPORTER_OTLP_HEADERS": "authorization=Bearer%20s3cr3t-t0ken"})
    right.run("call", "calculator", "Add")
    includes(attributes(until("a span", bodies)[0]["resourceSpans"][0]["resource"]),
             {"service.name": "shop", "service.version": "1.4", "service.instance.id": "right@test"})
    check_conventions(scene, ["--trace-collector", "https://" + address, "--trace-ca", tls[0], "--trace-headers-file",
                              scene.write("headers", "Authorization: Bearer s3cr3t-t0ken\n")], bodies)
