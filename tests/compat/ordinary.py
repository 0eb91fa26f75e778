# SPDX-License-Identifier: Apache-2.0
"""Ordinary programs, compiled for the release, get all of their work done on the release and on the new version."""
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from compiler import old_plugin, old_program
from harness.process import run
from nodes import Node
from releases import Tree
from trial import Trial

# Release 0.5.0 gets less done in each of these programs, so the counts of 0.4.0 are the measure.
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
