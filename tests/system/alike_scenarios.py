# SPDX-License-Identifier: Apache-2.0
"""One program has the same metrics, histograms and spans with and without a subprocess.

Each metric is added up over the label `subprocess`.  A new metric is compared without any change here; if it cannot be
equal, it needs a row in UNLIKE.
"""
import collections
import re

from harness import Failed, equal, scenario, until
from otel_scenarios import Collector, attributes

ROUNDS = 20  # of workload_plugin.c

# These metrics must exist in both runs, but their values differ.
UNLIKE = {
    "they measure time": r"hardtack_node_start_time_seconds|.*_seconds_total|hardtack_peer_(round_trip|busy)_seconds"
                         r"|hardtack_(handlers_slow|schedulers_taken)_total",
    "each process has its own": r"process_.*|hardtack_stacks|hardtack_memory_bytes",
    "heartbeats count too": r"hardtack_peer_((sent|received)_(bytes|frames)_total|outbox_bytes|queued)",
    "the actors of Hardtack count too": r"hardtack_(actors|actors_runnable|timers|timers_fired_total|messages_handled_total)",
    "each process sees the groups of the whole node": r"hardtack_groups",
}


def is_duration(name, labels):
    return name.endswith("_seconds") and "quantile=" in labels


def is_compared(name, labels):
    return not is_duration(name, labels) and not re.fullmatch("|".join(UNLIKE.values()), name)


class Run:
    """The workload on a node of its own, which has a peer of its own."""

    def __init__(self, scene, side, *options):
        self.collector = Collector(scene)
        scene.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = self.collector.url
        self.side = side
        self.peer = scene.node("far-" + side, "--load", scene.plugin("workload") + ":far")
        config = scene.write("run.conf", f"[security]\ncookie_file = {scene.cookie}\n[entities]\nalone = yes\n")
        self.node = scene.node("near-" + side, "--connect", self.peer.address(), *options,
                               "--load", scene.plugin("workload"), "--load", scene.plugin("fragile"), config=config)
        until("the far actor is known", lambda: len(self.node.members("workers")) == 2)
        for method in "Run", "Hold":
            self.node.run("call", "--raw", "00", "driver", method)
        self.node.run("cast", "--raw", "00", "small", "Note")

    def rows(self):
        """Returns the values of each metric, one for each process that has it."""
        rows = collections.defaultdict(list)
        for metric in self.node.run("status", "--json").json()["metrics"]:
            if not metric["name"].startswith("hardtack_subprocess_"):
                labels = re.sub(r'subprocess="\w+",?', "", metric["labels"]).replace(self.side, "")
                rows[metric["name"], labels].append(metric["value"])
        return rows

    def spans(self):
        """Returns the spans without their times and ids, each with the name of its parent."""
        found = [(attributes(resource["resource"]), span) for body in self.collector.bodies()
                 for resource in body["resourceSpans"] for span in resource["scopeSpans"][0]["spans"]]
        names = {span["spanId"]: span["name"] for _, span in found}
        return collections.Counter(
            re.sub(r"<[^>]*>", "<ref>", str((span["name"], span["kind"], span.get("status"), attributes(span),
                                             names.get(span.get("parentSpanId")), resource["service.instance.id"])))
            .replace(self.side, "") for resource, span in found)


def become_equal(what, differences):
    """A subprocess sends its metrics once a second, and a node exports its spans in batches."""
    try:
        until(what, lambda: not differences(), pause=0.2)
    except Failed:
        equal(differences(), {}, what)


@scenario
def metrics_and_spans_are_alike(scene):
    scene.make_cookie()
    plain, isolated = Run(scene, "plain"), Run(scene, "isolated", "--isolate")

    def unlike_metrics():
        one, other = plain.rows(), isolated.rows()
        return {key: (one.get(key), other.get(key)) for key in {*one, *other}
                if key not in one or key not in other or (is_compared(*key) and sum(one[key]) != sum(other[key]))}

    def unlike_spans():
        one, other = plain.spans(), isolated.spans()
        return {span: (one[span], other[span]) for span in {*one, *other} if one[span] != other[span]}

    until("the spans have come", lambda: sum("'round'" in span[:9] for span in plain.spans()) == ROUNDS)
    become_equal("the metrics", unlike_metrics)
    become_equal("the spans", unlike_spans)
    rows = isolated.rows()
    equal([sum(rows[name, ""]) for name in ("hardtack_calls_in_flight", "workload_level", "workload_sizes_count")],
          [2 * ROUNDS, -ROUNDS, ROUNDS])
    # A percentile is an estimate within a bucket, whose limit is twice that of the bucket before.
    age = isolated.node.run("status", "--json").json()["uptime_ms"] / 1000
    equal({key: values for key, values in rows.items() if is_duration(*key) and max(values) > 2 * age}, {},
          "durations that are longer than the node's life")
