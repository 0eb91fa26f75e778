# SPDX-License-Identifier: Apache-2.0
"""Runs each test in a network namespace with only a loopback interface, so that tests cannot take each other's ports.

Entering a namespace affects the calling thread, and the threads and processes that it then starts.  Creating one requires root.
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


def _check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def _inside(namespace: int | None) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        before = _current()
        stack.callback(os.close, before)
        _check(_libc.setns(before, CLONE_NEWNET))  # Fail early in a container that would not let us switch back.
        _check(_libc.unshare(CLONE_NEWNET) if namespace is None else _libc.setns(namespace, CLONE_NEWNET))
        stack.callback(lambda: _check(_libc.setns(before, CLONE_NEWNET)))
        if namespace is None:
            with socket.socket() as any_socket:
                fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", IFF_UP))
        yield


def _first_namespaces() -> tuple[int, int] | tuple[None, None]:
    try:
        machine = _current()
        with _inside(None):
            return machine, _current()
    except OSError:
        return None, None


# MACHINE is the namespace that we started in.  LASTING is a private one that lives as long as this process.  Both are
# None if we may not create namespaces.
MACHINE, LASTING = _first_namespaces()


def inside(namespace: int | None = None) -> contextlib.AbstractContextManager[None]:
    """Runs a `with` block in `namespace`, by default a new one.  Does nothing if we may not create namespaces."""
    return contextlib.nullcontext() if MACHINE is None else _inside(namespace)


def outside() -> contextlib.AbstractContextManager[None]:
    """Runs a `with` block on the machine's real network."""
    return inside(MACHINE)


@functools.cache
def install(*command: str | Path) -> str:
    """Runs a command that downloads packages on the machine's real network, and returns its output.

    A successful result is cached.  Exit status 77 skips the test.
    """
    with outside():
        result = run(*command, cwd=ROOT, limit_s=1200)
    if result.code == 77:
        raise Skipped((result.out + result.err).strip())
    if not result.ok:
        raise Failed(f"{command[0]}: {result.why}")
    return result.out.strip()
