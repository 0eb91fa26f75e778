# SPDX-License-Identifier: Apache-2.0
"""Workers in subprocesses that are still starting.  plugins/mail_plugin.c describes the files that control the start."""
import os
from concurrent.futures import ThreadPoolExecutor

from harness import equal, named_scenario, scenario, until
from jobs_scenarios import add, await_totals, done, host, queues, show, subprocess_in
from rules_scenarios import start


@named_scenario("a_release_in_c_that_crashes_as_it_starts_fails_no_job", "c")
@named_scenario("a_release_in_python_that_crashes_as_it_starts_fails_no_job", "python")
def a_release_crashes_as_it_starts(scene, language):
    """The old process is busy, so only the new one could take the last job."""
    hub = host(scene, subprocess_in(scene, language))
    for number in range(5):
        add(hub, "ann", f"job {number}", scene.path("gate"), tries=1)
    await_totals(hub, running=4, waiting=1)
    for name in "hold", "crash":
        scene.write(name, "")
    upgrade = scene.spawn(scene.program, "upgrade", "mail", "--node", "unix:" + hub.socket, log="upgrade.log")
    await_totals(hub, workers=2)
    add(hub, "bob", "late", scene.path("gate"), tries=1)
    equal([queues(hub)["mail"][total] for total in ("slots", "running", "waiting")], [4, 4, 2])
    os.remove(scene.path("hold"))
    equal(upgrade.wait(), 1, "the status of the upgrade")
    scene.write("gate", "")
    await_totals(hub, done=6, failed=0)


@scenario
def an_upgrade_that_is_refused_fails_no_job(scene):
    """The new process is ready, and fails only when it restores an actor.  The old one is busy, and so leaves it a job to take."""
    hub = host(scene, subprocess_in(scene, "c").replace("args = work", "args = work carried"))
    for number in range(5):
        add(hub, "ann", f"job {number}", scene.path("gate"), tries=1)
    await_totals(hub, running=4, waiting=1)
    upgrade = scene.spawn(scene.program, "upgrade", "mail", "--node", "unix:" + hub.socket, log="upgrade.log")
    until("the new process restores its actor", lambda: os.path.exists(scene.path("restoring")))
    await_totals(hub, workers=2)
    add(hub, "bob", "late", scene.path("gate"), tries=1)
    equal([queues(hub)["mail"][total] for total in ("slots", "running", "waiting")], [4, 4, 2])
    os.remove(scene.path("restoring"))
    equal(upgrade.wait(), 1, "the status of the upgrade")
    scene.write("gate", "")
    await_totals(hub, done=6, failed=0)


@named_scenario("a_starting_worker_in_c_takes_jobs_only_while_it_awaits_one", "c")
@named_scenario("a_starting_worker_in_python_takes_jobs_only_while_it_awaits_one", "python")
def a_starting_worker_awaits_a_job(scene, language):
    """This is the first start, so no other process could run the awaited job."""
    hub = host(scene)
    for name in "warm-up", "hold":
        scene.write(name, "")
    with ThreadPoolExecutor() as pool:
        worker = pool.submit(start, scene, "worker", "[entities]\n" + subprocess_in(scene, language), hub=hub)
        try:
            done(hub, "warm-up")
            await_totals(hub, workers=1, slots=0)
            add(hub, "ann", "later")
            equal(show(hub, "later")["state"], "waiting")
        finally:
            os.remove(scene.path("hold"))
        worker.result()
    equal(done(hub, "later")["attempts"], 1)
