# SPDX-License-Identifier: Apache-2.0
"""Nodes on PostgreSQL alone, with a real server, a real standby and PgBouncer."""
import subprocess

import kv_load
from harness import contains, equal, scenario, until
from harness.alone import Alone, Pair, alone_config
from harness.entities import Load, Postgres, run_load, total
from harness.node import ROOT

TABLES = "SELECT tablename FROM pg_tables WHERE tablename LIKE 'hardtack%'"


def put(node, key, value="x"):
    return int(node.run("kv", "put", key, value, "--json", "-t", "50s").json()["revision"])


def get(node, key):
    return node.run("kv", "get", key, "--raw", "-t", "50s").out


def start(scene, name, text, *args):
    return scene.node(name, *args, config=scene.write(name + ".conf", text))


def refusal(scene, text, *args):
    """Returns what a node prints that does not start."""
    result = scene.run("start", "--name", "x", "--socket", scene.path("x.sock"), "--config", scene.write("x.conf", text), *args, code=None)
    equal(result.ok, False, result.err)
    return result.err


def judge_entities(load, node, prefix, entities):
    """Every call that was answered has counted once, and any other at most once."""
    report = load.stop()
    counted = total(node, prefix, entities)
    equal(report["calls"] <= counted <= report["calls"] + report["failed"], True, f"{counted} after {report}")


@scenario
def nodes_come_and_go_behind_a_pooler(scene):
    server = Postgres(scene)
    nodes = Alone(scene, server.pooler(), settings="snapshot_entries = 50")
    caller = nodes.caller()
    keys, entities = kv_load.Load(nodes, pause=10000), Load(caller, "tally/", 40, "Add", callers=4)
    keys.more()
    nodes.kill(1)
    nodes.settle()
    nodes.start(1)
    nodes.nodes[2].stop()
    nodes.settle()
    keys.more()
    entities.more()
    keys.stop()
    judge_entities(entities, caller, "tally/", 40)
    equal(server.rows("SELECT first > 0 AND first = (SELECT min(n) FROM hardtack_log) FROM hardtack_snapshot"), [[True]])

    put(caller, "motd", "Ahoy")
    for index in nodes.running():
        nodes.kill(index)
    nodes.start(4)
    equal(get(nodes.nodes[4], "motd"), "Ahoy")
    contains(nodes.nodes[4].run("kv", "status").out, "n4@test, postgres")
    contains(nodes.nodes[4].run("raft", "status", code=1).err, "PostgreSQL")
    equal(nodes.nodes[4].metric("hardtack_store_postgres_up"), 1)


@scenario
def a_standby_is_promoted_under_load(scene):
    servers = Pair(scene)
    nodes = Alone(scene, servers.url)
    caller = nodes.caller()
    keys, entities = kv_load.Load(nodes, pause=10000), Load(caller, "tally/", 40, "Add", callers=4)
    keys.more()
    servers.fail_over()
    for node in nodes.nodes.values():
        node.logged("HT-KV-POSTGRES-DOWN")
        until("the store is back", lambda node=node: node.metric("hardtack_store_postgres_up"))
    keys.more()
    entities.more()
    keys.stop()
    judge_entities(entities, caller, "tally/", 40)
    equal([node.metric("hardtack_store_postgres_losses_total") for node in nodes.nodes.values()], [0, 0, 0])


@scenario
def a_dump_is_restored(scene):
    server = Postgres(scene)
    nodes = Alone(scene, server.pooler(), size=2)
    one, two = nodes.nodes.values()

    def change():
        run_load(one, "tally/", 20, "Add", callers=4, calls=20)
        return put(two, "motd", "lost")

    def check(lost):
        until("the old value", lambda: get(one, "motd") == get(two, "motd") == "saved")
        equal(put(one, "other") > lost, True)
        nodes.settle()
        equal(total(two, "tally/", 20), 20)

    change()
    put(one, "motd", "saved")
    server.do("dump")
    lost = change()
    server.do("restore")
    for node in (one, two):
        node.logged("HT-KV-GONE-BACK")
        node.logged("HT-KV-RESTORED")
    check(lost)

    lost = change()
    nodes.kill(1)
    nodes.kill(2)
    server.do("restore")
    nodes.start(1)
    nodes.start(2)
    check(lost)


@scenario
def bad_input(scene):
    server = Postgres(scene)
    url = server.conninfo
    for line in (f"directory = {scene.path('kv')}", "members = x@test", "bootstrap = yes"):
        contains(refusal(scene, alone_config(scene, url, line)), "postgres excludes")
    contains(refusal(scene, alone_config(scene, url, "bytes = 1GiB")), "at most 64MiB")
    contains(refusal(scene, alone_config(scene, url).replace("postgres = main", "postgres = other")), "label of a section")
    server.sql("CREATE ROLE shop LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC")
    text = alone_config(scene, url + " user=shop")
    contains(refusal(scene, text), "postgres.sql")
    equal(server.rows(TABLES), [])

    subprocess.run(["psql", url, "--set=role=shop", "--file", ROOT / "config/postgres.sql"], check=True, capture_output=True)
    server.sql("REVOKE DELETE ON hardtack_log FROM shop")
    contains(refusal(scene, text), "permission denied for table hardtack_log")
    equal(server.rows("TABLE hardtack_head"), [])
    server.sql("GRANT DELETE ON hardtack_log TO shop")
    node = start(scene, "a", text)
    put(node, "motd")
    contains(refusal(scene, alone_config(scene, url, "store = other")), 'not the store "other"')
    contains(refusal(scene, alone_config(scene, url, security="cluster = o'ther")), """of the cluster "o'ther\"""")
    server.sql("UPDATE hardtack_head SET format = 2")
    contains(refusal(scene, text), "format version 2")
    node.logged("format version 2")
