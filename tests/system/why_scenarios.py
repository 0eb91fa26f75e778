# SPDX-License-Identifier: Apache-2.0
"""The ways to name a node for `hardtack why`, and nodes that were only dialled."""
from harness import contains, equal, scenario, until
from postgres_scenarios import configuration


@scenario
def why_takes_a_short_name_or_an_address(scene):
    """Only a knows the address of b, so it tells the others the full name."""
    b = scene.node("b")
    a = scene.node("a", "--connect", b.address())
    c = scene.node("c", "--connect", a.address())
    c.sees(a)
    b.run("connect", c.address())
    a.sees(b, c)
    c.sees(a, b)

    def events(text):
        return {node: [event["text"] for event in reply["events"]] for node, reply in a.run("why", text, "--json").json().items()}

    for text in b.full, "b", b.address():
        equal(events(text), {a.full: ["connected"], c.full: ["connected"]}, text)
    b.stop()
    a.sees(c)
    contains(events("b")[a.full], "it has left")
    for text in "x", "b@", "b@tes", "127.0.0.1":
        contains(a.run("why", text).out, f"{a.full}: it has not met such a node")


@scenario
def why_does_not_guess_the_host(scene):
    a = scene.node("a")
    scene.node("b", "--connect", a.address())
    scene.node("other", "--name", "b", "--hostname", "elsewhere", "--connect", a.address())
    until("both are connected", lambda: len(a.peers()) == 2)
    contains(a.run("why", "b").out, f"{a.full}: it knows several such nodes")


@scenario
def why_has_the_error_of_a_node_that_was_only_dialled(scene):
    nameless, named = (f"127.0.0.1:{scene.reserve_port()}" for _ in range(2))
    a = scene.node("a", "--connect", nameless, config=configuration(scene, "a", f"[peer b]\naddress = {named}\nname = b@test\n"))
    for text, address in (nameless, nameless), (named, named), ("b@test", named), ("b", named):
        until(f"{text} has an error", lambda text=text, address=address: any(
            f"the last error at {address}: " in line and "refused" in line for line in a.run("why", text).out.splitlines()))
