# SPDX-License-Identifier: Apache-2.0
"""A node that uses a cluster without being a member of it."""

import asyncio
import os
from collections.abc import AsyncIterator
from typing import Any, NoReturn, Self

from . import errors
from .node import PARENT_VARIABLE, Node


def _refuse(what: str) -> NoReturn:
    raise errors.Unsupported(f"a Client cannot {what}, because it is no member of the cluster; use a Node")


class Client(Node):
    """Calls the actors, the entities and the store of the cluster at the given addresses, "host:port".

    It finds the other nodes through those, and repeats its calls to entities when a host dies.
    `config` and the other keywords are those of a Node.
    """

    def __init__(self, address: str, /, *more: str, config: str | os.PathLike[str] | None = None, **keywords: Any) -> None:
        self._addresses = (address, *more)
        for given in self._addresses:
            if not isinstance(given, str):
                raise TypeError(f'each address of a Client is a str, "host:port", not {type(given).__name__}')
        for keyword in sorted(keywords.keys() & {"peers", "hidden", "node_hidden"}):
            raise TypeError(f"a Client takes no {keyword}; it is always hidden, and its arguments are its peers")
        super().__init__(config, **{"transitive": True, **keywords}, hidden=True, peers=self._addresses)

    async def start(self) -> Self:
        """Connects to the cluster.  If no address works, it raises the error of each."""
        if PARENT_VARIABLE in os.environ:
            raise errors.Unsupported("a subprocess must start its Node before any Client")
        await super().start()
        try:
            await self._reach()
        except BaseException:
            await self.close()
            raise
        return self

    async def _reach(self) -> None:
        tries = [asyncio.create_task(self.connect(address)) for address in self._addresses]
        failures: list[errors.Error] = []
        try:
            for finished in asyncio.as_completed(tries):
                try:
                    return await finished
                except errors.Error as error:
                    failures.append(error)
        finally:
            for task in tries:
                task.cancel()
            await asyncio.gather(*tries, return_exceptions=True)
        # A node that has answered says more than an address at which there is none.
        telling = min(failures, key=lambda error: not isinstance(error, errors.AuthenticationFailed))
        telling.args = ("; ".join(map(str, failures)),)
        raise telling

    def host(self, *_: Any, **__: Any) -> NoReturn:
        _refuse("host entities")

    def offer(self, *_: Any, **__: Any) -> NoReturn:
        _refuse("offer a kind of actor")

    def subscribe(self, *_: Any, **__: Any) -> AsyncIterator[Any]:
        _refuse("subscribe")

    async def advance(self, *_: Any, **__: Any) -> NoReturn:
        _refuse("advance the clock")
