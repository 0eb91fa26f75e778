# SPDX-License-Identifier: Apache-2.0
"""The types that mypy_plugin.py gives to the methods of a proxy.  They do not exist at run time."""

from collections.abc import AsyncIterator, Iterator
from typing import Generic, ParamSpec, TypeVar

from . import blocking, proxy

_P = ParamSpec("_P")
_Result = TypeVar("_Result")
_Item = TypeVar("_Item")

class Method(proxy.Method, Generic[_P, _Result, _Item]):
    async def __call__(self, /, *args: _P.args, **fields: _P.kwargs) -> _Result: ...
    async def cast(self, /, *args: _P.args, **fields: _P.kwargs) -> None: ...
    def stream(self, /, *args: _P.args, **fields: _P.kwargs) -> AsyncIterator[_Item]: ...

class BlockingMethod(blocking.Method, Generic[_P, _Result, _Item]):
    def __call__(self, /, *args: _P.args, **fields: _P.kwargs) -> _Result: ...
    def cast(self, /, *args: _P.args, **fields: _P.kwargs) -> None: ...
    def stream(self, /, *args: _P.args, **fields: _P.kwargs) -> Iterator[_Item]: ...
