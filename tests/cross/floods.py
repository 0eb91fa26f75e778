# SPDX-License-Identifier: Apache-2.0
"""A flood refuses only its own sender: each kind of flood beside ten modest senders, on each kind of link.

A cell runs the program in the folder `flood`, which has the floods and the modest senders, the bystanders.  The nodes have
the default limits.  No try of a bystander may fail, except where the manual says that it can.
"""
import functools
import os
from dataclasses import dataclass
from pathlib import Path

import table
from harness import Failed, TimedOut, equal
from harness.process import run
from table import Cells, Limit

BYSTANDERS = ["cast", "waiting-cast", "call", "large-call", "reply", "large-reply", "item", "group-cast", "store", "entity"]
NEARLY_FULL = 7 << 20


@dataclass(frozen=True)
class Link:
    is_slow: bool = True  # It has a round trip of 20 ms, and 40 MB/s.
    is_encrypted: bool = False
    floods_from_subprocess: bool = False


def options_of(scene, link):
    return [*["slow"] * link.is_slow, *["encrypted"] * link.is_encrypted,
            *[scene.build + "/tests/cross/flood/flood_plugin.so"] * link.floods_from_subprocess]


def bystanders_succeed(flood, scene, link):
    """A flood that fills no outbox proves little, so the bystanders wait for that.  Loopback is often too quick for it."""
    scene.make_cookie()
    fills = link.is_slow and flood not in NEVER_FULL
    # The program ends without stopping its nodes, so their threads are not joined.
    env = {**scene.env, "PATH": f"{scene.build}/bin:{os.environ['PATH']}",
           "TSAN_OPTIONS": scene.env.get("TSAN_OPTIONS", "") + " report_thread_leaks=0"}
    done = run(scene.build + "/tests/cross/flood/flood", flood, str(NEARLY_FULL * fills), *options_of(scene, link), cwd=Path(scene.dir),
               env=env, limit_s=240)
    if not done.ok:
        raise (TimedOut if done.err.endswith(": HT_ETIMEDOUT\n") else Failed)(done.err)
    rows = [line.split() for line in done.out.splitlines()]
    equal([name for name, tries, _, _ in rows if int(tries) > 0], BYSTANDERS)
    scene.note = done.out
    wrong = {f"{name}: {failures} of {tries} tries have failed": error for name, tries, failures, error in rows
             if failures != "0" and not any(limit.cells.has(flood, name) for limit in BYSTANDER_LIMITS)}
    if wrong:
        raise (TimedOut if set(wrong.values()) == {"HT_ETIMEDOUT"} else Failed)(f"{wrong}\n{done.err}")


FLOODS = ["none", "small-casts", "casts-of-4k", "notified-casts", "waiting-casts", "waiting-casts-of-256k", "oversized-cast", "broadcasts",
          "forwards", "large-calls", "oversized-call", "crowd-of-callers", "small-calls", "calls-at-limit", "large-replies", "small-replies",
          "streams", "joins", "changing-receivers"]
NEVER_FULL = ["none", "waiting-casts-of-256k", "calls-at-limit", "streams"]
# These cells have a flood and a bystander.
BYSTANDER_LIMITS = [
    Limit(Cells("crowd-of-callers", "large-call"), "docs/limits.md", "so it too is refused if it queues that much."),
    Limit(Cells("calls-at-limit", "call|large-call|store|entity"), "docs/limits.md", "All callers share the limit on calls in flight"),
    Limit(Cells("joins", "store|entity"), "docs/limits.md", "A flood of joins and leaves delays all messages"),
]
SLICES = {"ci": [Cells("waiting-casts|small-casts|large-replies|small-calls|changing-receivers", "slow")]}
LINKS = {"loopback": Link(is_slow=False), "slow": Link(), "encrypted": Link(is_encrypted=True),
         "subprocess": Link(floods_from_subprocess=True)}
table.add_cells(__name__, {flood: functools.partial(bystanders_succeed, flood) for flood in FLOODS}, LINKS, [], SLICES, BYSTANDER_LIMITS)
