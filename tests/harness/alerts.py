# SPDX-License-Identifier: Apache-2.0
"""Uses promtool to evaluate the rules in config/alerts.yml against the metrics of real nodes."""
import json
import re
import subprocess
from collections.abc import Collection, Iterable, Mapping

from .checks import Failed, TimedOut
from .node import ROOT, Node, Scene
from .process import until

RULES = ROOT / "config/alerts.yml"


def scrape(nodes: Iterable[Node]) -> dict[str, float]:
    """Returns the current value of each series that the rules use, labelled as Prometheus would label it."""
    names, series = set(re.findall(r"\w+", RULES.read_text())), {}
    for node in nodes:
        status = node.run("status", "--json", code=None)
        target = f'job="hardtack",instance="{node.name}"'
        series[f"up{{{target}}}"] = float(status.ok)
        for metric in status.json()["metrics"] if status.ok else ():
            if metric["name"] in names:
                series[f"{metric['name']}{{{target},{metric['labels']}}}"] = metric["value"]
    return series


def firing(scene: Scene, before: Mapping[str, float], now: Mapping[str, float]) -> set[str]:
    """Returns the alerts that fire if the series change from `before` to `now` and then stay constant for 20 minutes."""
    rows = [{"series": name, "values": f"{before.get(name, value):f} {value:f}+0x20"} for name, value in now.items()]
    # The test expects no samples, so promtool fails and prints every alert that fires.
    query = {"expr": 'max_over_time(ALERTS{alertstate="firing"}[20m])', "eval_time": "20m", "exp_samples": []}
    test = {"rule_files": [str(RULES)], "tests": [{"interval": "1m", "input_series": rows, "promql_expr_test": [query]}]}
    done = subprocess.run(["promtool", "test", "rules", scene.write("alerts.json", json.dumps(test))],
                          capture_output=True, text=True, check=False)
    names = set(re.findall(r'alertname="Hardtack(\w+)"', done.stdout + done.stderr))
    if done.returncode != 0 and not names:
        raise Failed("promtool has failed: " + done.stdout + done.stderr)
    return names


def await_alerts(scene: Scene, nodes: Collection[Node], expected: Collection[str], before: Mapping[str, float] | None = None) -> None:
    """Waits until exactly the `expected` alerts would fire.  Give their names without the prefix "Hardtack"."""
    seen: list[set[str]] = []

    def agree() -> bool:
        seen.append(firing(scene, before or {}, scrape(nodes)))
        return seen[-1] == set(expected)
    try:
        until("the alerts fire", agree, pause=0.5)
    except TimedOut:
        raise Failed(f"the alerts {sorted(seen[-1])} fire, and not {sorted(expected)}") from None
