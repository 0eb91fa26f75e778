# SPDX-License-Identifier: Apache-2.0
"""The command line explains its commands and its refusals, and waits for the host of an entity."""
import concurrent.futures

from harness import contains, equal, scenario, until


@scenario
def help_shows_a_command(scene):
    for names in ([], ["call"], ["kv"], ["kv", "get"], ["entities"], ["entities", "move"]):
        equal(scene.run("help", *names).out, scene.run(*names, "--help").out, names)
    contains(scene.run("help", "call").out, "hardtack call [OPTION...] TARGET METHOD")
    contains(scene.run("kv", "help", "get").out, "hardtack kv get [OPTION...]")
    contains(scene.run("help", "call", "--json").out, "hardtack call [OPTION...]")
    contains(scene.run("help", "help").out, "usage: hardtack COMMAND")


@scenario
def typos_get_a_suggestion(scene):
    for typed, meant in (("stauts", "status"), ("cal", "call"), ("NODES", "nodes"),
                         ("entites", "entities"), ("kv gte", "kv get"), ("help clal", "call")):
        contains(scene.run(*typed.split(), code=2).err, f"did you mean `hardtack {meant}`?")
    for typed in ("nonsense", "", "x" * 1000):
        contains(scene.run(typed, code=2).err, "`hardtack --help` lists them")


@scenario
def refusals_name_the_method(scene):
    a = scene.node("a")
    contains(a.run("call", "hardtack.admin", "Stauts", "--text", "x", "--json", code=1).json()["reason"],
             "no such method: Stauts")


@scenario
def call_waits_for_a_host(scene):
    plugin = scene.plugin("entity")
    a = scene.node("a", "--load", plugin + ":none", "--kv-directory", scene.path("kv"), "--kv-bootstrap")
    host = scene.node("host", "--load", plugin, "--connect", a.address())
    until("the entity answers", lambda: a.run("call", "tally/x", "Add", code=None).code == 0)
    host.stop()
    a.sees()
    contains(a.run("call", "never/x", "Add", code=1).err, 'no node hosts the type of "never/x"')
    contains(a.run("call", "tally/y", "Add", "-t", "1500ms", code=1).err, 'no node hosts the type of "tally/y"')

    def admin_messages():
        return next(row["handled"] for row in a.run("actors", "--json").json()
                    if "hardtack.admin" in str(row))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        polls, before = [], admin_messages()
        call = pool.submit(a.run, "call", "tally/y", "Add")

        def has_asked_again():
            polls.append(admin_messages())
            return call.done() or polls[-1] - before - len(polls) >= 3

        until("the command has asked for a host several times", has_asked_again)
        scene.node("other", "--load", plugin, "--connect", a.address())
        equal(call.result().json()["n"], 1)
