# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus scrapes a node, and answers the queries of the Grafana dashboard."""
import json
import os
import re
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

from harness import LIMIT_S, ROOT, contains, equal, scenario, until
from harness.process import find_program
from harness.web import call

NODE = """
[security]
cookie_file = {cookie}
[kv]
directory = {directory}
bootstrap = yes
[entities]
[gateway]
public = *, hardtack.metrics
"""
PROMETHEUS = """
global: {{scrape_interval: 200ms}}
scrape_configs: [{{job_name: hardtack, static_configs: [{{targets: ["127.0.0.1:{port}"]}}]}}]
"""
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def start_prometheus(scene, node):
    """Returns a function that answers a query with the values of its series."""
    log = Path(scene.path("prometheus.log"))
    scene.spawn(find_program("prometheus"), "--web.listen-address=127.0.0.1:0", "--storage.tsdb.path=" + scene.path("tsdb"),
                "--config.file=" + scene.write("prometheus.yml", PROMETHEUS.format(port=node.gateway)), log=log)
    port = until("Prometheus listens", lambda: re.search(r"address=127\.0\.0\.1:([1-9]\d*)", log.read_text()))[1]

    def query(text):
        url = f"http://127.0.0.1:{port}/api/v1/query?query={urllib.parse.quote(text)}"
        try:
            with DIRECT.open(url, timeout=LIMIT_S) as answer:
                return [float(series["value"][1]) for series in json.load(answer)["data"]["result"]]
        except urllib.error.HTTPError as error:
            equal(error.code, 503, text)  # It is still starting.
            return []

    return query


def dashboard_percentiles():
    with open(os.path.join(ROOT, "config/grafana.json"), encoding="utf-8") as file:
        panels = json.load(file)["panels"]
    return [re.sub(r"\$job|\$instance", ".*", target["expr"]).replace("$__rate_interval", "5m")
            for panel in panels for target in panel.get("targets", []) if "histogram_quantile" in target["expr"]]


@scenario
def percentiles_in_prometheus(scene):
    """Each percentile of the dashboard has a value, and the counts are exact."""
    config = scene.write("a.conf", NODE.format(cookie=scene.make_cookie(), directory=scene.path("kv")))
    node = scene.node("a", "--gateway-port", "any", "--load", scene.plugin("entity"), config=config)
    query = start_prometheus(scene, node)
    percentiles = dashboard_percentiles()
    equal(len(percentiles), 12)
    requests = []

    def all_have_values():
        requests.append(call(node.gateway, "load/Run", {
            "prefix": "tally/", "entities": 2, "methods": ["Add"], "callers": 1, "calls": 2}))
        equal(requests[-1][0], 200, str(requests[-1]))
        return all(any(value > 0 for value in query(text)) for text in percentiles)

    until("each percentile has a value", all_have_values, pause=0.2)
    until("each request is counted once", lambda: query(
        "sum(hardtack_gateway_request_duration_seconds_count)") == [len(requests)])
    until("each write is timed once", lambda: set(query(
        "hardtack_entity_write_duration_seconds_count - hardtack_entity_changes_total")) == {0})
    contains(node.run("status").out, 'hardtack_store_commit_duration_seconds{quantile="0.99"}')
    node.stop()
