# SPDX-License-Identifier: Apache-2.0
"""Nodes and binaries of the first release get one clear refusal."""
from harness import until
from harness.process import run
from nodes import Node, Plugin
from trial import Trial

from examples import new_libraries, old_binary

CAUSE = "the first release (f5beb42)"


def _check_link(trial: Trial, old_dials: bool, with_actors: bool) -> None:
    case = f"{'old' if old_dials else 'new'}-dials-with{'' if with_actors else 'out'}-actors"
    old, new = Node(trial, "old", case + "/old"), Node(trial, "new", case + "/new")
    order = [(new, trial.new), (old, trial.old)] if old_dials else [(old, trial.old), (new, trial.new)]
    for node, tree in order:
        node.start(tree, [old, new], plugins=[Plugin(tree.example_plugin("calculator"))] * with_actors)
    until(f"{case}: the node is dialled three times more", lambda: old.said().count("HT-NODE-REFUSED") >= 3)
    trial.expect(new.said().count("HT-NODE-UP") == 1, f"{case}: the link goes up and down")
    refusals = [line for line in new.said().splitlines() if "HT-NODE-REFUSED" in line]
    trial.expect(len(refusals) == 1 and CAUSE in refusals[0], f"{case}: there is not one clear refusal", str(refusals))
    result = old.cli("ping", tree=trial.new)
    trial.expect(not result.ok and CAUSE in result.err, "the new program does not say why it refuses an old node", result.why)
    trial.expect(not new.cli("status", tree=trial.old).ok, "the old program misreads a new node")

    old.stop()
    new.sees(old.start(trial.new, [new]))


def _check_binaries(trial: Trial) -> None:
    result = run(old_binary(trial, "calculator/server"), "-1", trial.cookie, env=new_libraries(trial))
    trial.expect(result.code == 1 and "hardtack/compat.h" in result.err, "an old program is not told why it fails", result.why)
    result = run(trial.new.program, "start", "--no-config", "--name", "a", "--cookie-file", trial.cookie,
                 "--socket", trial.work / "socket", "--load", trial.old.example_plugin("calculator"))
    trial.expect(result.code == 1 and "hardtack/compat.h" in result.err, "an old plugin fails without the cause", result.why)


def check(trial: Trial) -> None:
    for old_dials in True, False:
        for with_actors in True, False:
            _check_link(trial, old_dials, with_actors)
    _check_binaries(trial)
