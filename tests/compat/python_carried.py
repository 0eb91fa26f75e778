# SPDX-License-Identifier: Apache-2.0
"""A subprocess for release 0.4.0, which offers a kind whose actors are carried.  Do not adapt it to a later release."""
import asyncio
import socket

import hardtack


class Tally(hardtack.Actor, carried=True, version=7):
    listener: socket.socket | None = None
    guest: socket.socket | None = None
    history: list[str]

    def __init__(self) -> None:
        self.history = []

    @hardtack.on_restore
    def _restored(self, saved: hardtack.Saved) -> None:
        self.history.append(f"restored from {saved.version}")

    def listen(self) -> int:
        self.listener = socket.create_server(("127.0.0.1", 0))
        return self.listener.getsockname()[1]

    def accept(self) -> list[str]:
        self.guest = self.listener.accept()[0]
        self.history.append("accepted")
        return self.history

    def greet(self) -> list[str]:
        if self.guest:
            self.guest.sendall(b"hello\n")
        self.history.append("greeted")
        return self.history


async def main() -> None:
    async with hardtack.Node() as node:
        node.offer(Tally, name="tally")
        await node.serve()


asyncio.run(main())
