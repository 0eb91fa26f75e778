# SPDX-License-Identifier: Apache-2.0
"""The release's job queues open whole, and its hosts and workers of jobs work with the new ones."""
import base64
import json
import signal
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from typing import Any

from compiler import mail
from data import start_postgres
from harness import Failed, until
from nodes import Node
from releases import Tree
from shapes import contains
from trial import Trial

ENTITIES = "[entities]\nlease = 6s\n"
RUNNING = ("flaky", "once", "slow")  # the jobs of python_jobs.py that are running at the crash
MANY = 70  # more reports than a queue posts to one entity at a time, so it stores the others as rows


def _call(node: Node, target: str, method: str, /, **request: object) -> Any:
    return json.loads(node.must("call", "-t", "60s", target, method, json.dumps(request)))


def _count(node: Node, queue: str) -> dict[str, int]:
    totals = _call(node, "hardtack.jobs/" + queue, "Count")
    return {name: int(value) for name, value in totals.items() if name != "held_up_lane"}


def await_totals(node: Node, queue: str, **totals: int) -> None:
    counts: list[Any] = []

    def has_totals() -> bool:
        counts.append(_count(node, queue))
        return contains(totals, counts[-1])

    try:
        until("the totals", has_totals, 120, pause=0.2)
    except Failed:
        raise Failed(f"the queue {queue} has {counts[-1:]} instead of {totals}") from None


def _stored_jobs(node: Node) -> dict[str, Any]:
    """Maps the place of each job that is not running to its stored fields."""
    return {f"{queue}/{row['place']}": row["job"]
            for queue, table in (("mail", "pending"), ("mail", "failed"), ("mail", "done"), ("later", "pending"))
            for row in _call(node, "hardtack.jobs/" + queue, "List", table=table)["jobs"] if row["job"]["key"] not in RUNNING}


def _fill(node: Node) -> dict[str, Any]:
    """Leaves jobs in each state, and posts to and from the queues.  Returns the stored jobs."""
    _call(node, "office", "Work", queue="mail")
    _call(node, "office", "Fill")
    for name, queue, to, count in ("many", "mail", "ann", MANY), ("bad", "mail", "bad order", 1), ("waiting", "later", "bob", 1):
        _call(node, "order/" + name, "Place", queue=queue, to=to, count=count)

    def have_all_started() -> bool:
        started = _call(node, "office", "Log")["value"]
        return [started.count(to) for to in ("flaky", "ann", "bad order")] == [2, MANY, 1]

    until("the jobs have started", have_all_started, pause=0.2)
    await_totals(node, "mail", waiting=1, running=len(RUNNING), failed=2, done=1)
    await_totals(node, "later", waiting=6)
    if not _count(node, "mail")["undelivered"]:
        raise Failed("the old program has stored no reports")
    stored = _stored_jobs(node)
    node.must("entities", "pause", "hardtack.jobs", "-t", "60s")  # The next job therefore stays in its order's record.
    _call(node, "order/posted", "Place", queue="mail", to="cid", count=1)
    return stored


def _check_queues(trial: Trial, where: str, node: Node, stored: dict[str, Any]) -> None:
    def expect_result(queue: str, key: str, attempt: int) -> None:
        result = _call(node, "office", "Result", queue=queue, key=key)["value"]
        trial.expect(result == f"Receipt(to='{key}', postage={Decimal(len(key)) / 4!r}, attempt={attempt})",
                     f"{where}: the job {key} has another result", result)

    def expect_reports(name: str, wanted: list[str]) -> None:
        def reports() -> Any:
            return _call(node, "order/" + name, "Show")["value"]

        until(f"{where}: order/{name} gets its reports", lambda: len(reports()) >= len(wanted), 120, pause=0.2)
        got = reports()
        trial.expect(sorted(got) == sorted(wanted), f"{where}: order/{name} has other reports", str(got))

    node.must("entities", "resume", "hardtack.jobs", "-t", "60s")
    now = _stored_jobs(node)
    for place, job in stored.items():
        trial.expect(contains(job, now.get(place)), f"{where}: the job {place} has changed", f"{now.get(place)}, was {job}")
    for queue, key in ("mail", "finished"), ("mail", "bad"), ("mail", "delayed"), ("later", "third"):
        added = _call(node, "hardtack.jobs/" + queue, "Add", service="Mailer", method="Send", key=key)
        holder = next(job["id"] for job in stored.values() if job["key"] == key)
        trial.expect(contains({"id": holder, "is_duplicate": True}, added), f"{where}: the job {key} has lost its key", str(added))
    expect_result("mail", "finished", 1)
    error = _call(node, "office", "Result", queue="mail", key="bad")["value"]
    trial.expect("no such address: bad" in error, f"{where}: a failed job has lost its error", error)

    _call(node, "office", "Work", queue="later")
    expect_result("later", "low", 1)
    started = _call(node, "office", "Log")["value"]
    trial.expect(started == ["high", "first", "second", "third", "bob", "low"], f"{where}: the waiting jobs run in another order", str(started))

    _call(node, "office", "Work", queue="mail")
    trial.expect(node.json("jobs", "retry", "mail", "--all") == {"retried": 2}, f"{where}: the failed jobs cannot be retried")
    for key, attempt in ("bad", 2), ("slow", 2), ("flaky", 3):
        expect_result("mail", key, attempt)
    expect_reports("many", [f"mail, done, None: ann for {Decimal(grams) / 4} in attempt 1" for grams in range(MANY)])
    expect_reports("bad", ["mail, failed, BadArguments: no such address: bad order: bad order with 0 g"])
    expect_reports("waiting", ["later, done, None: bob for 0 in attempt 1"])
    expect_reports("posted", ["mail, done, None: cid for 0 in attempt 1"])
    await_totals(node, "mail", waiting=1, running=0, failed=1, done=4, undelivered=0)
    started = sorted(_call(node, "office", "Log")["value"][len(started):])
    trial.expect(started == ["bad", "bad, without a key", "cid", "flaky", "slow"],
                 f"{where}: a job is lost, or one runs that is finished, is not due, or has had its only try", str(started))


def check_queues(trial: Trial) -> None:
    """Checks that waiting, delayed, running, failed and finished jobs can be read in full, from the store and from PostgreSQL.

    The jobs must keep their keys, their order and their results, and the posts between entities and queues must survive too.  The old
    node crashes, so the new one also finds jobs that are marked as running.
    """
    database = start_postgres(trial)
    storages = {"store": "", "postgres": f"[postgres main]\nurl = {database}\ntypes = hardtack.jobs, order\n"}

    def check(where: str, node: Node) -> None:
        def start(tree: Tree, mode: str) -> Node:
            return node.start(tree, kv="bootstrap = yes", more=ENTITIES + storages[where] + node.install(*tree.python("python_jobs.py"), mode))

        stored = _fill(start(trial.old, "closed"))
        if bool(node.must("kv", "ls", "--keys", "hardtack/entity-row/hardtack.jobs/")) != (where == "store"):
            raise Failed(f"{where}: the old program has used the other storage")
        node.stop(signal.SIGKILL)
        _check_queues(trial, where, start(trial.new, "open"), stored)
        node.stop(signal.SIGKILL)

    _ = trial.cookie, trial.token_key  # The threads must not both create these.
    with ThreadPoolExecutor() as pool:  # Each check mostly waits for leases.
        list(pool.map(check, storages, [Node(trial, where) for where in storages]))


def new_job(to: str, key: str, gate: str = "", **options: object) -> dict[str, object]:
    """Returns the request that adds a job for tests/system/plugins/mail_plugin.c."""
    letter = b"".join(bytes([tag, len(text)]) + text for tag, text in ((10, to.encode()), (18, gate.encode())))
    return {"service": "Mailer", "method": "Send", "request": base64.b64encode(letter).decode(), "key": key, **options}


def check_mixed(trial: Trial) -> None:
    """Checks that each version's workers run the jobs of the other version's hosts.

    The queue moves to a new host and back, each time while a worker of the other version runs its jobs.
    """
    store = Node(trial, "store").start(trial.old, kv="bootstrap = yes", more=ENTITIES)
    trees = {"old": trial.old, "new": trial.new}

    def start(name: str, version: str, role: str, *peers: Node) -> Node:
        return Node(trial, name).start(trees[version], [store, *peers], plugins=[mail(trial, trees[version], role)], more=ENTITIES)

    def await_job(key: str, state: str, program: Tree) -> Any:
        def find() -> Any:
            shown = store.cli("jobs", "show", "mail", key, tree=program)
            return shown.ok and (job := shown.json())["state"] == state and job

        return until(f"the job {key} is {state}", find, 60, pause=0.1)

    host = start("first-host", "old", "host")
    for version, program in ("new", trial.new), ("old", trial.old):
        who, gate = f"the {version} worker", trial.work / f"{version}-gate"
        worker = start(version + "-worker", version, "work", host)
        for job in (new_job("ann", version + " done"), new_job("bad", version + " failed"),
                    new_job("bob", version + " slow", str(gate)), new_job("cid", version + " once", str(gate), tries=1)):
            _call(store, "hardtack.jobs/mail", "Add", **job)
        result = await_job(version + " done", "done", program)["result"]
        trial.expect(result == {"to": "ann", "attempt": 1, "process": worker.process.pid}, f"{who}: a job has another result", str(result))
        error = await_job(version + " failed", "failed", program)["error"]
        trial.expect("no such" in error, f"{who}: a job has lost its error", error)
        await_job(version + " once", "running", program)

        previous, host = host, start(version + "-host", version, "host", host, worker)
        previous.stop()
        await_totals(store, "mail", running=2, workers=1)
        gate.touch()
        for key in version + " slow", version + " once":
            job = await_job(key, "done", program)
            trial.expect(job["attempts"] == 1, f"{who}: a job runs again after its queue has moved", str(job))
        worker.stop()
    totals = _count(store, "mail")
    trial.expect(contains({"waiting": 0, "running": 0, "done": 6, "failed": 2}, totals), "the queue has lost jobs", str(totals))
    for node in host, store:
        node.stop(signal.SIGKILL)
