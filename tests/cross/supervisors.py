# SPDX-License-Identifier: Apache-2.0
"""The behaviours of supervisors, after those of Erlang/OTP, for each placement of the children.

All children add words to one file, so their order is exact across processes: "+a" when the child a starts, "!a" when
it refuses to start, "~a" when it begins a long piece of work, and "-a" when it ends.  The child T starts a branch with
the children x and y.  The child s has a short shutdown time, and that of the others outlasts the test.

Hardtack has no counterpart of OTP's simple_one_for_one, significant children, `ignore` and code changes.
"""
import itertools
import os
import signal
import sys
from dataclasses import dataclass
from pathlib import Path

import table
from harness import Skipped, contains, equal, scenario, until
from harness.subprocesses import NO_CORE, expect_faults, in_background, is_sanitized, outcome
from table import Cells, Limit


@dataclass(frozen=True)
class Placement:
    language: str  # of the children
    place: str  # "local", "subprocess" or "node"


def section(scene, language, args, is_isolated):
    name, plugin = args.split()[0], os.path.join(scene.build, "tests/cross/supervisors_plugin.so")
    if language == "python":
        if is_sanitized(scene):
            raise Skipped("a plain interpreter cannot load a package that has a sanitizer")
        if not os.path.isdir(scene.build + "/python/hardtack"):
            raise Skipped("the Python package is not built")
        scene.env["PYTHONPATH"] = scene.build + "/python"
        script = Path(__file__).with_name("supervisors_program.py")
        return f"[subprocess {name}]\nprogram = {sys.executable}\nscript = {script}\nargs = {args}\n"
    if is_isolated:
        return f"[subprocess {name}]\nplugin = {plugin}\nargs = {args}\n"
    return f"[plugin {name}]\npath = {plugin}\nargs = {args}\n"


def start_node(scene, name, sections, *args, **options):
    # The long drain keeps a busy machine from cutting a stop short.
    config = scene.write(name + ".conf", f"[limits]\ndrain = 10m\n[security]\ncookie_file = {scene.make_cookie()}\n{sections}")
    return scene.node(name, *args, config=config, **options)


class Tree:
    def __init__(self, scene, placement, children="a b c", strategy="one_for_one", intensity=0):
        self.scene, self.placement, self.seen = scene, placement, 0
        self.is_remote = placement.place != "local"
        self.trace = Path(scene.write("trace", ""))
        role, language = ("remote", "c") if self.is_remote else ("local", placement.language)
        sections, dial = section(scene, language, f"{role} {strategy} {intensity} {children}", False), []
        if placement.place == "subprocess":
            sections += section(scene, placement.language, "offer", True)
        elif placement.place == "node":
            dial = ["--connect", start_node(scene, "host", section(scene, placement.language, "offer", False)).address()]
        self.node = start_node(scene, "boss", sections, *dial)
        self.expect(" ".join("+T +x +y" if word == "T" else "+" + word[0] for word in children.split()))

    def words(self):
        return self.trace.read_text(encoding="ascii").split()[self.seen:]

    def normal(self, words):
        """Remote children start in the background, and so in any order."""
        runs = itertools.groupby(words, lambda word: self.is_remote and word[0] == "+")
        return [word for is_start, run in runs for word in (sorted(run) if is_start else run)]

    def expect(self, text, at_once=False):
        wanted = text.split()
        if not at_once:
            until(f"the children do {text}", lambda: len(self.words()) >= len(wanted))
        equal(self.normal(self.words()), self.normal(wanted))
        self.seen += len(wanted)

    def message(self, name, method):
        is_typed = self.placement.language == "python" and not (name == "driver" and self.is_remote)
        return (name, method, "{}") if is_typed else ("--text", "x", name, method)

    def find(self, name):
        until(f"{name} answers", lambda: self.node.run("call", *self.message(name, "Ping"), code=None).code == 0)

    def tell(self, name, method, text):
        self.find(name)
        self.node.run("cast", *self.message(name, method))
        self.expect(text)

    def drive(self, method):
        self.find("driver")
        self.node.run("call", *self.message("driver", method))

    def halt(self, text):
        """The children must have ended when the wait for the supervisor returns."""
        self.drive("Halt")
        self.expect(text, at_once=True)


# ---- starting and stopping ----


def children_start_in_order(scene, placement):
    equal(Tree(scene, placement, "c a T b").trace.read_text(encoding="ascii"), "+c +a +T +x +y +b ")


def a_tree_stops_in_reverse_order(scene, placement):
    Tree(scene, placement, "a T c").halt("-c -T -y -x -a")


def sigterm_stops_a_tree_in_reverse_order(scene, placement):
    tree = Tree(scene, placement, "a T c")
    tree.node.stop()
    tree.expect("-c -T -y -x -a", at_once=True)


def a_child_can_use_an_earlier_one_while_it_stops(scene, placement):
    tree = Tree(scene, placement)
    tree.find("c")
    tree.node.run("call", *tree.message("c", "Depend"))
    tree.node.stop()
    tree.expect("-c -b -a", at_once=True)


def a_killed_supervisor_leaves_no_child(scene, placement):
    tree = Tree(scene, placement)
    tree.drive("Kill")
    tree.expect("-c -b -a")


def a_child_that_does_not_stop_is_killed(scene, placement):
    tree = Tree(scene, placement, "a s")
    tree.tell("s", "Resist", "~s")
    tree.drive("Halt")
    until("both have ended", lambda: sorted(tree.words()) == ["-a", "-s"])
    # A hook that is late goes on, and so may write its word after the next.
    if placement.language == "c":
        tree.expect("-s -a")


def a_child_may_stop_its_own_supervisor(scene, placement):
    tree = Tree(scene, placement, "T")
    tree.tell("y", "Mutiny", "stopped -y -x")


def a_drain_lets_a_child_answer(scene, placement):
    tree = Tree(scene, placement, "a b")
    tree.find("b")
    # The first node is the children's, so a supervisor on another node knows nothing of this call.
    call = in_background(scene.nodes[0], "call", *tree.message("b", "Work"))
    tree.expect("~b")
    tree.node.signal(signal.SIGTERM)
    equal(outcome(call)[1], 0, "the status of the call")
    tree.expect("-b -a")


# ---- restarts ----


def one_for_one(scene, placement):
    tree = Tree(scene, placement)
    tree.tell("b", "Crash", "-b +b")
    tree.halt("-c -b -a")


def one_for_all(scene, placement):
    Tree(scene, placement, strategy="one_for_all").tell("b", "Crash", "-b -c -a +a +b +c")


def rest_for_one(scene, placement):
    tree = Tree(scene, placement, strategy="rest_for_one")
    tree.tell("b", "Crash", "-b -c +b +c")
    tree.tell("c", "Crash", "-c +c")


def a_normal_end_restarts_only_a_permanent_child(scene, placement):
    tree = Tree(scene, placement, "a b:transient c:temporary")
    tree.tell("c", "Quit", "-c")
    tree.tell("b", "Quit", "-b")
    tree.tell("a", "Quit", "-a +a")
    tree.halt("-a")


def a_failure_restarts_all_but_a_temporary_child(scene, placement):
    tree = Tree(scene, placement, "a b:transient c:temporary")
    tree.tell("c", "Crash", "-c")
    tree.tell("b", "Crash", "-b +b")
    tree.tell("a", "Crash", "-a +a")
    tree.halt("-b -a")


def a_temporary_bystander_does_not_return(scene, placement):
    tree = Tree(scene, placement, "a b:temporary", "one_for_all")
    tree.tell("a", "Crash", "-a -b +a")
    tree.halt("-a")


def too_many_restarts_end_the_supervisor(scene, placement):
    tree = Tree(scene, placement, intensity=2)
    tree.tell("a", "Crash", "-a +a")
    tree.tell("b", "Crash", "-b +b")
    tree.tell("b", "Crash", "-b -c -a")
    tree.node.logged("HT-SUPERVISOR-GIVE-UP")


def a_failed_restart_is_repeated(scene, placement):
    tree = Tree(scene, placement)
    scene.write("refuse-b", "")
    tree.tell("b", "Crash", "-b !b +b")


def a_branch_ends_before_it_restarts(scene, placement):
    Tree(scene, placement, "a T").tell("T", "Crash", "-T -y -x +T +x +y")


def no_successor_starts_beside_a_blocked_child(scene, placement):
    tree = Tree(scene, placement, "a s", "rest_for_one")
    tree.find("a")
    tree.tell("s", "Block", "~s")
    tree.node.run("cast", *tree.message("a", "Crash"))
    tree.expect("-a -s +a +s")


def children_are_added_and_removed(scene, placement):
    tree = Tree(scene, placement)
    tree.drive("Add")
    tree.expect("+d")
    tree.drive("Remove")
    tree.expect("-b", at_once=True)
    tree.halt("-d -c -a")


@scenario
def a_spawn_that_crashes_a_subprocess_is_not_repeated(scene):
    expect_faults(scene)
    first = start_node(scene, "a", section(scene, "c", "offer", True), prefix=NO_CORE)
    second = start_node(scene, "b", section(scene, "c", "offer", True), "--connect", first.address(), prefix=NO_CORE)
    until("both offer the kind", lambda: len(first.run("kinds", "--json").json()) == 2)
    contains(first.run("spawn", "child", '{"id":"?"}', code=1).err, "offer crashed with SIGSEGV")
    crashes = [node.run("subprocesses", "offer", "--json").json()["subprocesses"][0]["crashes"] for node in (first, second)]
    equal(sorted(map(int, crashes)), [0, 1])


SCENARIOS = {each.__name__: each for each in (
    children_start_in_order, a_tree_stops_in_reverse_order, sigterm_stops_a_tree_in_reverse_order,
    a_child_can_use_an_earlier_one_while_it_stops, a_killed_supervisor_leaves_no_child, a_child_that_does_not_stop_is_killed,
    a_child_may_stop_its_own_supervisor, a_drain_lets_a_child_answer, one_for_one, one_for_all, rest_for_one,
    a_normal_end_restarts_only_a_permanent_child, a_failure_restarts_all_but_a_temporary_child, a_temporary_bystander_does_not_return,
    too_many_restarts_end_the_supervisor, a_failed_restart_is_repeated, a_branch_ends_before_it_restarts,
    no_successor_starts_beside_a_blocked_child, children_are_added_and_removed)}
PLACEMENTS = {"local": Placement("c", "local"), "subprocess": Placement("c", "subprocess"), "node": Placement("c", "node"),
              "python": Placement("python", "local"), "python-node": Placement("python", "node")}
LIMITS = [
    Limit(Cells("children_start_in_order", "subprocess|node|python-node"), "docs/kinds.md", "The child starts in the background."),
    Limit(Cells("a_child_can_use_an_earlier_one_while_it_stops", "local|subprocess|node"), "docs/actors.md", "`terminate` may not wait."),
    Limit(Cells("no_successor_starts_beside_a_blocked_child", "python*"), "docs/python.md",
          "A hook holds up the others for no longer than the child's `shutdown` option"),
]
SLICES = {
    "test": [Cells("*", "local"), Cells("one_for_all|a_child_can_use*", "python")],
    "ci": [Cells("sigterm_*", "subprocess|node"), Cells("a_drain_*|no_successor_*", "node"), Cells("a_child_that_does_not_*", "python-node"),
           Cells("a_branch_*|a_child_may_stop_*", "python")],
}

table.add_cells(__name__, SCENARIOS, PLACEMENTS, LIMITS, SLICES)
