#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the scenarios of the gateway's gRPC.  The options are those of tests/system/run.py.

The suite "go" needs the programs that `make grpc-interop` builds.
"""
import importlib
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "system"))


def main():
    calls, frames, reflection, peers = map(importlib.import_module, ("calls", "frames", "reflection", "peers"))
    return importlib.import_module("run").main(
        {"python": calls.TABLE + frames.TABLE + reflection.TABLE + peers.TABLE, "go": peers.GO_TABLE})


if __name__ == "__main__":
    sys.exit(main())
