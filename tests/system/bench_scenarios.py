# SPDX-License-Identifier: Apache-2.0
"""Erlang's rows of the benchmarks and those of WebSockets run, and their receivers get all messages.  How fast they are does not matter here.

The leads that the README publishes are computed correctly.
"""
import re
import sys
from functools import partial

from harness import ROOT, Skipped, contains, equal
from harness.process import find_program, run
from harness.scenarios import Scenario, add_scenario, scenario

RUN = ["run", "--erlang-only", "--seconds", "0.02", "--only"]
BOTH = "plain cookie erlang erlang-tls"


def prints_rows(command, rows, contestants, scene):
    """The command must print so many rows that have a figure of each contestant."""
    find_program("erlc")
    script, *words = command
    done = run(sys.executable, "-B", ROOT / "bench" / script, *words, "--rounds", "1", "--build", scene.build, limit_s=1200)
    equal(done.code, 0, f"the status after\n{done.out}{done.err}")
    contains(done.out, "# Erlang/OTP ")
    whole = [line for line in done.out.splitlines() if all(re.search(rf" {who} \d", line) for who in contestants.split())]
    equal(len(whole), rows, f"the number of whole rows in\n{done.out}")


@scenario
def rows_of_websockets(scene):
    """The clients fail if a message is lost, doubled or out of order."""
    done = run(sys.executable, "-B", ROOT / "bench/run-websocket", "--alone", "--clients", "100", "--rounds", "1", "--build", scene.build, limit_s=600)
    equal(done.code, 0, f"the status after\n{done.out}{done.err}")
    equal(re.findall(r"^WebSocket, (.*?) +cpu_us +hardtack \d", done.out, re.MULTILINE),
          ["one room", "rooms of 10", "burst of 64", "calls", "calls of 1 KiB"], done.out)


@scenario
def rows_of_rooms(scene):
    """The tabs fail if a line is lost, doubled or out of order."""
    done = run(sys.executable, "-B", ROOT / "bench/run-rooms", "--alone", "--scale", "0.02", "--rounds", "1", "--build", scene.build, limit_s=600)
    equal(done.code, 0, f"the status after\n{done.out}{done.err}")
    equal(re.findall(r"^rooms, (.*?) +cpu_us +hardtack \d.* python \d", done.out, re.MULTILINE), ["chat", "large room", "match"], done.out)


@scenario
def rows_of_jobs(scene):
    """The script waits until the queue is empty."""
    command = [ROOT / "bench/run-jobs", "--alone", "--only", "drain", "--scale", "0.01", "--rounds", "1", "--build", scene.build]
    done = run(sys.executable, "-B", *command, limit_s=600)
    equal(done.code, 0, f"the status after\n{done.out}{done.err}")
    if done.out.startswith("# no figures"):
        raise Skipped(done.out)
    equal(re.findall(r"^jobs, (.*?) +a second +hardtack \d.* python \d", done.out, re.MULTILINE), ["drain"], done.out)


@scenario
def rows_of_an_entity(scene):
    """The script fails if an export or a read lacks a row."""
    done = run(sys.executable, "-B", ROOT / "bench/run-rows", "--only", "store", "--rows", "100", "--rounds", "1", "--build", scene.build, limit_s=600)
    equal(done.code, 0, f"the status after\n{done.out}{done.err}")
    equal(re.findall(r"^rows, store +(\w+)", done.out, re.MULTILINE), ["append", "read", "import", "export"], done.out)


@scenario
def a_lead_is_over_the_best_rival(_):
    """The rival is the one with the best median in its best setting.  Less is better for a time, and more for a rate."""
    code = """if True:
        from rounds import show_leads
        rounds = {"ours": [10, 20, 30], "a:one": [40, 40, 40], "a:two": [5, 10, 900], "b": [20, 30, 33], "stranger": [1, 1, 1]}
        for key in "p50_us", "msgs_s":
            results = {name: [{key: value} for value in values] for name, values in rounds.items()}
            show_leads("row", key, results, "ours", {"library": ["b", "a", "absent"], "actor system": ["absent"]})
        """
    done = run(sys.executable, "-B", "-c", f"import sys; sys.path.insert(0, {str(ROOT / 'bench')!r})\n{code}")
    equal(done.out.splitlines(), ["lead in row: 0.50 (0.50 to 30) over the best library, a; 20 against 10 p50_us",
                                  "lead in row: 0.50 (0.25 to 0.75) over the best library, a; 20 against 40 msgs_s"], done.err)


def add_scenarios(stage, **cases):
    for name, case in cases.items():
        add_scenario(__name__, Scenario(name, partial(prints_rows, *case), prints_rows, stage))


add_scenarios("ci", typed_casts_and_many_senders=([*RUN, "typed|16 to 64"], 2, BOTH))
add_scenarios(
    "release",
    between_nodes=([*RUN, "64 B, 1 caller, defaults|4 callers|^1000 calls|^cast 64 B$|group cast|connect"], 8, BOTH),
    on_one_node=([*RUN, "ping-pong|fan-in, 4|local call|of 100 timers|local start"], 6, "plain erlang"),
    busy_actors=(["run-crowd", "--only", "beside"], 4, "hardtack erlang"),
    groups=(["run-groups", "--peers", "1", "--users", "50", "--dying-users", "50"], 6, "hardtack erlang"),
    overload=(["run-overload", "--timeout-ms", "50", "--only", " 1 ms, offered 3"], 1, "hardtack erlang erlang-shedding"))
