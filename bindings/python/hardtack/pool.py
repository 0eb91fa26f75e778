# SPDX-License-Identifier: Apache-2.0
"""The threads in which a blocking node runs the handlers and hooks that are not async.

This is much cheaper than a ThreadPoolExecutor, because it needs neither futures nor locks. A thread reports through the node's event queue
that its function has returned, so the loop learns of that in order with the node's own events.
"""

import atexit
import collections
import contextvars
import functools
import os
import queue
import threading
from collections.abc import Callable
from typing import Any

from . import _native, errors, greenlets
from ._native import Answer

THREAD_NAME = "hardtack-handler"
type Outcome = tuple[Any, BaseException | None]  # a function's result, or the exception that it raised
type _Job = tuple[contextvars.Context, Callable[..., Any], tuple[Any, ...], Answer[Outcome]]


class Pool:
    """Runs functions in up to `size` threads, which it starts as needed. Only the node's loop may call submit() and deliver()."""

    def __init__(self, bridge: _native.Bridge, size: int) -> None:
        self._bridge, self._size = bridge, size
        self._threads: list[threading.Thread] = []
        # The queue is bounded by the number of handlers and streams that the node's actors may have in progress. None ends the threads.
        self._jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()
        self._returned: collections.deque[tuple[Answer[Outcome], Outcome]] = collections.deque()  # one for each RETURNED event
        self._unfinished = 0  # the number of jobs that have been submitted but not delivered
        self._is_closed = False
        _open_pools.add(self)
        atexit.register(self._join)

    def submit(self, function: Callable[..., Any], args: tuple[Any, ...], answer: Answer[Outcome]) -> None:
        """Calls the function in a thread, with a copy of the current context, and passes its outcome to `answer`."""
        if self._is_closed:
            raise errors.Closed("the node is closed")
        if len(self._threads) < min(self._unfinished + 1, self._size):
            # A greenlet would have to poll for the end of the main thread.
            is_watched = threading.main_thread().is_alive() and not greenlets.replace_threads()
            if is_watched:
                _watch_exit(os.getpid())
            thread = threading.Thread(target=self._work, name=f"{THREAD_NAME}_{len(self._threads)}", daemon=not is_watched)
            thread.start()
            self._threads.append(thread)
        self._unfinished += 1
        self._jobs.put((contextvars.copy_context(), function, args, answer))

    def deliver(self) -> None:
        """Handles a RETURNED event."""
        self._unfinished -= 1
        answer, outcome = self._returned.popleft()
        answer.deliver(outcome)

    def close(self) -> None:
        """Lets the threads end once they have run the jobs that are already queued."""
        self._is_closed = True
        self._jobs.put(None)
        _open_pools.discard(self)
        if not self._unfinished:
            atexit.unregister(self._join)

    def _join(self) -> None:
        """Waits for the running functions when Python exits, which would otherwise abandon those in daemon threads halfway."""
        self._is_closed = True
        self._jobs.put(None)
        for thread in self._threads:
            thread.join()

    def _work(self) -> None:
        while job := self._jobs.get():
            self._run(*job)
            del job  # An idle thread must not keep an actor alive.
        self._jobs.put(None)

    def _run(self, context: contextvars.Context, function: Callable[..., Any], args: tuple[Any, ...], answer: Answer[Outcome]) -> None:
        try:
            self._returned.append((answer, (context.run(function, *args), None)))
        except BaseException as error:  # noqa: BLE001
            self._returned.append((answer, (None, error)))
        _native.returned(self._bridge)


_open_pools: set[Pool] = set()


@functools.cache
def _watch_exit(_pid: int) -> None:
    """Closes the pools when the main thread ends. The argument makes a child of fork() start a watcher of its own.

    Python then joins their threads before it runs any atexit function, which might close a file that a handler is still using.
    """

    def watch() -> None:
        threading.main_thread().join()
        for pool in _open_pools.copy():
            pool.close()

    threading.Thread(target=watch, name="hardtack-exit", daemon=True).start()
