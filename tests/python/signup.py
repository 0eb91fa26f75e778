# SPDX-License-Identifier: Apache-2.0
"""Models whose validators convert their values, and the actors that take them.  test_arguments.py uses them."""

import asyncio
from collections.abc import AsyncIterator

import hardtack
from pydantic import BaseModel, Field, field_validator


class Form(BaseModel, frozen=True):
    password: str = Field(min_length=3)

    @field_validator("password")
    @classmethod
    def hashed(cls, password):
        return "#" + password


class Profile(BaseModel):
    name: str = ""
    phone: str | None = None
    newsletter: bool = True


class Account(hardtack.Entity, shards=2):
    password: str = ""

    def show(self, form: Form) -> str:
        return form.password

    def keep(self, form: Form) -> None:
        self.password = form.password

    def kept(self) -> str:
        return self.password


class Desk(hardtack.Actor):
    password = ""

    def show(self, form: Form) -> str:
        assert self.node.user() is None
        return form.password

    @hardtack.cast
    def keep(self, form: Form) -> None:
        self.password = form.password

    def kept(self) -> str:
        return self.password

    async def repeat(self, form: Form) -> AsyncIterator[str]:
        yield form.password

    async def pass_on(self) -> str:
        return await self.node.entity(Account, "own").show(Form(password="secret"))


class Visit(hardtack.Actor):
    def __init__(self, form: Form):
        self.password = form.password

    def kept(self) -> str:
        return self.password


def serve():
    async def main():
        async with hardtack.Node() as node:
            node.host(Account)
            node.offer(Visit)
            node.spawn(Desk(), groups=["desks"])
            await node.serve()

    asyncio.run(main())
