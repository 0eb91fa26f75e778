# SPDX-License-Identifier: Apache-2.0
"""`hardtack top` that is started after something has happened."""
import re

from harness import contains, equal, scenario


def concerns(screen):
    """Returns the rows of the first table, if that is the list of what needs attention."""
    header, *rows = screen.split("\n\n")[1].splitlines()
    return [tuple(re.split("  +", row)) for row in rows] if header.startswith("NEEDS ATTENTION") else []


@scenario
def top_after_a_death(scene):
    """The node that has accepted the links misses the one that was killed, but not the one that has left."""
    a = scene.node("a")
    killed, leaves = (scene.node(name, "--connect", a.address()) for name in "bc")
    a.sees(killed, leaves)
    leaves.stop()
    killed.kill()
    a.logged(f'event=HT-NODE-DOWN name="{killed.full}"')
    a.sees()
    screen = a.run("top", "--once").out
    contains(screen, "1 of 2 nodes up")
    equal(concerns(screen), [(f"{killed.full} is down", f"hardtack why {killed.full}")])


@scenario
def top_puts_concerns_first(scene):
    """A node that is not ready comes before a crash, and a healthy cluster has no such list."""
    a = scene.node("a", "--isolate", "--load", scene.plugin("faulty"))
    b = scene.node("b", "--connect", a.address(), "--load", scene.plugin("faulty"))
    a.sees(b)
    equal(concerns(a.run("top", "--once").out), [])
    b.run("call", f"{b.full}:faulty", "Fault", "[]")
    a.run("call", f"{a.full}:faulty", "Null", "[]", code=None)
    a.logged("event=HT-SUBPROCESS-CRASHED")
    equal(concerns(a.run("top", "--once").out), [
        (f"{b.full} is not ready", "it feels ill"),
        (f"faulty_plugin has crashed on {a.full}", f"hardtack subprocesses faulty_plugin, on {a.full}")])
    contains(b.run("status").out, "not ready    it feels ill")
