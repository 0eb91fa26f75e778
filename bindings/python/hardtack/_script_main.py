# SPDX-License-Identifier: Apache-2.0
"""A worker of multiprocessing runs this module in place of a script that the node has copied; see script.py."""

if __name__ == "__mp_main__":
    from .script import run_in_worker as _run_in_worker

    _run_in_worker(globals())
