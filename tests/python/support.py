# SPDX-License-Identifier: Apache-2.0
"""Shared helpers for the Python package's tests: an event loop, a cookie, and ways to start nodes and processes."""

import asyncio
import atexit
import contextlib
import functools
import http.client
import inspect
import itertools
import json
import logging
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest

import hardtack

# Tests rewrite a program several times within a second, so Python could mistake stale bytecode for current.
os.environ["PYTHONDONTWRITEBYTECODE"] = "1"

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BUILD = pathlib.Path(os.environ.get("HT_BUILD", ROOT / "build/debug")).resolve()
CLI = str(BUILD / "bin/hardtack")
PATIENCE = int(os.environ.get("HT_PATIENCE", "60"))  # seconds to wait before a test fails

_folder = tempfile.TemporaryDirectory(prefix="ht-python-")
FOLDER = pathlib.Path(_folder.name)
COOKIE = str(FOLDER / "cookie")
subprocess.run([CLI, "cookie", "-o", COOKIE], check=True, stdout=subprocess.DEVNULL)
_runner = asyncio.Runner()
atexit.register(_runner.close)
_numbers = itertools.count()
logging.getLogger("hardtack").addHandler(logging.NullHandler())


def settings(**more):
    """Returns keyword arguments for a node that listens on a free loopback port."""
    return {
        "name": f"n{next(_numbers)}",
        "hostname": "localhost",
        "cookie_file": COOKIE,
        "admin_socket": "none",
        "threads": 1,
        "spin": 0,
        "listen": {"here": {"address": "127.0.0.1", "port": "any"}},
        **more,
    }


def address(node):
    return f"127.0.0.1:{node.port}"


def folder():
    return pathlib.Path(tempfile.mkdtemp(dir=FOLDER))


async def until(condition):
    end = time.monotonic() + PATIENCE
    while not (result := condition()) or (inspect.isawaitable(result) and not (result := await result)):
        if time.monotonic() > end:
            raise AssertionError("the condition did not become true")
        await asyncio.sleep(0.005)
    return result


async def run(*command, stream=None, **options):
    """Runs a command, and returns its exit status and its stdout, or its stderr if it failed.

    Set `stream` to "stdout" or "stderr" to override that choice, or to "both" for stdout followed by stderr.  Both streams are always
    printed, so that a failed test shows them.
    """
    process = await asyncio.create_subprocess_exec(
        *map(str, command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options
    )
    try:
        texts = {name: data.decode() for name, data in zip(("stdout", "stderr"), await process.communicate())}
    finally:
        if process.returncode is None:
            process.kill()
    texts["both"] = texts["stdout"] + texts["stderr"]
    print(texts["both"], end="")
    return process.returncode, texts[stream or ("stderr" if process.returncode else "stdout")]


async def web_post(port, path, body):
    """Posts JSON to the gateway on a local port, and returns the response's body, whatever its status."""

    def post():
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
            connection.request("POST", path, json.dumps(body))
            return connection.getresponse().read().decode()

    return await asyncio.to_thread(post)


def _drive(function, seconds=2 * PATIENCE):
    @functools.wraps(function)
    def test(*args):
        _runner.run(asyncio.wait_for(function(*args), seconds))

    return test


class Case(unittest.TestCase):
    """A TestCase whose test methods may be coroutines."""

    seconds = 2 * PATIENCE

    def __init_subclass__(cls):
        for name, value in list(vars(cls).items()):
            if name.startswith("test") and inspect.iscoroutinefunction(value):
                setattr(cls, name, _drive(value, cls.seconds))

    async def node(self, **more):
        node = await hardtack.Node(**settings(**more)).start()
        self.addCleanup(_drive(node.close))
        return node

    async def process(self, *command, **options):
        """Starts a process, which is killed at the end of the test."""
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, **options}
        process = await asyncio.create_subprocess_exec(*map(str, command), **options)

        async def end():
            if process.returncode is None:
                process.kill()
            await until(lambda: process.returncode is not None)
            process._transport.close()

        self.addCleanup(_drive(end))
        return process

    async def script(self, text, *args, **options):
        """Starts `text` as a Python program, in which SETTINGS is predefined as the keyword arguments for a node."""
        path = folder() / "program.py"
        head = f"import asyncio, os, sys, time, hardtack\nSETTINGS = {settings(**options.pop('settings', {}))!r}\n"
        path.write_text(head + inspect.cleandoc(text) + "\n")
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join([*sys.path]), "PYTHONUNBUFFERED": "1"}
        return await self.process(sys.executable, path, *args, env=environment, **options)

    async def line(self, process):
        return (await process.stdout.readline()).decode().strip()


class Pair(Case):
    """A Case whose tests share two connected nodes, `server` and `client`."""

    @classmethod
    def server_settings(cls):
        return {}

    @classmethod
    def setUpClass(cls):
        async def start():
            cls.server = await hardtack.Node(**settings(**cls.server_settings())).start()
            cls.addClassCleanup(_drive(cls.server.close))
            cls.client = await hardtack.Node(**settings(peers=[address(cls.server)])).start()
            cls.addClassCleanup(_drive(cls.client.close))
            await cls.prepare()

        _drive(start)()

    @classmethod
    async def prepare(cls):
        pass

    def remote(self, actor, **options):
        """Spawns an actor on the server, and returns the client's typed proxy."""
        return self.client.actor(self.server.spawn(actor), type(actor), **{"timeout": PATIENCE, **options})
