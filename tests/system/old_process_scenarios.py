# SPDX-License-Identifier: Apache-2.0
"""What `hardtack upgrade` reports about the process that it replaces."""
import os
import signal

from closing_scenarios import start_pipeline
from harness import contains, equal, named_scenario, scenario, until
from harness.subprocesses import built, in_background, shop, start
from jobs_scenarios import add, await_totals, host, subprocess_in

AT_ONCE = "plugin = shop.so\nprobation = off"
SEPARATE = "in separate subprocesses"


@named_scenario("an_upgrade_waits_until_the_old_process_has_exited", "probation = off")
@named_scenario("an_upgrade_by_hand_waits_for_a_watched_process", "watch = yes")
def success_means_that_no_old_code_runs(scene, setting):
    os.chmod(scene.write("slow", f"#!/bin/sh\n{built(scene, 'faulty_program')} run\nsleep 1\ntouch exited\n"), 0o755)
    start(scene, settings=f"program = ./slow\n{setting}").run("upgrade", "shop")
    equal(os.path.exists(scene.path("exited")), True, "whether the old code has finished")


@named_scenario("an_upgrade_names_the_workers_of_a_queue_in_c", "c")
@named_scenario("an_upgrade_names_the_workers_of_a_queue_in_python", "python")
def an_upgrade_names_the_workers_of_a_queue(scene, language):
    hub = host(scene, "[limits]\ndrain = 5s\n" + subprocess_in(scene, language))
    for key in "ann", "bob":
        add(hub, key, key, scene.path("gate"))
    await_totals(hub, running=2)
    error = hub.run("upgrade", "mail", code=1).err
    for part in ' in "worker of queue mail";', "wait", "drain", "ht_set_background()", "--force":
        contains(error, part)
    equal(SEPARATE in error, False, "the advice for singletons")
    hub.logged('label="worker of queue mail"')


@named_scenario("an_upgrade_advises_separating_a_singleton_from_other_work", "singleton endless")
@named_scenario("an_upgrade_advises_separating_a_remote_child_from_other_work", "child looping")
def an_upgrade_advises_separation(scene, words):
    node, _ = start_pipeline(scene, words, "2s")
    contains(node.run("upgrade", "shop", code=1).err, SEPARATE)


@scenario
def an_upgrade_of_all_nodes_reports_each_old_process(scene):
    """A frozen process answers no more than one of 0.13.0 does."""
    a, b = (start(scene, "--drain", "2s", name=name, settings=AT_ONCE, more="[limits]\nsilence = 1m\n") for name in "ab")
    a.run("connect", b.address())
    until("the nodes are connected", lambda: b.full in a.peers())
    in_background(a, "call", "--raw", "00", "faulty", "Hold")
    a.logged("faulty holds")
    pids = [shop(node)["pid"] for node in (a, b)]
    os.kill(pids[1], signal.SIGSTOP)
    results = a.run("upgrade", "shop", "--all", "--json", code=1).json()["nodes"]
    equal([(row["node"], row["error"]) for row in results], [(a.full, "HT_ETIMEDOUT"), (b.full, "HT_ETIMEDOUT")])
    contains(results[0]["warnings"], f'(pid {pids[0]}) in "faulty";')
    contains(results[1]["warnings"], f"(pid {pids[1]}), but has not named its actors")
