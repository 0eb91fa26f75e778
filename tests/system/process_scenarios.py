# SPDX-License-Identifier: Apache-2.0
"""What handlers with bugs do to a process: crashes, hangs and child processes."""
import os
import shutil
import signal
import subprocess

from harness import Node, Skipped, contains, equal, named_scenario, scenario
from harness.subprocesses import NO_CORE


def buggy(scene, *args, plugin_args=""):
    return scene.node("a", "--load", scene.plugin("buggy") + ":" + plugin_args, *args, prefix=NO_CORE)


@named_scenario("crash_by_null", "buggy", "Null", signal.SIGSEGV, "Null", "write_to_nowhere")
@named_scenario("crash_by_abort", "buggy", "Abort", signal.SIGABRT, "Abort", "handle")
@named_scenario("crash_by_overflow", "buggy", "Overflow", signal.SIGSEGV, "Overflow", "recurse")
@named_scenario("crash_by_overflow_while_waiting", "patient", "Overflow", signal.SIGSEGV, "Overflow", "recurse")
@named_scenario("crash_in_a_job", "buggy", "Job", signal.SIGSEGV, "(job)", "write_to_nowhere")
def crash(scene, actor, method, number, message, function):
    node = buggy(scene)
    node.run("cast", "--raw", "00", actor, method, code=None)
    equal(node.wait(), -number, "the exit status")
    contains(node.log(), f"event=HT-NODE-CRASHED signal={number.name} address=0x")
    contains(node.log(), f'actor="{actor}" message="{message}"')
    frames = [line for line in node.log().splitlines() if "event=HT-NODE-BACKTRACE" in line]
    contains("\n".join(frames[:6]), "function=" + function)


@scenario
def crash_in_the_start_of_a_plugin(scene):
    command = Node(scene, "a").command("--load", scene.plugin("buggy") + ":overflow")
    result = subprocess.run([*NO_CORE, "--stack=8388608", *command], capture_output=True, text=True, timeout=60,
                            env=scene.env, check=False)
    equal(result.returncode, -signal.SIGSEGV, "the exit status")
    contains(result.stderr, "function=recurse")


@scenario
def children_react_to_signals(scene):
    node = buggy(scene)
    for method, number in (("Spawn", signal.SIGTERM), ("Spawn", signal.SIGINT), ("Spawn", signal.SIGHUP),
                           ("Spawn", signal.SIGPIPE), ("Fork", signal.SIGTERM)):
        answer = node.run("call", "--raw", f"{number:02x}", "buggy", method).out
        contains(answer, str(int(number)).encode().hex())
    equal("HT-NODE-STOPPING" in node.log(), False, "a child's signal has stopped its parent")
    node.stop()


def is_aborted(node):
    node.signal(signal.SIGTERM)
    equal(node.wait(), 1, "the exit status")
    contains(node.log(), 'event=HT-NODE-ABORTED text="the stop takes longer than drain allows')
    equal(os.path.exists(node.socket), False, "the admin socket is left")


@scenario
def drain_bounds_a_hung_handler(scene):
    node = buggy(scene, "--drain", "200ms")
    node.run("cast", "--raw", "00", "buggy", "Hang")
    node.logged("buggy hangs")
    is_aborted(node)


@scenario
def drain_bounds_a_hung_stop(scene):
    is_aborted(buggy(scene, "--drain", "200ms", plugin_args="stop"))


@scenario
def drain_bounds_a_hung_start(scene):
    node = Node(scene, "a")
    scene.nodes.append(node)
    node.process = scene.spawn(*node.command("--drain", "200ms", "--load", scene.plugin("buggy") + ":start"), log=node.log_path)
    node.logged("buggy hangs")
    is_aborted(node)


@scenario
def a_limit_on_threads_is_named(scene):
    """The limit does not hold for root, so root runs a copy of the program as nobody."""
    nobody = 65534
    program = shutil.copy(scene.program, scene.dir)
    cookie = scene.make_cookie()
    command = ["prlimit", "--nproc=1", program, "start", "--no-config", "--name", "a", "--cookie-file", cookie]
    if os.getuid() == 0:
        try:
            os.chown(scene.dir, nobody, nobody)
            os.chown(cookie, nobody, nobody)
        except OSError as error:
            raise Skipped("there is no user other than root") from error
        command = ["setpriv", f"--reuid={nobody}", f"--regid={nobody}", "--clear-groups", *command]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60, env=scene.env, check=False)
    equal(result.returncode, 1, "the exit status")
    contains(result.stderr, "a limit on threads is reached")
