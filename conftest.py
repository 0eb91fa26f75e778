# SPDX-License-Identifier: Apache-2.0
"""Lets pytest run every test of the tree.  tests/README.md says how to use it."""
import sys
from pathlib import Path

# The scenarios of other folders use some of tests/system.
sys.path[:0] = [str(Path(__file__).resolve().parent / folder) for folder in ("tests", "tests/system")]
pytest_plugins = ["runner.build", "runner.choose", "runner.failures", "runner.collect", "runner.stages", "runner.hash_cache",
                  "runner.results"]
