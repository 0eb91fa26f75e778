# SPDX-License-Identifier: Apache-2.0
"""`hardtack top` that is started after something has happened."""
import json
import os
import re
import signal

from harness import contains, equal, named_scenario, scenario, until


def concerns(screen):
    """Returns the rows of the first table, if that is the list of what needs attention."""
    header, *rows = screen.split("\n\n")[1].splitlines()
    return [tuple(re.split("  +", row)) for row in rows] if header.startswith("NEEDS ATTENTION") else []


@scenario
def top_after_a_death(scene):
    """The node that has accepted the links misses the one that was killed, but not the one that has left."""
    a = scene.node("a")
    killed, leaves = (scene.node(name, "--connect", a.address()) for name in "bc")
    a.sees(killed, leaves)
    leaves.stop()
    killed.kill()
    a.logged(f'event=HT-NODE-DOWN name="{killed.full}"')
    a.sees()
    screen = a.run("top", "--once").out
    contains(screen, "1 of 2 nodes up")
    equal(concerns(screen), [(f"{killed.full} is down", f"hardtack why {killed.full}")])


@scenario
def top_puts_concerns_first(scene):
    """A node that is not ready comes before a crash, and a healthy cluster has no such list."""
    a = scene.node("a", "--isolate", "--load", scene.plugin("faulty"))
    b = scene.node("b", "--connect", a.address(), "--load", scene.plugin("faulty"))
    a.sees(b)
    equal(concerns(a.run("top", "--once").out), [])
    b.run("call", f"{b.full}:faulty", "Fault", "[]")
    a.run("call", f"{a.full}:faulty", "Null", "[]", code=None)
    a.logged("event=HT-SUBPROCESS-CRASHED")
    equal(concerns(a.run("top", "--once").out), [
        (f"{b.full} is not ready", "it feels ill"),
        (f"faulty_plugin has crashed on {a.full}", f"hardtack subprocesses faulty_plugin, on {a.full}")])
    contains(b.run("status").out, "not ready    it feels ill")


@named_scenario("top_names_children_that_wait")
@named_scenario("top_names_children_that_wait_in_a_subprocess", "--isolate")
def children_wait(scene, *isolate):
    tally = os.path.join(scene.build, "examples/demo/tally_plugin.so")
    a = scene.node("a", *isolate, "--load", tally + ":supervise")

    def now():
        return concerns(a.run("top", "--once", "--interval", "200ms").out)

    until("top says so", lambda: now() == [(f"tally.supervisor on {a.full} cannot start children", "1 waiting")])
    scene.node("b", "--load", tally, "--connect", a.address())
    until("the child runs", lambda: now() == [])


@scenario
def top_has_the_labels_of_a_subprocess(scene):
    """The actor with the backlog has no name, and its parent has never heard of it."""
    a = scene.node("a", "--isolate", "--load", scene.plugin("trouble"))
    a.run("call", "planter", "Backlog", "[]")
    (listed,) = a.run("actors", "--json", "--match", "*alice*").json()

    def fullest():
        rows = a.run("top", "--once", "--json", "--interval", "200ms").json()["by_mailbox"]
        return [[row["actor"][key] for key in ("ref", "label", "subprocess")] for row in rows[:1]]

    until("top lists it", lambda: fullest() == [[listed["ref"], "<b>alice</b>", "trouble_plugin"]])

    def cpu():
        rows = a.run("status", "--json").json()["metrics"]
        return [row["value"] for row in rows if row["name"] == "process_cpu_seconds_total" and row["labels"]]

    # A call costs the process some time.  Its own report of that comes only once a second.
    until("the process has reported", cpu)
    for _ in range(3):
        before = cpu()
        a.run("call", "planter", "Backlog", "[]")
        equal(cpu() > before, True, "its CPU time has grown")

    # The node still answers, and has the actors that it knows itself.
    pid = a.run("subprocesses", "--json").json()["subprocesses"][0]["pid"]
    os.kill(pid, signal.SIGSTOP)
    try:
        look = a.run("call", f"{a.full}:hardtack.admin", "Look", '{"actors": 20}').json()
    finally:
        os.kill(pid, signal.SIGCONT)
    equal([row["subprocess"] for row in look["by_handled"] if row["name"] == "planter"], ["trouble_plugin"])


@scenario
def top_counts_what_links_refuse(scene):
    """The mailbox of the stalled actor fills up, so the node of the sender refuses further casts."""
    a = scene.node("a")
    b = scene.node("b", "--connect", a.address(), "--load", scene.plugin("trouble"))
    a.sees(b)
    b.run("call", "planter", "Backlog", "[]")
    (stalled,) = b.run("actors", "--json", "--match", "*alice*").json()
    until("a cast is refused", lambda: not a.run("cast", stalled["ref"], "Stall", "--raw", "-", stdin=b"x" * 900000, code=None).ok)
    (link,) = a.run("nodes", "--json").json()
    equal(link["full_refused"] > 0, True, link)
    contains(a.run("top", "--once", "--interval", "200ms").out, f" dropped, {link['full_refused'] + link['outbox_refused']} refused\n")


@named_scenario("top_counts_the_queues_of_a_peer", "--kv-directory", "store", "--kv-bootstrap")
@named_scenario("top_counts_the_queues_of_a_peer_that_is_alone", "--entities-alone")
def queues_of_a_peer(scene, *storage):
    """The node that top is connected to can call the queues itself in the first case, and must relay the calls in the second."""
    host = scene.node("host", "--load", scene.plugin("mail") + ":host", *storage)
    front = scene.node("front", "--connect", host.address())
    host.sees(front)
    host.run("call", "hardtack.jobs/lonely", "Add", '{"service": "Mailer", "method": "Send"}')
    until("top says so", lambda: concerns(front.run("top", "--once", "--interval", "200ms").out) == [("queue lonely has no worker", "1 job")])


@scenario
def top_wakes_no_idle_queue(scene):
    """Each queue that is awake adds to its host's memory and metrics, and a host of 0.13.0 with too many is called silent."""
    options = ("--load", scene.plugin("mail") + ":host", "--kv-directory", "store", "--kv-bootstrap")
    host = scene.node("host", *options)
    host.run("call", "hardtack.jobs/lonely", "Add", '{"service": "Mailer", "method": "Send"}')
    host.run("entities", "import", "hardtack.jobs", stdin=b'{"id": "idle", "state": {"last_ticket": "1"}}\n')
    until("top says so", lambda: concerns(host.run("top", "--once", "--interval", "200ms").out) == [("queue lonely has no worker", "1 job")])
    metrics = host.run("status", "--json").json()["metrics"]
    equal([m["labels"] for m in metrics if m["name"] == "hardtack_jobs_waiting"], ['queue="lonely"'])


@scenario
def a_restricted_dashboard_asks_for_the_queues_once(scene):
    """The hub has entities but no job queues, so the refusal to list those is no concern."""
    scene.run("cookie", "-o", "edge-cookie")
    rules = "[role edge]\ncookie_file = edge-cookie\nnames = edge@*\n[allow edge]\nrole = edge\ntargets = send hardtack.admin, send hardtack.users\n"
    hub = scene.node("hub", "--cookie-file", scene.make_cookie(), "--entities-alone", "--load", scene.plugin("entity"),
                     config=scene.write("hub.conf", rules))
    edge = scene.node("edge", "--cookie-file", "edge-cookie", "--connect", hub.address(), "--gateway-port", "any", "--dashboard", "local")
    hub.sees(edge)
    view = {"tick": "0"}
    for _ in range(3):
        view = edge.run("call", "hardtack.dashboard", "View", json.dumps({"after": view["tick"]})).json()
    equal([node["state"] for node in view["nodes"]], ["up", "up"])
    equal(view.get("concerns", []), [])
    equal(hub.peers()[edge.full]["dropped"], 1)
