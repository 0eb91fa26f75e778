# SPDX-License-Identifier: Apache-2.0
"""Runs the access rules of docs/security.md and of the sample configuration.  The scenarios read them from those files."""
import json
import re

from harness import ROOT, contains, equal, named_scenario, scenario, until, web

PAGE = (ROOT / "docs/security.md").read_text()
SAMPLE = (ROOT / "config/hardtack.conf").read_text()
STORE = "[kv]\ndirectory = kv\nbootstrap = yes\n"
GATEWAY = "[gateway]\naddress = 127.0.0.1\nport = any\n"
DESCRIBE = re.search(r"makes calls in JSON.* needs `([^`]+)`", PAGE)[1]
SUM = '{"a": 2, "b": 3}'


def table():
    """Maps each row of the page's table of rights to its targets."""
    lines = re.search(r"\| a restricted node that .*\n.*\n((?:\|.*\n)+)", PAGE)[1].splitlines()
    rows = dict(line.strip("| ").split(" | ") for line in lines)
    first = next(iter(rows.values()))
    return {what: needs.replace("the first row", first).replace("`", "") for what, needs in rows.items()}


def sample(section):
    """Returns the example values of a section of the sample."""
    text = re.search(rf"^#\[{section}\]\n(?:.+\n)+", SAMPLE, re.MULTILINE)[0]
    return dict(re.findall(r"^#(\w+) = (.*)", text, re.MULTILINE))


def start(scene, name, text="", cookie="cookie", hub=None, certified=False):
    scene.make_cookie()
    head = f"[node]\nthreads = 1\n[limits]\nsilence = 1m\n[entities]\nlease = 1m\n[security]\ncookie_file = {cookie}\n"
    if certified:
        scene.run("cert", "node", "ca", name + "@test")
        head += f"encryption = tls\ntls_cert_file = ca/{name}@test.pem\ntls_key_file = ca/{name}@test.key\ntls_ca_file = ca/ca.pem\n"
    if hub:
        head += f"[peer hub]\naddress = {hub.address()}\n"
    node = scene.node(name, config=scene.write(name + ".conf", head + text))
    if hub:
        until(f"{name} sees the hub", lambda: hub.full in node.peers())
    return node


def role(scene, name, targets, names="*"):
    scene.run("cookie", "-o", name)
    deny_user = "no" if "hardtack.users" in targets else "yes"
    return f"[role {name}]\ncookie_file = {name}\nnames = {names}\ndeny_user = {deny_user}\n[allow {name}]\nrole = {name}\ntargets = {targets}\n"


def plugin(scene, name):
    return f"[plugin {name}]\npath = {scene.plugin(name)}\n"


def check_reader(hub, node):
    def write_is_refused():
        node.run("kv", "put", "motd", "Avast", "-t", "200ms", code=1)
        return f'HT-NODE-DENIED name="{node.full}" as=role verb=send what="hardtack.raft.kv HtKvWrite"' in hub.log()

    hub.run("kv", "put", "motd", "Ahoy")
    until("the hub refuses a write", write_is_refused)
    contains(node.run("kv", "get", "motd").out, "Ahoy")


def check_edge(hub, edge):
    """The rules of both examples are for a node that calls the calculators and reads the store."""
    contains(edge.run("call", "group:calculators", "Add", SUM).out, "5")
    check_reader(hub, edge)


def reaches_entity(node):
    until(f"{node.name} calls the entity", lambda: web.call(node.gateway, "tally/1/Add", "{}")[0] == 200)


@scenario
def first_example_of_the_page(scene):
    scene.run("cert", "ca", "ca")
    scene.run("cookie", "-o", "edge")
    example = re.search(r"```ini\n(\[role edge\].*?)```", PAGE, re.DOTALL)[1].replace("/etc/hardtack/edge-cookie", "edge")
    example += re.search(r"(\[allow desk\].*?)```", PAGE, re.DOTALL)[1]
    hub = start(scene, "hub", f"{example}[allow json]\nrole = edge\ntargets = {DESCRIBE}\n{STORE}{plugin(scene, 'calculator')}", certified=True)
    check_edge(hub, start(scene, "edge-1", cookie="edge", hub=hub, certified=True))

    for name, code in ("guest@desk", 1), ("ops-ann@desk", 0):
        scene.run("cert", "node", "ca", name)
        scene.run("stop", "calculator", "--node", hub.address(), "--cookie-file", "cookie",
                  "--tls-cert", f"ca/{name}.pem", "--tls-key", f"ca/{name}.key", "--tls-ca", "ca/ca.pem", code=code)


@scenario
def rules_of_the_sample_for_nodes(scene):
    rules = role(scene, "edge", f"{sample('allow example')['targets']}, {DESCRIBE}", sample("role example")["names"])
    hub = start(scene, "hub", rules + STORE + plugin(scene, "calculator"))
    check_edge(hub, start(scene, "lamp-1", cookie="edge", hub=hub))
    contains(scene.run("status", "--node", hub.address(), "--cookie-file", "edge", code=None).err, "the setting names")


@scenario
def rules_of_the_sample_for_web_clients(scene):
    clients = sample("clients example")
    scene.run("token", "key", "-o", "token.key")
    hub = start(scene, "hub", f"{GATEWAY}token_key_file = token.key\npublic = {sample('gateway')['public']}\n"
                f"[clients example]\nclaim = {clients['claim']}\ntargets = {clients['targets']}\n{plugin(scene, 'calculator')}")
    token = scene.run("token", "issue", "--key-file", "token.key", "--user", "ann", "--claim", clients["claim"]).out.strip()
    equal(web.call(hub.gateway, "calculator/Add", SUM)[0], 200)
    equal(web.WebSocket(hub.gateway).ask(type="subscribe", to="group:news", msg_id="1")["type"], "ok")
    for target, body in ("group:calculators/Add", SUM), ("hardtack.admin/Stop", json.dumps({"target": {"name": "calculator"}})):
        equal(web.call(hub.gateway, target, body)[0], 401)
        equal(web.call(hub.gateway, target, body, {"Authorization": "Bearer " + token})[0], 200)


@scenario
def rows_for_the_store(scene):
    rows = table()
    equal(list(rows), ["reads the store", "calls entities, as a gateway does", "writes keys and takes locks", "hosts entities"],
          "the rows that the scenarios run")
    hub = start(scene, "hub", role(scene, "reader", rows["reads the store"]) + role(scene, "writer", rows["writes keys and takes locks"]) + STORE)
    reader, writer = (start(scene, name, cookie=name, hub=hub) for name in ("reader", "writer"))
    check_reader(hub, reader)
    writer.run("kv", "put", "motd", "Avast")
    contains(writer.run("kv", "get", "motd").out, "Avast")
    writer.run("kv", "cas", "lock", "mine", "--absent", "--ttl", "1m")
    contains(writer.run("kv", "get", "hardtack/entity-state/cart/bob", code=1).err, "denied")


@named_scenario("rows_for_entities_with_a_member_as_host", False)
@named_scenario("rows_for_entities_with_a_restricted_host", True)
def rows_for_entities(scene, is_restricted):
    """The gateway and the host are linked to the hub alone, which hosts nothing."""
    rows = table()
    rules = role(scene, "edge", f"{rows['calls entities, as a gateway does']}, {DESCRIBE}") + role(scene, "host", rows["hosts entities"])
    gateway = GATEWAY + "public = tally/*\n"
    hub = start(scene, "hub", rules + STORE + gateway)
    start(scene, "host", plugin(scene, "entity"), "host" if is_restricted else "cookie", hub)
    reaches_entity(hub)
    reaches_entity(start(scene, "edge", gateway, "edge", hub))
