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


def _check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def _inside(namespace: int | None) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        before = _current()
        stack.callback(os.close, before)
        _check(_libc.setns(before, CLONE_NEWNET))  # A container may permit a new namespace, but not the way back.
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


# The second namespace lasts as long as this process.  Both are None where namespaces are not permitted.
MACHINE, LASTING = _first_namespaces()


def inside(namespace: int | None = None) -> contextlib.AbstractContextManager[None]:
    """Runs a block in a namespace, by default in a new one.  Where that is not permitted, the block runs where it is."""
    return contextlib.nullcontext() if MACHINE is None else _inside(namespace)


def outside() -> contextlib.AbstractContextManager[None]:
    """Runs a block on the machine's own network."""
    return inside(MACHINE)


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
