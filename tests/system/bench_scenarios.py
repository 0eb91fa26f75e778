# SPDX-License-Identifier: Apache-2.0
"""Erlang's rows of the benchmarks run, and their receivers get all messages.  How fast they are does not matter here."""
import re
import sys
from functools import partial

from harness import ROOT, contains, equal
from harness.process import find_program, run
from harness.scenarios import Scenario, add_scenario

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
