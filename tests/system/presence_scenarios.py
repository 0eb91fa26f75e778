# SPDX-License-Identifier: Apache-2.0
"""A field that is not set means the same on both sides: the defaults of proto2, and proto3's `optional`."""
import json
import os

from forms_scenarios import request
from harness import ROOT, contains, equal, scenario
from json_scenarios import INCLUDE, python_with_protobuf, run

SOURCES = ROOT / "tests/system/presence"
DEFAULTS = {"active": True, "limit": -10, "currency": "EUR", "rate": 1.5, "size": "SMALL", "plain": 0}
ZEROS = {"discount": 0, "note": ""}
CONFIG = """
[kv]
directory = data
members = a@test
[gateway]
address = 127.0.0.1
port = any
public = item/*
[subprocess shop]
plugin = item.so
probation = off
"""


def build(scene, label):
    scene.write("item.proto", (SOURCES / "item.proto").read_text(encoding="utf-8").replace("optional", label))
    run(scene, "protoc", "-I.", f"-I{SOURCES}", f"--plugin={ROOT}/cmake/protoc-gen-hardtack", "--hardtack_out=.", "--python_out=.",
        "item.proto", "terms.proto")
    run(scene, "cc", "-shared", "-fPIC", "-I.", "-I" + INCLUDE, "-I" + scene.build, "-o", "item.so",
        SOURCES / "item.c", "item.pb-c.c", "terms.pb-c.c", "-lprotobuf-c")
    os.chmod(scene.path("item.so"), 0o700)


def start(scene, label="optional"):
    build(scene, label)
    return scene.node("a", "--cookie-file", scene.make_cookie(), config=scene.write("a.conf", CONFIG))


def put(node, name, fields):
    return node.run("call", name, "Put", json.dumps(fields)).json()


def exported(node, name):
    return node.run("entities", "export", name).json()["state"]


@scenario
def declared_defaults_reach_callers(scene):
    node = start(scene)
    equal(put(node, "item/1", {"terms": {}}), {"terms": DEFAULTS})
    equal(json.loads(request(node, "/call/item/1/Put", body="{}")[1]), {"terms": DEFAULTS})
    equal(json.loads(request(node, "/call/item/1/Put?json=canonical", body="{}")[1]), {"terms": {}})
    equal(exported(node, "item/1"), {"terms": {}})
    contains(node.run("entities", "state", "item/1").out, "EUR")
    equal(put(node, "item/1", {"terms": {"active": False}}), {"terms": {**DEFAULTS, "active": False}})


@scenario
def python_sees_defaults_and_presence(scene):
    python, node = python_with_protobuf(), start(scene)
    run(scene, "env", f"PYTHONPATH={scene.dir}:{scene.build}/python", python, SOURCES / "caller.py",
        node.address(), scene.cookie, json.dumps(DEFAULTS))


@scenario
def a_stored_field_becomes_optional(scene):
    node = start(scene, label="")
    equal(put(node, "item/old", {"discount": 5}), {"discount": 5, "note": ""})
    build(scene, "optional")
    upgrade = node.run("upgrade", "shop")
    contains(upgrade.out + upgrade.err, "the field note has become optional")
    equal(put(node, "item/old", {}), {"discount": 5})

    equal(put(node, "item/new", {}), {})
    equal(put(node, "item/new", ZEROS), ZEROS)
    node.run("upgrade", "shop")  # The entities must load their states again.
    equal(put(node, "item/new", {}), ZEROS)
    equal(json.loads(request(node, "/call/item/new/Put?json=canonical", body="{}")[1]), ZEROS)
    equal(exported(node, "item/new"), ZEROS)
