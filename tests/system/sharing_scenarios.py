# SPDX-License-Identifier: Apache-2.0
"""Nodes share a PostgreSQL server with frozen nodes, long transactions and other installations."""
import signal
import subprocess

from alone_scenarios import get, put, start
from harness import contains, equal, scenario, until
from harness.alone import alone_config
from harness.entities import Postgres, run_load
from harness.node import ROOT


def begin(scene, server, text):
    """Opens a transaction.  Returns the function that commits it."""
    psql = scene.spawn("psql", "-XAtq", "--set=ON_ERROR_STOP=on", server.conninfo, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    print(text, "; SELECT 'begun';", file=psql.stdin, flush=True)
    equal(psql.stdout.readline(), "begun\n")
    return lambda: psql.communicate("COMMIT;")


@scenario
def a_node_freezes_in_a_large_write(scene):
    """The lock makes the node freeze while its statement runs.  That statement then meets a newer version of the head."""
    server = Postgres(scene)
    a, b = (start(scene, name, alone_config(scene, f"{server.conninfo} application_name={name}")) for name in "ab")
    commit = begin(scene, server, "BEGIN; UPDATE hardtack_head SET n = n")
    with open(scene.write("value", "x" * 900000)) as value:
        scene.spawn(scene.program, "kv", "put", "large", "-", "-t", "50s", "--node", "unix:" + b.socket, stdin=value, log="put.log")
    until("the write waits", lambda: server.rows("SELECT 1 FROM pg_stat_activity WHERE application_name = 'b' AND wait_event_type = 'Lock'"))
    b.signal(signal.SIGSTOP)
    commit()
    put(a, "small")
    b.signal(signal.SIGCONT)
    equal(get(b, "small"), "x")
    equal("is not in the log" in a.log() + b.log(), False)


@scenario
def the_result_of_a_write_does_not_grow_with_its_ids(scene):
    server = Postgres(scene)
    url = server.pooler()
    node = start(scene, "a", f"[postgres main]\nurl = {url}\ntypes = tally\n[security]\ncookie_file = {scene.make_cookie()}\n",
                 "--entities-alone", "--load", scene.plugin("entity"))
    server.conninfo = url + " dbname=pgbouncer"

    def change():
        run_load(node, "tally/" + "x" * 200, 128, "Add", callers=128, calls=1280)
        totals = dict(line.split("|") for line in server.sql("SHOW TOTALS").splitlines())
        return int(totals["total_server_bytes"]) - 800 * int(totals["total_xact_count"])

    before = change()
    equal(max(change() - before, 50 * 1280), 50 * 1280, "bytes, without the fixed part of each transaction")


@scenario
def the_server_watches_the_socket(scene):
    """The values themselves cannot be read on a Unix socket."""
    server = Postgres(scene)
    node = start(scene, "a", alone_config(scene, server.conninfo))
    server.sql("CREATE FUNCTION made() RETURNS text LANGUAGE sql AS"
               " $$ SELECT string_agg(name, ' ' ORDER BY name) FROM pg_settings WHERE source = 'session' AND name LIKE 'tcp%' $$;"
               "ALTER TABLE hardtack_log ADD made text; ALTER TABLE hardtack_log ALTER made SET DEFAULT made()")
    put(node, "motd")
    equal(server.rows("SELECT made FROM hardtack_log ORDER BY n DESC LIMIT 1"), [["tcp_keepalives_idle tcp_keepalives_interval tcp_user_timeout"]])


@scenario
def a_role_that_cannot_read_the_settings(scene):
    server = Postgres(scene)
    server.sql("CREATE ROLE shop LOGIN; GRANT CREATE ON SCHEMA public TO shop; REVOKE SELECT ON pg_settings FROM PUBLIC")
    put(start(scene, "a", alone_config(scene, server.conninfo + " user=shop")), "motd")


@scenario
def statements_stay_cheap_beside_a_long_transaction(scene):
    server = Postgres(scene)
    server.sql("CREATE EXTENSION pg_stat_statements")
    server.sql("ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements")
    server.do("crash")
    server.do("start")
    node = start(scene, "a", alone_config(scene, server.conninfo), "--load", scene.plugin("entity") + ":none")

    def pages():
        """Returns the mean for a poll, and for an append."""
        server.sql("SELECT pg_stat_statements_reset()")
        run_load(node, "key", 1, "Put", callers=1, calls=100)
        get(node, "key0")
        return [row[0] for row in server.rows("SELECT sum(shared_blks_hit + shared_blks_read) / sum(calls) FROM pg_stat_statements"
                                              " WHERE query ~ '^WITH site' GROUP BY query ~ 'INSERT' ORDER BY query ~ 'INSERT'")]

    before = pages()
    begin(scene, server, "BEGIN ISOLATION LEVEL REPEATABLE READ")
    server.sql("DO $$ DECLARE at tid := (SELECT ctid FROM hardtack_head); BEGIN FOR i IN 1..6000 LOOP"
               " UPDATE hardtack_head SET n = n WHERE ctid = at RETURNING ctid INTO at; END LOOP; END $$")
    after = pages()
    equal([new < old + 20 for old, new in zip(before, after, strict=True)], [True, True], f"{before} pages, and then {after}")


def run_script(url):
    """Returns the warnings of postgres.sql, which must not wait for a lock."""
    done = subprocess.run(["psql", "-X", url, "--set=role=postgres", "-c", "SET lock_timeout = 1", "--file", ROOT / "config/postgres.sql"],
                          capture_output=True, text=True, check=False)
    equal(done.returncode, 0, done.stderr)
    return done.stderr


@scenario
def the_script_locks_nothing_that_exists(scene):
    server = Postgres(scene)
    run_script(server.conninfo)
    names = server.sql("SELECT string_agg(relname, ',') FROM pg_class WHERE relname LIKE 'hardtack%' AND relkind IN ('r', 'v')")
    begin(scene, server, f"BEGIN; LOCK {names} IN ROW EXCLUSIVE MODE")
    equal(run_script(server.conninfo), "")


@scenario
def tables_in_a_later_schema(scene):
    server = Postgres(scene)
    server.sql("CREATE SCHEMA staging")

    def url(path):
        return f"{server.conninfo} options=-csearch_path={path}"

    def said(node):
        return [node.log().count(event) for event in ("HT-KV-CREATED", "HT-POSTGRES-SCHEMA")]

    live = start(scene, "live", alone_config(scene, server.conninfo))
    put(live, "motd", "live")
    equal(said(live), [1, 0])
    live.run("backup", "backup")
    contains(run_script(url("staging,public")), "schema public, and not in staging")
    contains(scene.run("kv", "restore", "backup", url("staging,public"), code=1).err, "schema public, and not in staging")
    for first in ("staging", "misspelt"):
        node = start(scene, first, alone_config(scene, url(first + ",public")))
        equal((get(node, "motd"), said(node)), ("live", [0, 2]))  # The store and the type have a line each.
        contains(node.log(), "schema=public first=" + first)
    equal(said(start(scene, "apart", alone_config(scene, url("STAGING")))), [1, 0])
