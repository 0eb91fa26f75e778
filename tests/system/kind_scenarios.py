# SPDX-License-Identifier: Apache-2.0
"""Spawning and supervising on real nodes, with the commands `hardtack kinds` and `hardtack spawn`."""
import os
import signal

from harness import contains, equal, named_scenario, scenario, until
from harness.subprocesses import built, configure


def tally(scene, name, *args, role="", **options):
    """Starts a node that offers the kind "tally", of which three may run, or that supervises one."""
    return scene.node(name, "--load", os.path.join(scene.build, "examples/demo/tally_plugin.so") + role, *args, **options)


def running(node):
    return {row["node"]: row["running"] for row in node.run("kinds", "--json").json()}


@scenario
def kinds_are_listed_and_spawned(scene):
    a = scene.node("a")
    b = tally(scene, "b", "--connect", a.address())
    until("a knows the kind", lambda: running(a) == {b.full: 0})
    ref = a.run("spawn", "tally", "--on", b.full, "--name", "mine", "[10]").out.strip()
    equal(a.run("call", ref, "Next", "[]").out, "{ok,11}\n")
    equal(a.run("call", "b@test:mine", "Next", "[]").out, "{ok,12}\n")

    contains(a.run("spawn", "tally", "--name", "mine", code=1).err, 'on b@test: the name "mine" is taken')
    contains(a.run("spawn", "tally", '{"x": 7}', code=1).err, "arguments do not fit")
    contains(a.run("spawn", "tally", "{", code=2).err, "no JSON")
    contains(a.run("spawn", "tally", "--name", "hardtack.kv", code=2).err, "must not")
    contains(a.run("spawn", "sally", code=1).err, "no known node offers")
    contains(a.run("kinds", "sally", code=1).err, 'no known node offers the kind "sally"')
    contains(a.run("spawn", "tally", "--on", a.full, code=1).err, "does not offer")
    equal(a.run("spawn", "tally", "--on", "c@test", "--json", code=1).json()["error"], "HT_ENOCONN")

    a.run("spawn", "tally")
    b.run("spawn", "tally")
    contains(a.run("spawn", "tally", code=1).err, "limit of 3")
    equal(a.run("kinds", "tally").out.split(), ["KIND", "NODE", "RUNNING", "LIMIT", "tally", b.full, "3", "3"])


@scenario
def kinds_with_a_typed_message_take_json(scene):
    a = scene.node("a", config=configure(scene, settings=f"program = {built(scene, 'classes_program')}"))
    b = scene.node("b", "--connect", a.address())
    until("b knows the kind", lambda: running(b) == {a.full: 0})
    b.run("spawn", "typed", '{"pid": 7}')
    b.run("spawn", "typed", '{"pid": 8}', "--on", a.full)
    equal(len(a.run("actors", "--match", "pid [78]").out.splitlines()), 3)
    contains(b.run("spawn", "typed", '{"pig": 7}', code=1).err, "do not fit hardtack.Ref")
    equal("HT-ACTOR-FAILED" in a.log(), False)


@named_scenario("kinds_child_moves_between_nodes")
@named_scenario("kinds_child_moves_between_subprocesses", "--isolate")
def child_moves(scene, *isolate):
    """The child outlives a killed node and a stopped one, but not its supervisor's node."""
    a = tally(scene, "a", *isolate, role=":supervise")
    a.logged("event=HT-SUPERVISOR-START")
    b = tally(scene, "b", *isolate, "--connect", a.address())
    until("the child runs on b", lambda: running(a) == {b.full: 1})
    c = tally(scene, "c", *isolate, "--connect", a.address())
    until("c offers the kind", lambda: running(a) == {b.full: 1, c.full: 0})
    b.kill()
    until("the child runs on c", lambda: running(a) == {c.full: 1})
    b.start("--load", os.path.join(scene.build, "examples/demo/tally_plugin.so"), *isolate, "--connect", a.address())
    c.stop()
    until("the child runs on b again", lambda: running(a) == {b.full: 1})
    a.kill()
    until("the child has ended", lambda: running(b) == {b.full: 0})


@scenario
def kinds_child_that_is_not_carried_is_restarted_after_an_upgrade(scene):
    a = tally(scene, "a", role=":supervise")
    b = tally(scene, "b", "--isolate", "--probation", "off", "--connect", a.address())
    until("the child runs", lambda: b.run("call", "tally", "Next", "[]", code=None).code == 0)
    b.run("upgrade", "tally_plugin")
    a.logged('noconnection="its subprocess has stopped"')
    until("a new child runs", lambda: b.run("call", "tally", "Next", "[]", code=None).out == "{ok,1}\n")


@scenario
def kinds_spawn_that_times_out_leaves_no_child(scene):
    a = scene.node("a", "--silence", "2m")
    b = tally(scene, "b", "--connect", a.address(), "--silence", "2m")
    a.sees(b)
    b.signal(signal.SIGSTOP)
    late = a.run("spawn", "tally", "--on", b.full, "--name", "late", "-t", "1s", code=None)
    b.signal(signal.SIGCONT)
    equal(late.code, 1)
    until("the name is free", lambda: a.run("spawn", "tally", "--on", b.full, "--name", "late", code=None).code == 0)
    until("only the second child counts", lambda: running(b) == {b.full: 1})


@named_scenario("kinds_obey_access_rules")
@named_scenario("kinds_obey_access_rules_in_a_subprocess", "--isolate")
def access_rules(scene, *isolate):
    edge = scene.path("edge")
    scene.run("cookie", "-o", edge)

    def allow(targets):
        return scene.write("a.conf", f"[role edge]\nnames = *\ncookie_file = {edge}\n[allow edge]\nrole = edge\ntargets = {targets}, deny user\n")

    def spawn(*args):
        return b.run("spawn", "tally", "--on", a.full, *args, code=None)

    a = tally(scene, "a", *isolate, "--cookie-file", scene.make_cookie(), config=allow("send *, send ref, see group:*"))
    dial = ("--cookie-file", edge, "--connect", a.address(), "--redial-max", "200ms")
    b = scene.node("b", *dial)
    b.sees(a)
    contains(spawn().err, "access rules forbid")

    allow("send hardtack.kind.tally method=Spawn")
    a.signal(signal.SIGHUP)
    until("it may spawn", lambda: spawn().code == 0)
    contains(spawn("--name", "billing").err, "access rules forbid")

    # A supervisor that may not link to its children must not fill the node with them.
    rules = "send hardtack.kind.tally, see group:tally scope=hardtack.kinds"
    allow(rules)
    a.signal(signal.SIGHUP)
    tally(scene, "c", *dial, role=":supervise")
    a.logged("the spawner may not link to the child")
    until("the child has ended", lambda: running(a) == {a.full: 1})
    allow(rules + ", stop tally")
    a.signal(signal.SIGHUP)
    until("the child runs", lambda: a.run("call", "tally", "Next", "[]", code=None).out == "{ok,2}\n")


@named_scenario("kinds_restricted_names_divert_no_call")
@named_scenario("kinds_restricted_names_divert_no_call_in_a_subprocess", "--isolate")
def restricted_names(scene, *isolate):
    """The host "a" restricts "edge".  "b" connects to "a" later, and "far" only ever to "x"."""
    cookie = scene.path("edge")
    scene.run("cookie", "-o", cookie)
    rules = scene.write("a.conf", f"[role edge]\nnames = *\ncookie_file = {cookie}\n[allow edge]\nrole = edge\ntargets = send hardtack.kind.tally, deny user\n")
    a = tally(scene, "a", *isolate, "--cookie-file", scene.make_cookie(), config=rules)
    edge = scene.node("edge", "--cookie-file", cookie, "--connect", a.address())
    x = scene.node("x", "--connect", a.address())
    a.sees(edge, x)
    edge.sees(a)
    x.sees(a)

    def spawn(by, on, name, first, code=0):
        return by.run("spawn", "tally", "--on", on.full, "--name", name, f"[{first}]", code=code)

    def owner(node, target):
        """The tallies begin at different thousands."""
        result = node.run("call", target, "Next", "[]", code=None)
        return int(result.out.strip("{ok,}\n")) // 1000 if result.code == 0 else None

    for name in ("global:leader", ":billing", "group:workers", "a:billing", "x:billing", "other@host:billing"):
        contains(spawn(edge, a, name, 0, code=1).err, "a restricted node may not choose")
    spawn(edge, a, "b:billing", 1000)
    spawn(edge, a, "far:billing", 2000)
    until("x finds the children", lambda: (owner(x, "b:billing"), owner(x, "far:billing")) == (1, 2))

    b = tally(scene, "b", "--connect", a.address())
    far = tally(scene, "far", "--connect", x.address())
    a.sees(edge, x, b)
    x.sees(a, far)
    equal((owner(a, "b:billing"), owner(x, "far:billing")), (None, None))
    spawn(b, b, "billing", 3000)
    spawn(far, far, "billing", 4000)
    until("the nodes' own actors answer", lambda: (owner(a, "b:billing"), owner(x, "far:billing")) == (3, 4))
    equal(owner(a, f"{a.full}:b:billing"), 1)

    b.stop()
    a.sees(edge, x)
    equal(owner(a, "b:billing"), None, "while b is away")
    contains(spawn(edge, a, "b:other", 0, code=1).err, "a restricted node may not choose")
    spawn(x, a, "b:trusted", 5000)
    equal(owner(a, "b:trusted"), 5)
