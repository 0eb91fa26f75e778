# SPDX-License-Identifier: Apache-2.0
"""Messages that occur twice, and an Any in JSON, with the service of json/holder.c.  protobuf's library is the judge."""
import json
import os
from pathlib import Path

from forms_scenarios import gateway, request
from harness import Skipped, contains, equal, scenario, until
from harness.web import WebSocket
from json_scenarios import INCLUDE, KNOWN, SOURCES, python_with_protobuf, run
from postgres_scenarios import need_python

PUBLIC = "public = holder, box/*, subscribe group:news\nmessages_per_second = 100000\nmessages_burst = 100000\n"
URL = "type.googleapis.com/holder.Reason"
SPELLED = {"details": [{"@type": URL, "soldOut": "tea", "retry": "1.500s", "kind": "LATE"}]}
BYTES = "CgN0ZWESCAgBEIDKte4BGAE="
SEED = os.environ.get("JSON_SEED", "1")


def build_holder(scene):
    if not os.path.exists("/usr/include/" + KNOWN[0]):
        raise Skipped("needs libprotobuf-dev, for protobuf's own .proto files")
    protoc = ["protoc", "-I" + SOURCES, "-I/usr/include", "sample.proto", "holder.proto"]
    run(scene, *protoc, *KNOWN, "--c_out=.")
    run(scene, *protoc, "--python_out=.")
    run(scene, "cc", "-shared", "-fPIC", "-I.", "-I" + INCLUDE, "-I" + scene.build, "-o", "holder.so",
        SOURCES + "/holder.c", *map(str, Path(scene.dir).rglob("*.c")), "-lprotobuf-c")
    os.chmod(scene.path("holder.so"), 0o700)
    return scene.path("holder.so")


def canonical_echo(node):
    """Waits until the gateway has found the actor."""
    def attempt():
        status, text = request(node, "/call/holder/Echo?json=canonical&timeout_ms=30000", body=json.dumps(SPELLED))
        return status != 404 and (status, json.loads(text))

    equal(until("holder answers", attempt), (200, SPELLED))


def schema_of_any(node, query):
    def attempt():
        schemas = json.loads(request(node, "/openapi.json" + query)[1]).get("components", {}).get("schemas", {})
        return schemas.get("google.protobuf.Any")

    return until("the document has an Any", attempt, pause=0.2)


@scenario
def messages_that_occur_twice(scene):
    python = python_with_protobuf()
    need_python(scene)
    scene.make_cookie()
    node = gateway(scene, "a", PUBLIC, "--load", build_holder(scene))
    run(scene, "env", f"PYTHONPATH={scene.dir}:{scene.build}/python", python, "-B", SOURCES + "/twice.py",
        str(node.gateway), SEED, os.environ.get("JSON_COUNT", "200"))
    node.stop()


@scenario
def any_through_another_node(scene):
    """Only b declares types.  The gateway and the command line get them from its description."""
    python = python_with_protobuf()
    b = scene.node("b", "--load", build_holder(scene) + ":declare", "--cookie-file", scene.make_cookie())
    a = gateway(scene, "a", PUBLIC, "--connect", b.address())
    canonical_echo(a)
    run(scene, python, "-B", SOURCES + "/anys.py", str(a.gateway), SEED, os.environ.get("JSON_COUNT", "60"), scene.program, a.socket)
    plain, spelled = schema_of_any(a, "?json=canonical")["anyOf"]
    equal((list(plain["properties"]), spelled["required"]), (["typeUrl", "value"], ["@type"]))
    equal(list(schema_of_any(a, "")["properties"]), ["type_url", "value"])
    a.stop()
    b.stop()


@scenario
def any_from_subprocesses(scene):
    scene.make_cookie()
    node = gateway(scene, "a", PUBLIC + f"[subprocess c]\nplugin = {build_holder(scene)}\nargs = declare\n")
    subscriber = WebSocket(node.gateway, "/ws?json=canonical")
    equal(subscriber.ask(type="subscribe", to="group:news", msg_id="s")["type"], "ok")
    canonical_echo(node)
    equal(subscriber.get()["payload"], SPELLED)
    subscriber.close()
    node.stop()

    need_python(scene)
    scene.env["PYTHONPATH"] += ":" + scene.dir
    node = gateway(scene, "b", PUBLIC + f"[subprocess python]\nprogram = {python_with_protobuf()}\nargs = -B {SOURCES}/holder.py\n")
    canonical_echo(node)
    node.stop()


@scenario
def a_declaration_changes_nothing_that_is_stored(scene):
    plugin, store = build_holder(scene), "[kv]\ndirectory = kv\nbootstrap = yes\n"
    state = {"details": [{"type_url": URL, "value": BYTES}]}
    scene.make_cookie()

    def start(args):
        node = gateway(scene, "a", PUBLIC + store, "--load", f"{plugin}:{args}")
        until("box/one answers", lambda: node.run("call", "box/one", "Keep", "{}", code=None).ok)
        return node

    def forms(node):
        return node.run("kv", "ls", "--json", "hardtack/entity-form/").out

    node = start("entities")
    equal(node.run("call", "--canonical", "box/one", "Keep", json.dumps(state)).json(), {"details": [{"typeUrl": URL, "value": BYTES}]})
    equal(list(schema_of_any(node, "?json=canonical")["properties"]), ["typeUrl", "value"])
    before = node.run("entities", "export", "box").data
    equal(json.loads(before), {"id": "one", "state": state})
    stored = forms(node)
    contains(stored, "box")
    node.stop()

    node = start("entities,declare")
    equal(node.run("call", "--canonical", "box/one", "Keep", "{}").json(), SPELLED)
    equal((node.run("entities", "export", "box").data, forms(node)), (before, stored))
    node.run("entities", "import", "box", stdin=before.replace(b'"one"', b'"two"'))
    equal(json.loads(request(node, "/call/box/two/Keep?json=canonical&timeout_ms=30000", body="{}")[1]), SPELLED)
    # An import knows only the types of the stored form.
    line = json.dumps({"id": "three", "state": SPELLED}).encode()
    refusal = node.run("entities", "import", "box", stdin=line, code=1).err
    contains(refusal, 'an Any must be given as "type_url"')
    equal("declared" in refusal, False, refusal)
    node.stop()


@scenario
def a_cast_to_all_fails_if_a_member_is_full(scene):
    node = scene.node("a", "--load", scene.plugin("inspect"))
    node.run("cast", "worker", "Wait", "--raw", "00")
    until("the mailbox is full", lambda: not node.run("cast", "worker", "Put", "--raw", "00", code=None).ok)
    contains(node.run("cast", "group:crew", "Put", "--all", "--raw", "00", code=1).err, "2 members got the message, but others refused it")
