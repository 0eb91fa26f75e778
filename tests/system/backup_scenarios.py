# SPDX-License-Identifier: Apache-2.0
"""`hardtack backup` through members, through other nodes, and on PostgreSQL alone."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

from harness import LIMIT_S, contains, equal, scenario, until
from harness.alone import alone_config
from harness.entities import Postgres
from harness.store import FAST, Network, Store

LARGE = "0123456789" * 70000  # It takes three pieces.
ROLES = """
[role reader]
names = *
cookie_file = reader
deny_user = yes
[allow reader]
role = reader
targets = see group:* scope=hardtack.kv, send hardtack.kv, send hardtack.raft.kv
[role keeper]
names = *
cookie_file = keeper
[allow keeper]
role = keeper
targets = admin, see group:* scope=hardtack.kv, send hardtack.kv, send hardtack.raft.kv
"""


def folder(scene):
    os.mkdir(scene.path("backups"))
    return Path(scene.path("backups"))


def restored(scene, file, program=None):
    """Returns a node whose store was restored from the file, by that program."""
    name = "from-" + file.name
    subprocess.run([program or scene.program, "raft", "restore", file, scene.path(name), name + "@test"], check=True, capture_output=True)
    return scene.node(name, "--kv-directory", scene.path(name), program=program)


def value(node, key):
    return node.run("kv", "get", key, "--raw").out


@scenario
def backup_through_any_node(scene):
    store, backups = Store(scene, size=2, network=Network()), folder(scene)
    leader, follower = store.nodes[store.leader()], store.nodes[store.follower()]
    outside = scene.node("outside", *FAST, "--connect", follower.address())
    leader.run("kv", "put", "large", "-", stdin=LARGE.encode())
    for node, member in (leader, leader), (follower, follower), (outside, follower):
        revision = leader.run("kv", "put", "last", node.name, "--json").json()["revision"]
        told = node.run("backup", backups / node.name, "--json").json()
        status = (backups / node.name).stat()
        equal((told["revision"], told["keys"], told["bytes"], status.st_mode & 0o777), (revision, 2, status.st_size, 0o600))
        member.logged("HtKvBackup")
    equal(sorted(os.listdir(backups)), ["n1", "n2", "outside"])
    copy = restored(scene, backups / "outside")
    equal((value(copy, "last"), value(copy, "large")), ("outside", LARGE))


@scenario
def backup_needs_the_right_on_each_node(scene):
    for role in "reader", "keeper":
        scene.run("cookie", "-o", scene.path(role))
    member, backups = Store(scene, size=1, settings=ROLES).nodes[1], folder(scene)
    nodes = {role: scene.node(role, "--cookie-file", scene.path(role), "--connect", member.address()) for role in ("reader", "keeper")}
    remote = ["backup", backups / "remote", "--node", member.address(), "--cookie-file"]
    contains(scene.run(*remote, scene.path("reader"), code=1).err, "only an administrator")
    contains(nodes["reader"].run("backup", backups / "passed", code=1).err, "reader@test is no administrator of n1@test")
    equal(os.listdir(backups), [])
    scene.run(*remote, scene.path("keeper"))
    nodes["keeper"].run("backup", backups / "passed")


@scenario
def a_failed_backup_leaves_nothing(scene):
    store, backups = Store(scene, size=1), folder(scene)
    member, lonely = store.nodes[1], scene.node("lonely")
    member.run("kv", "put", "large", "-", stdin=LARGE.encode())
    (backups / "old").write_text("precious")
    (backups / "link").symlink_to("nowhere")
    for name, cause in ("old", "exists"), ("link", "exists"), (".", "exists"), ("no/file", "No such"), ("x" * 300, "too long"):
        contains(member.run("backup", backups / name, code=1).err, cause)
    member.run("backup", "-", code=2)
    contains(member.run("backup", backups / "new", "--store", "other", code=1).err, 'no store "other"')
    contains(scene.run("backup", backups / "new", "--directory", store.directory(1), code=1).err, "stop the node")
    contains(scene.run("backup", backups / "new", "--directory", scene.path("none"), code=1).err, "there is no store")

    command = [scene.program, "backup", backups / "new", "--node"]
    cut = subprocess.run([shutil.which("prlimit"), "--fsize=300000", *command, "unix:" + member.socket], capture_output=True, text=True,
                         check=False, timeout=LIMIT_S)
    contains(cut.stderr, "too large")
    waiting = scene.spawn(*command, "unix:" + lonely.socket)
    until("the command waits for a store", lambda: lonely.metric("hardtack_store_requests_waiting"))
    waiting.terminate()
    equal(waiting.wait(LIMIT_S), -signal.SIGTERM)
    equal((sorted(os.listdir(backups)), (backups / "old").read_text()), (["link", "old"], "precious"))
    member.run("backup", backups / "new")  # The backup that was cut off gives way.


@scenario
def backup_rescues_a_damaged_log(scene):
    whole, backups = Path(scene.path("whole")), folder(scene)
    config = scene.write("only.conf", f"[security]\ncookie_file = {scene.make_cookie()}\n[kv]\ndirectory = {whole}\nsegment_bytes = 64KiB\n")
    node = scene.node("only", "--kv-bootstrap", config=config)
    node.run("kv", "put", "a", "in the snapshot")
    node.run("raft", "snapshot")
    node.run("kv", "put", "b", "in the first term")
    node.stop()
    old_meta = (whole / "meta").read_bytes()
    node.start(config=config)
    for key in "cde":  # Each of these writes goes into another file.
        node.run("kv", "put", key, key * 40000)
    node.run("kv", "put", "f", "the last record")
    contains(scene.run("backup", "--directory", whole, backups / "running", code=1).err, "its member is running")
    node.stop()
    (whole / "lock").unlink()
    _, middle, newest = sorted(path.name for path in whole.glob("log-0*"))
    last_record = (whole / newest).read_bytes().index(b"the last record")

    for name, damage, cause, keys in (
        ("missing", lambda copy: (copy / newest).unlink(), "the file is missing", "abcd"),
        ("cut", lambda copy: os.truncate(copy / newest, last_record), "cut short", "abcde"),
        ("empty", lambda copy: os.truncate(copy / newest, 0), "the head of the file", "abcd"),
        ("gap", lambda copy: (copy / middle).unlink(), "the file before this one", "abc"),
        ("term", lambda copy: (copy / "meta").write_bytes(old_meta), "an entry's term", "ab"),
        ("no-log", lambda copy: [path.unlink() for path in copy.glob("log-*")], "the file is missing", "a"),
    ):
        copy = Path(shutil.copytree(whole, scene.path(name)))
        damage(copy)
        before = {path: path.read_bytes() for path in copy.iterdir()}
        result = scene.run("backup", "--directory", copy, backups / name, code=1)
        contains(result.out, f"is written: {len(keys)} keys")
        contains(result.err, cause)
        contains(result.err, "later ones may be missing")
        contains(scene.run("backup", "--directory", copy, backups / name, code=1).err, "exists")
        contains(scene.run("raft", "verify", copy, code=1).err, cause)
        equal({path: path.read_bytes() for path in copy.iterdir()} == before, True)
        node = restored(scene, backups / name)
        equal("".join(key for key in "abcdef" if node.run("kv", "get", key, code=None).ok), keys)
        node.stop()

    contains(scene.run("backup", "--directory", whole, backups / "whole").out, "6 keys")
    for path in [*whole.glob("log-*"), *whole.glob("snap-*")]:
        path.unlink()
    contains(scene.run("backup", "--directory", whole, backups / "nothing", code=1).err, "nothing can be saved")
    equal((backups / "nothing").exists(), False)


@scenario
def backup_on_postgres_alone(scene):
    node = scene.node("alone", config=scene.write("alone.conf", alone_config(scene, Postgres(scene).conninfo, types="")))
    node.run("kv", "put", "large", "-", stdin=LARGE.encode())
    file = folder(scene) / "table"
    scene.node("outside", "--connect", node.address()).run("backup", file)
    equal(value(restored(scene, file), "large"), LARGE)
