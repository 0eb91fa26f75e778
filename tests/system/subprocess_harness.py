# SPDX-License-Identifier: Apache-2.0
"""Nodes that run faulty_plugin.c in a subprocess named "shop"."""
import hashlib
import json
import os
import re
import subprocess

from harness import LIMIT_S, Node, Skipped, equal, until

NO_CORE = ["prlimit", "--core=0"]
MARKER = b"FAULTY:1:works..."


def is_sanitized(scene):
    with open(scene.program, "rb") as program:
        return re.search(b"__[at]san_init", program.read()) is not None


def built(scene, name):
    path = os.path.join(scene.build, "tests/system", name)
    if not os.path.exists(path):
        raise Skipped(name + " is not built")
    return path


def put(scene, data, name="shop.so"):
    """Overwrites the file in place, as cp does, and returns its hash."""
    with open(scene.path(name), "wb") as out:
        out.write(data)
    os.chmod(scene.path(name), 0o755)
    return hashlib.sha256(data).hexdigest()


def code(scene, version=1, mode="works", source=None):
    with open(source or scene.plugin("faulty"), "rb") as plugin:
        return plugin.read().replace(MARKER, f"FAULTY:{version}:{mode}".encode().ljust(len(MARKER), b"."))


def install(scene, version=1, mode="works", name="shop.so"):
    return put(scene, code(scene, version, mode), name)


def configure(scene, name="a", settings="plugin = shop.so", more=""):
    return scene.write(name + ".conf", f"[security]\ncookie_file = {scene.make_cookie()}\n"
                       + (f"[subprocess shop]\n{settings}\n" if settings else "") + more)


def expect_faults(scene):
    """A sanitizer's report of the plugin's bugs would count as a failure of the scenario."""
    for options in ("ASAN_OPTIONS", "TSAN_OPTIONS"):
        scene.env[options] = os.environ.get(options, "") + ":handle_segv=0:handle_sigfpe=0"
    scene.env["TSAN_OPTIONS"] += ":report_signal_unsafe=0:atexit_sleep_ms=0"


def start(scene, *args, name="a", settings="plugin = shop.so", more=""):
    if not os.path.exists(scene.path("shop.so")):
        install(scene)
    expect_faults(scene)
    return scene.node(name, *args, config=configure(scene, name, settings, more), prefix=NO_CORE)


def refused_start(scene, *args):
    """Returns what a node that does not start has printed."""
    result = subprocess.run([*NO_CORE, *Node(scene, "a").command(*args)], capture_output=True, text=True,
                            timeout=LIMIT_S, env=scene.env, cwd=scene.dir, check=False)
    equal(result.returncode, 1, "the exit status after " + result.stderr)
    return result.stderr


def call(node, method, actor="faulty"):
    return bytes.fromhex(node.run("call", "--raw", "00", actor, method).out.split()[-1]).decode()


def failure(node, method, actor="faulty"):
    return node.run("call", "--raw", "00", actor, method, code=1).err


def in_background(node, command, *args):
    process = subprocess.Popen([node.scene.program, command, "-t", "50s", "--node", "unix:" + node.socket, *args],
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=node.scene.env)
    node.scene.cleanups.append(lambda: (process.kill(), process.wait(), process.stdout.close()))
    return process


def outcome(process):
    return process.stdout.read(), process.wait(LIMIT_S)


def shop(node):
    return node.run("subprocesses", "shop", "--json").json()["subprocesses"][0]


def when(node, what, holds):
    return until(what, lambda: (row := shop(node)) and holds(row) and row)


def running(node):
    return when(node, "the subprocess runs alone", lambda row: row["state"] == "running" and row["draining"] == 0)


def is_gone(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as stat:
            return stat.read().rsplit(")", 1)[1].split()[0] == "Z"
    except OSError:
        return True


def descriptors(pid):
    return len(os.listdir(f"/proc/{pid}/fd"))


def load_section(scene):
    return f"[plugin load]\npath = {scene.plugin('faulty')}\nargs = load\n"


def load_report(node, method="Report"):
    return json.loads(call(node, method, "load"))
