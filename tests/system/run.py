#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs scenarios on real hardtack processes.  The suites of gRPC need /usr/bin/python3, which has Debian's packages."""
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(1, str(HERE.parent))
from harness import runner

SUITES = {"nodes": ["system/scenarios", "system/discovery"], "trace": ["system/trace_scenarios"],
          "kv": ["system/kv_scenarios"], "entities": ["system/entity_scenarios"], "soak": ["system/soak"],
          "chat": ["chat/scenes"], "gateway": ["gateway/clients", "gateway/seen"],
          "grpc": ["grpc/calls", "grpc/frames", "grpc/reflection", "grpc/peers"], "grpc-go": ["grpc/go_peers"], "services": []}
# Each other file NAME_scenarios.py is the suite NAME, and a part of the suite "services".
for path in sorted(HERE.glob("*_scenarios.py")):
    if (files := ["system/" + path.stem]) not in SUITES.values():
        SUITES[path.stem.removesuffix("_scenarios")] = files
        SUITES["services"] += files

if __name__ == "__main__":
    sys.exit(runner.main(SUITES))
