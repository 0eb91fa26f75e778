# SPDX-License-Identifier: Apache-2.0
"""Nodes that use the store through one follower: a gateway, and a node that access rules restrict."""
import http.client
import json

from harness import LIMIT_S, contains, equal, scenario, until
from harness.store import FAST, Store

ROLE = """
[role edge]
names = *
cookie_file = edge-cookie
deny_user = yes
[allow edge]
role = edge
targets = see group:* scope=hardtack.kv, send hardtack.raft.kv method=HtKvAsk
"""


def web(node, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", node.gateway, timeout=LIMIT_S)
    try:
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body))
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def lead(store, index):
    node = store.nodes[index]
    until(node.name + " leads",
          lambda: store.leader() == index or node.run("raft", "transfer", node.full, code=None).code == 0)


@scenario
def gateway(scene):
    store = Store(scene)
    options = [*FAST, "--gateway-port", "any", "--gateway-public"]
    alone = scene.node("alone", *options, "hardtack.kv")
    until("a gateway without its store is not ready", lambda: web(alone, "/readyz")[0] == 503)
    equal(web(scene.node("other", *options, "calculator"), "/readyz")[0], 200)

    front = scene.node("front", *options, "hardtack.kv", "--connect", store.nodes[3].address())
    until("the gateway is ready", lambda: web(front, "/readyz")[0] == 200)
    for index in store.nodes:
        lead(store, index)
        equal(web(front, "/call/hardtack.kv/Put", {"key": "leader", "text": f"n{index}"})[0], 200)
        contains(web(front, "/call/hardtack.kv/Get", {"key": "leader", "as_text": True})[1], f"n{index}")
    equal(list(front.peers()), [store.nodes[3].full])

    store.nodes[3].kill()
    front.logged("HT-KV-UNREACHABLE")
    equal(web(front, "/readyz")[0], 503)
    store.start(3)
    until("the gateway is ready again", lambda: web(front, "/readyz")[0] == 200)


@scenario
def gateway_for_entities(scene):
    """Only a host or a setting shows that a name with a slash means an entity, and so needs the store."""
    options = [*FAST, "--gateway-port", "any", "--gateway-public", "tally/*"]
    plain = scene.node("plain", *options)
    alone = scene.node("alone", *options, "--entities-alone", "--load", scene.plugin("entity"))
    host = scene.node("host", *options, "--load", scene.plugin("entity"))
    front = scene.node("front", *options, "--connect", host.address())
    told = scene.node("told", *options, "--gateway-needs-entities")
    for node in host, front, told:
        until(node.name + " is not ready", lambda node=node: web(node, "/readyz")[0] == 503)
    for node in plain, alone:
        equal(web(node, "/readyz")[0], 200)

    member = Store(scene, size=1).nodes[1]
    for node in front, told:
        node.run("connect", member.address())
        until(node.name + " is ready", lambda node=node: web(node, "/readyz")[0] == 200)


@scenario
def access_rules(scene):
    """The role may read but not write, whichever member leads."""
    scene.run("cookie", "-o", scene.path("edge-cookie"))
    store = Store(scene, size=2, settings=ROLE)
    lead(store, 1)
    store.nodes[1].run("kv", "put", "key", "as it was")
    edge = scene.node("edge", *FAST, "--cookie-file", scene.path("edge-cookie"), "--connect", store.nodes[2].address())
    equal(edge.run("kv", "get", "key").out, "as it was\n")
    contains(edge.run("kv", "put", "key", "changed", code=None).err, "access rules")
    store.nodes[2].logged("HT-NODE-DENIED")
    equal(store.nodes[1].run("kv", "get", "key").out, "as it was\n")
