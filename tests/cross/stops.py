# SPDX-License-Identifier: Apache-2.0
"""Stops a node under traffic, for many ordinary programs.

Each job that the program has accepted is done exactly once if the work fits into the time, and no loss is silent.  A job is accepted
when a front on the stopping node has said so, and done when a ledger on another node has it.

stops_cells.txt lists the cells.  A cell is named FRONT-WORKER-KIND-BACK-TRAFFIC-STOP[-EXTRA]:

  FRONT    accepts the jobs: plain, supervised, member (of a group), singleton, remote (a permanent child) or entity
  WORKER   does them: self, unlinked, linked, sibling (supervised; a second remote child for a remote front), pool (linked) or
           spawned (for each job, linked).  A few cells have child (a remote one) or singleton.
  KIND     is their work: handler (that blocks), call (with a callback), job (ht_block), wait (a waiting actor) or store (a write)
  BACK     says how the result returns to the front, which then tells the ledger: cast or call (to its ref), name (a call with tries),
           or no (the worker tells the ledger)
  TRAFFIC  goes on during the stop: none, steady (62 % of the capacity) or overload (125 %, with a backlog of at most 12 jobs)
  STOP     is signal (SIGTERM in ht_run) or drain (ht_node_drain and ht_node_free).  A few cells have repeat (drains of 500 ms until one
           succeeds) or minute (a drain of 60 s).
  EXTRA    is long (a backlog of 6.5 s), casts (the jobs come as casts), python or subprocess (where the pipeline runs), or the endless
           work of an unrelated actor: poll (an open call), errand (a call that its handler has begun) or busy (messages).  With restless,
           the pipeline and such a busy actor run in a subprocess.

`pytest -s` shows the counts of each cell, how long its stop took, and its slowest call.  tests/sim/test_closing.c checks such times.
"""
import functools
import itertools
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from harness import Failed, Skipped, TimedOut, equal, scenario
from harness.process import LIMIT_S
from harness.scenarios import Scenario, add_scenario
from harness.subprocesses import is_sanitized
from table import matches

AXES = [words.split() for words in (
    "plain supervised member singleton remote entity", "self unlinked linked sibling pool spawned", "handler call job wait store",
    "no cast call name", "none steady overload", "signal drain")]
# The cells cover all pairs of values, and all triples of these axes.
TRIPLES = [(0, 1, 3), (0, 1, 4), (0, 2, 4), (0, 3, 4)]
ROWS = [line.split() for line in Path(__file__).with_name("stops_cells.txt").read_text(encoding="ascii").splitlines()[1:]]

# These cells may lose jobs, if the drain fails or the node logs a cut.
MAY_CUT = "|".join([
    # The front cannot move, and its callers never cease.
    *(f"{front}-*-{traffic}-*" for front in ("plain", "supervised") for traffic in ("steady", "overload")),
    "*-poll|*-errand|*-busy",  # The node is never idle.
    "*-long",  # The backlog exceeds the time for which an actor stays closed.
    "*-repeat",  # A short drain closes no singleton, and leaves a child little time.
    "entity-self-call-*|entity-self-job-*",  # An entity moves without a wait for the work after its answer.
])
# The caller's node sends a running call to the entity's next owner.  Only a change of state happens once.
MAY_DOUBLE = "entity-*"

CONFIG = """
[node]
name = a
hostname = h
threads = 3
spin = off
admin_socket = {socket}
[security]
cookie_file = cookie
[listen own]
address = 127.0.0.1
port = any
"""


def command(scene, cell):
    if not cell.endswith("-python"):
        return [os.path.join(scene.build, "tests/cross/stops_driver")]
    if is_sanitized(scene):
        raise Skipped("a plain interpreter cannot load a package that has a sanitizer")
    if not os.path.isdir(scene.build + "/python/hardtack"):
        raise Skipped("the Python package is not built")
    scene.env["PYTHONPATH"] = scene.build + "/python"
    return [sys.executable, Path(__file__).with_name("stops_program.py")]


def play(cell, scene):
    scene.make_cookie()
    scene.write("a.conf", CONFIG.format(socket=scene.path("a.sock")))
    process = scene.spawn(*command(scene, cell), *cell.split("-"), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    out, log = process.communicate(timeout=4 * LIMIT_S)
    equal(process.returncode, 0, "the exit status after\n" + log)
    equal("Sanitizer" in log, False, "a sanitizer's report in\n" + log)  # The status does not show that of a subprocess.
    counts = json.loads(out)
    is_told = re.search(r"^(?!other node).*HT-NODE-(CUT|DRAINED.*err=HT_E)", log, re.MULTILINE) is not None
    scene.note = out.strip() + ", and a cut is logged" * is_told
    if counts["doubled"] and not matches(cell, MAY_DOUBLE):
        raise Failed(f"jobs were done twice: {out}{log}")
    if counts["done"] < counts["accepted"] and not is_told:
        raise Failed(f"jobs were lost in silence: {out}{log}")
    if counts["done"] < counts["accepted"] and not matches(cell, MAY_CUT):
        raise TimedOut(f"jobs were cut that would have fitted: {out}{log}")  # A stalled machine causes that too.


def combinations(cells):
    chosen = [*itertools.combinations(range(len(AXES)), 2), *TRIPLES]
    return {tuple((axis, cell[axis]) for axis in axes) for cell in cells for axes in chosen}


@scenario
def the_cells_cover_the_combinations(_scene):
    """A front that works itself gets no result, and an entity takes no calls to its ref."""
    possible = [cell for cell in itertools.product(*AXES)
                if (cell[1] != "self" or cell[3] == "no") and (cell[0], cell[3]) != ("entity", "call")]
    equal(combinations(possible) - combinations(row[0].split("-") for row in ROWS), set(), "the missing combinations")


for name, *stage in ROWS:
    add_scenario(__name__, Scenario(f"stop[{name}]", functools.partial(play, name), play, stage[0] if stage else "release"))
