# SPDX-License-Identifier: Apache-2.0
"""Network namespaces that have only loopback, so that no other test can take a test's ports.

A namespace belongs to the calling thread, and to the threads and processes that it starts.  Making one needs root.
"""
import contextlib
import ctypes
import fcntl
import functools
import os
import socket
import struct
from collections.abc import Iterator
from pathlib import Path

from .checks import Failed, Skipped
from .node import ROOT
from .process import run

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1
_libc = ctypes.CDLL(None, use_errno=True)


def _current() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


_machine = _current()


def _enter(namespace: int) -> None:
    if not os.path.samestat(os.fstat(namespace), os.stat("/proc/thread-self/ns/net")) and _libc.setns(namespace, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


@contextlib.contextmanager
def inside(namespace: int | None = None) -> Iterator[None]:
    """Runs a block in a namespace.  The default is a new one, or the present one if no new one is permitted."""
    before = _current()
    try:
        if namespace is not None:
            _enter(namespace)
        elif _libc.unshare(CLONE_NEWNET) == 0:
            with socket.socket() as any_socket:
                fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", IFF_UP))
        yield
    finally:
        _enter(before)
        os.close(before)


def outside() -> contextlib.AbstractContextManager[None]:
    """Runs a block on the machine's own network."""
    return inside(_machine)


@functools.cache
def lasting() -> int:
    """Returns a namespace that lasts as long as this process."""
    with inside():
        return _current()


@functools.cache
def install(*command: str | Path) -> str:
    """Runs a command that downloads packages, once, and returns its output.  The status 77 skips the test."""
    with outside():
        result = run(*command, cwd=ROOT, limit_s=1200)
    if result.code == 77:
        raise Skipped((result.out + result.err).strip())
    if not result.ok:
        raise Failed(f"{command[0]}: {result.why}")
    return result.out.strip()
