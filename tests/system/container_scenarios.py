# SPDX-License-Identifier: Apache-2.0
"""A node as the first process of a container, and under a container's filter of system calls."""
import os
import signal
import subprocess
import sys

from discovery import namespace
from harness import LIMIT_S, Node, Skipped, contains, equal, scenario, until
from harness.subprocesses import install, is_sanitized

# Runs a command with a seccomp filter that answers the system call with the given number by EPERM.
FORBID = """
import ctypes, os, struct, sys
code = [(0x20, 0, 0, 0), (0x15, 0, 1, int(sys.argv[1])), (6, 0, 0, 0x50001), (6, 0, 0, 0x7FFF0000)]
rules = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in code))
prctl, number = ctypes.CDLL(None).prctl, ctypes.c_ulong
if prctl(38, number(1), number(0), number(0), number(0)) or prctl(22, number(2), struct.pack("HP", 4, ctypes.addressof(rules))):
    sys.exit(77)
os.execv(sys.argv[2], sys.argv[2:])
"""


def children(pid):
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as listed:
        return [int(word) for word in listed.read().split()]


def as_first_process(scene, *args, before="", **kwargs):
    """Returns the node, and the pid that its process 1 has outside."""
    if not os.path.exists(f"/proc/self/task/{os.getpid()}/children"):
        raise Skipped("this kernel does not list the children of a process")
    prefix = [*namespace("pfm"), "--mount-proc", "--kill-child", "sh", "-c", before + 'exec "$@"', "sh"]
    node = scene.node("a", *args, prefix=prefix, **kwargs)
    return node, children(node.process.pid)[0]


@scenario
def the_first_process_reaps_orphans(scene):
    node, first = as_first_process(scene, before="(sleep 600 &); ")
    orphan = children(first)[0]
    os.kill(orphan, signal.SIGKILL)
    until("the orphan is reaped", lambda: orphan not in children(first))
    os.kill(first, signal.SIGHUP)
    node.logged("HT-NODE-RELOADED")
    os.kill(first, signal.SIGTERM)
    equal(node.wait(), 0, "the exit status")
    contains(node.log(), "HT-NODE-STOPPED")


@scenario
def the_first_process_keeps_no_cookie_and_reports_a_kill(scene):
    with open(scene.make_cookie(), encoding="ascii") as file:
        cookie = scene.env["SECRET"] = file.read().strip()
    node, first = as_first_process(scene, config=scene.write("a.conf", "[security]\ncookie_env = SECRET\n"))

    def has_forgotten():
        with open(f"/proc/{first}/environ", "rb") as environment:
            return cookie.encode() not in environment.read()
    until("process 1 has no cookie", has_forgotten)
    os.kill(children(first)[0], signal.SIGKILL)
    equal(node.wait(), 128 + signal.SIGKILL, "the exit status")


@scenario
def a_forbidden_system_call_is_named(scene):
    if is_sanitized(scene):
        raise Skipped("the sanitizers are not tested under a filter")
    install(scene)
    command = Node(scene, "a").command("--isolate", "--load", scene.path("shop.so"))
    for name, number in ("pidfd_open", "434"), ("pidfd_send_signal", "424"):
        result = subprocess.run([sys.executable, "-c", FORBID, number, *command], capture_output=True, text=True,
                                timeout=LIMIT_S, env=scene.env, cwd=scene.dir, check=False)
        if result.returncode == 77:
            raise Skipped("no seccomp filter can be installed here")
        equal(result.returncode, 1, "the exit status")
        contains(result.stderr, f"the system call {name} fails: Operation not permitted")
