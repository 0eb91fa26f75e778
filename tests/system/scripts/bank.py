# SPDX-License-Identifier: Apache-2.0
"""Hosts the accounts of data_scenarios.py, as a subprocess.  Money goes round through accounts and tills, by posts."""
import asyncio

import hardtack

RING = 12


class Account(hardtack.Entity, shards=8):
    cents: int = 0
    payments: int = 0
    keeps: bool = False

    def receive(self, cents: int) -> None:
        self.cents += cents
        self.payments += 1
        if not self.keeps:
            following, amount = (int(self.id) + 1) % RING, 1 + self.payments % 7
            self.cents -= amount
            receiver = self.node.entity(Account if following % 4 else Till, str(following))
            self.post(receiver.receive, amount, after=0.05 * (self.payments % 3))

    def keep(self) -> None:
        self.keeps = True

    def drop(self) -> None:
        self.forget()


class Till(hardtack.Entity, shards=8):
    """This type stays in the store, and is not paused."""
    payments: int = 0

    def receive(self, cents: int) -> None:
        self.payments += 1
        self.post(self.node.entity(Account, self.id).receive, cents)


async def main():
    async with hardtack.Node() as node:
        node.host(Account)
        node.host(Till)
        await node.serve()


if __name__ == "__main__":
    asyncio.run(main())
