#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs tests of the Python package, and counts them as scripts/run-tests expects.

usage: HT_BUILD=build/debug run.py NAME...      a name is test_actors, or test_actors.Streams.test_order
"""

import os
import pathlib
import signal
import sys
import unittest

sys.dont_write_bytecode = True
os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
sys.path.insert(1, str(pathlib.Path(os.environ.get("HT_BUILD", "build/debug")).resolve() / "python"))

if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    # A shell's background job ignores Ctrl-C, and the programs under test would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    suite = unittest.defaultTestLoader.loadTestsFromNames(sys.argv[1:])
    result = unittest.TextTestRunner(sys.stdout, verbosity=2).run(suite)
    failed, skipped = len(result.failures) + len(result.errors), len(result.skipped)
    passed = max(result.testsRun - failed - skipped, 0)
    for word, count in ("PASSED ", passed), ("FAILED ", failed), ("SKIPPED", skipped):
        if count:
            print(f"[  {word} ] {count} test(s)")
    print(f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
    sys.exit(failed != 0)
