# SPDX-License-Identifier: Apache-2.0
"""Ordinary programs, compiled for the release, get all of their work done on the release and on the new version."""
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from compiler import old_plugin, old_program
from harness.process import run
from nodes import Node
from releases import Tree
from trial import Trial

# Release 0.5.0 gets less done in the first three programs, so the counts of 0.4.0 are the measure.
FALLS_SHORT = "c5e65bc6"


def _compare(trial: Trial, name: str, count: Callable[[Tree], str], wanted: str) -> None:
    with ThreadPoolExecutor() as pool:
        old, new = pool.map(count, (trial.old, trial.new))
    if trial.release.commit != FALLS_SHORT:
        trial.expect(old == wanted, f"{name}: the release itself does not get {wanted}", old)
    trial.expect(new == wanted, f"{name} does not get {wanted}", f"{new}; the release gets {old}")


def _check_program(trial: Trial, name: str, wanted: str) -> None:
    commands = {tree: [*old_program(trial, name, tree), trial.cookie] for tree in (trial.old, trial.new)}

    def count(tree: Tree) -> str:
        result = run(*commands[tree])
        return wanted if result.ok and result.out.strip() == wanted else f"{result.out.strip()} ({result.why})"

    _compare(trial, name + ".c", count, wanted)


def check_large_calls(trial: Trial) -> None:
    _check_program(trial, "large_calls", "60 answered")


def check_frames(trial: Trial) -> None:
    _check_program(trial, "frames", "900 handled")


def check_wide_tree(trial: Trial) -> None:
    nodes = {tree: Node(trial, name).start(tree, plugins=[old_plugin(trial, "wide_tree")])
             for name, tree in (("old", trial.old), ("new", trial.new))}

    def count(tree: Tree) -> str:
        node = nodes[tree]
        node.stop()
        sockets, journals = (node.said().count(who + " has ended") for who in ("a socket", "the journal"))
        return f"{sockets} sockets and {journals} journal terminated, and status {node.process.returncode}"

    _compare(trial, "a wide tree at SIGTERM", count, "400 sockets and 1 journal terminated, and status 0")


def _compare_placed(trial: Trial, name: str, count: Callable[[Tree, str], str], wanted: str, placements: tuple[str, ...]) -> None:
    """Runs a program in each placement of placement.h.  Release 0.6.0 gets less done in these, so 0.5.0 is the measure."""
    trees = {"the new version": trial.new} | ({} if trial.release.commit == "1b3a5406" else {"the release itself": trial.old})
    for who, tree in trees.items():
        with ThreadPoolExecutor() as pool:
            for placement, got in zip(placements, pool.map(partial(count, tree), placements), strict=True):
                trial.expect(got == wanted, f"{name}, {placement}: {who} does not get {wanted}", got)


def placed(name: str, wanted: str, placements: tuple[str, ...] = ("plain", "polled", "busy")) -> Callable[[Trial], None]:
    def check(trial: Trial) -> None:
        commands, cookie = {tree: old_program(trial, name, tree) for tree in (trial.old, trial.new)}, trial.cookie

        def count(tree: Tree, placement: str) -> str:
            result = run(*commands[tree], placement, cookie, limit_s=120)
            return result.out.strip() if result.ok else result.why

        _compare_placed(trial, name + ".c", count, wanted, placements)

    return check


def check_slow_listeners(trial: Trial) -> None:
    def count(tree: Tree, placement: str) -> str:
        node = Node(trial, placement + ("old" if tree == trial.old else "new"))
        node.start(tree, plugins=[old_plugin(trial, "listeners", placement)]).stop()
        return f"{node.said().count('a session is saved')} saved"

    for placement in "plain", "busy":
        _compare_placed(trial, "slow listeners at SIGTERM", count, "20 saved", (placement,))


PLACED = {"listeners": check_slow_listeners,
          "slow_members": placed("slow_members", "170 sent"),
          "crowd": placed("crowd", "20 answered"),
          "devices": placed("devices", "0 refused"),
          "join": placed("join", "1 joined"),
          # With threads, a busy machine may hold up the writer alone.
          "pipeline": placed("pipeline", "60 accepted", ("polled", "polled,busy"))}
