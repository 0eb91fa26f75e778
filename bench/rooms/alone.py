# SPDX-License-Identifier: Apache-2.0
"""Hosts an entity class in a Python node that is its own gateway and store.

usage: alone.py SCRIPT CLASS hardtack start OPTION...

It takes its settings from the command that the test harness would otherwise have run.
"""
import argparse
import asyncio
import runpy

import hardtack


async def main() -> None:
    parser = argparse.ArgumentParser()
    for name in "script", "entity", "--name", "--hostname", "--socket", "--config", "--cookie-file", "--ready-fd":
        parser.add_argument(name)
    args, _ = parser.parse_known_args()
    async with hardtack.Node(args.config, name=args.name, hostname=args.hostname, admin_socket=args.socket,
                             cookie_file=args.cookie_file, ready_fd=int(args.ready_fd)) as node:
        node.host(runpy.run_path(args.script)[args.entity])
        await node.serve()


asyncio.run(main())
