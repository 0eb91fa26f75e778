#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Run the interoperability scenarios.  README.md in this folder says what they are and how to add one.

usage: run.py [--build DIR] [--kinds KIND,...] [--pairs KIND-KIND,...] [--list] [NAME ...]

Scenarios whose title contains one of the NAMEs are run; all without.  The kinds are c, rust16, rust15 and rust13;
those whose program has been built are used, and what is missing counts as skipped.  With c among them the pairs are
those that have a c; otherwise all of Rust and Rust.  DIR is where the C peer was built, build/debug without.
"""

import argparse
import functools
import os
import sys

from peers import Peer, binaries, build, example  # It makes the harness importable.

import conformance
import scenarios
from harness import Failed
from harness.runner import run_all


class Cluster:
    """The processes of one scenario."""

    def __init__(self, scene):
        self.scene, self.peers = scene, []

    def start(self, kind, name, *options, **more):
        self.peers.append(Peer(self.scene, kind, name, *options, **more))
        return self.peers[-1]

    def end(self):
        """End all; None, or what was wrong with the first end that was not as it should be."""
        for peer in self.peers:
            peer.process.stdin.close() if peer.process.poll() is None and not peer.process.stdin.closed else None
        return next(filter(None, [peer.end() for peer in self.peers]), None)


def default_pairs(kinds):
    rust = [k for k in kinds if k != "c"]
    if "c" in kinds:
        return [pair for r in rust for pair in (("c", r), (r, "c"))] + [("c", "c")]
    return [(x, y) for x in rust for y in rust if (x == "rust13") == (y == "rust13")]


def table(kinds, pairs):
    """(title, function, arguments) of every scenario."""
    rows = [(f"{s.__name__} {x}-{y}", s, (x, y)) for x, y in pairs
            for s in (scenarios.PAIRS_13 if "rust13" in (x, y) else scenarios.PAIRS)]
    kinds = [k for k in kinds if k != "rust13"]
    rows += [(f"{s.__name__} {k}", s, (k,)) for k in kinds for s in scenarios.SINGLES]
    rows += [(f"{s.__name__} {k}", s, (k,)) for k in kinds for s in conformance.for_kind(k)]
    if "c" in kinds and all(path.exists() for path in example()):
        rows += [(s.__name__, s, ("c",)) for s in scenarios.EXAMPLES]
    return rows


def play(scenario, kinds, scene):
    cluster = Cluster(scene)
    scenario(cluster, *kinds)
    if ending := cluster.end():
        raise Failed(ending)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build")
    parser.add_argument("--kinds")
    parser.add_argument("--pairs")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("names", nargs="*")
    args = parser.parse_args()

    if args.build:
        os.environ["PEER_C"] = os.path.join(args.build, "tests", "interop", "cpeer")
    built = [kind for kind, path in binaries().items() if path.exists()]
    kinds = args.kinds.split(",") if args.kinds else built
    missing = [kind for kind in kinds if kind not in built]
    if missing:
        sys.exit(f"run.py: not built: {', '.join(missing)} (looked in {[str(binaries()[k]) for k in missing]})")
    pairs = [tuple(p.split("-")) for p in args.pairs.split(",")] if args.pairs else default_pairs(kinds)

    rows = [row for row in table(kinds, pairs) if not args.names or any(name in row[0] for name in args.names)]
    if args.list:
        print("\n".join(title for title, _, _ in rows))
        return
    skipped = [] if args.kinds else [kind for kind in binaries() if kind not in built]
    for kind in skipped:
        print(f"interop: skipped with {kind}, {binaries()[kind]} is not built")
    words = run_all([(title, functools.partial(play, *rest)) for title, *rest in rows], build(), os.cpu_count(), len(skipped))
    sys.exit(1 if words["FAIL"] or not rows else 0)


if __name__ == "__main__":
    main()
