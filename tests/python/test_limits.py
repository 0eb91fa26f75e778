# SPDX-License-Identifier: Apache-2.0
"""Posts that give up, and the commands with which an operator finds and cancels a post that fails."""

import collections
import dataclasses
import decimal
import json
import sys
import time

import hardtack
from support import CLI, PATIENCE, Case, folder, run, until

TRIES = collections.Counter()  # by the card


@dataclasses.dataclass
class Voucher:
    code: str


class Acquirer(hardtack.Entity, shards=1):
    charged: list[str]

    async def charge(self, card: str, cents: int = 100, parts: dict[str, list[Voucher]] | None = None) -> None:
        TRIES[card] += 1
        self.charged.append(card)
        if card == "slow":
            self.charged.append(str(round((hardtack.link.current.get().deadline - time.monotonic()) / 1000)))
        if card == "exit":
            sys.exit(3)
        if card.startswith("bad"):
            raise ValueError(f"<b>{card}</b>\x1b[2J\nis blocked " + "é" * 100)

    def read(self) -> list[str]:
        return self.charged


class Purchase(hardtack.Entity, shards=1, idle=0.001):
    declined: list[str]

    def pay(self, card: str, tries: int | None = None, timeout: float | None = None, regrets: bool = True) -> None:
        charge = self.node.entity(Acquirer, "bank").charge
        limits = hardtack.limited(charge, tries=tries, timeout=timeout, otherwise=self.decline if regrets else None)
        self.post(limits, card, parts={"a": [Voucher("v")]}, name="payment")

    def pay_here(self) -> None:
        self.post(hardtack.limited(self.refuse, tries=2, otherwise=self.give_up), tries=7)

    def refuse(self, tries: int) -> None:
        TRIES["here"] += 1
        raise hardtack.Refused("no")

    def decline(self, card: str, parts: dict[str, list[Voucher]] | None = None) -> None:
        self.declined.append(f"{card} {parts['a'][0].code}")

    def give_up(self, tries: int) -> None:
        self.declined.append(str(tries))

    def in_money(self, cents: decimal.Decimal = decimal.Decimal(0)) -> None:
        pass

    def with_cents(self, cents: int) -> None:
        pass

    def read(self) -> list[str]:
        return self.declined

    def attempt(self, code: str) -> None:
        eval(code, {"self": self, "limited": hardtack.limited, "charge": self.node.entity(Acquirer, "bank").charge})


class Limits(Case):
    async def start(self):
        TRIES.clear()
        self.socket = folder() / "socket"
        node = await self.node(entities_alone=True, admin_socket=str(self.socket))
        node.host(Acquirer)
        node.host(Purchase)
        return node, node.entity(Purchase, "17", timeout=PATIENCE), node.entity(Acquirer, "bank", timeout=PATIENCE)

    async def entities(self, *words):
        status, output = await run(CLI, "entities", *words, "--node", f"unix:{self.socket}", "--timeout", f"{PATIENCE}s")
        self.assertEqual(status, 0, output)
        return output

    async def failing(self):
        return [json.loads(line) for line in (await self.entities("posts", "--failing", "--json")).splitlines()]

    async def test_a_post_gives_up_and_calls_otherwise_once(self):
        node, purchase, bank = await self.start()
        await purchase.pay("bad", tries=10)
        await purchase.pay_here()
        await node.advance(days=1)
        self.assertEqual(TRIES, {"bad": 10, "here": 2})
        self.assertEqual((await purchase.read(), await bank.read()), (["7", "bad v"], []))
        self.assertEqual(await self.failing(), [])

    async def test_the_timeout_is_the_deadline_of_a_try(self):
        _, purchase, bank = await self.start()
        await purchase.pay("slow", timeout=3000, regrets=False)
        self.assertEqual(await until(bank.read), ["slow", "3"])

    async def test_a_post_without_otherwise_waits_for_an_operator(self):
        node, purchase, _ = await self.start()
        await purchase.pay("bad", tries=3, regrets=False)
        await node.advance(days=1)
        (post,) = await self.failing()
        self.assertEqual((post["entity"], post["post"]["set_aside"], TRIES["bad"]), ("purchase/17", True, 3))
        self.assertLessEqual(len(post["error"].encode()), 100)
        _, row = (await self.entities("posts", "--failing")).splitlines()
        self.assertRegex(row, r"purchase/17 .* payment +acquirer/bank +Charge +3 +set aside +ValueError: <b>bad")
        self.assertNotIn("\x1b", row)
        _, screen = await run(CLI, "top", "--once", "--node", f"unix:{self.socket}")
        self.assertRegex(screen, r"ATTENTION.*\npurchase has 1 stuck post +hardtack entities posts purchase --failing\n")
        await self.entities("again", "purchase/17")
        await node.advance(days=1)
        self.assertEqual(TRIES["bad"], 6)
        await self.entities("unpost", "purchase/17", post["number"])
        await node.advance(days=1)
        self.assertEqual((await self.failing(), TRIES["bad"]), ([], 6))

    async def test_sys_exit_shows_and_counts(self):
        node, purchase, _ = await self.start()
        await purchase.pay("exit", tries=20)
        await node.advance(minutes=5)
        before = TRIES["exit"]  # The clock goes on by itself, so a further try may be due at any moment.
        (post,) = await self.failing()
        self.assertRegex(post["error"], r"^SystemExit: 3")
        self.assertIn(post["tried"], range(before, TRIES["exit"] + 1))
        await node.advance(days=1)
        self.assertEqual((await purchase.read(), TRIES["exit"]), (["exit v"], 20))

    async def test_mistakes_fail_the_call_that_posts(self):
        _, purchase, _ = await self.start()
        for limits, arguments, expected in [
            ("charge, tries=0", "'c'", "tries must be a positive int"),
            ("charge, tries=True", "'c'", "tries must be a positive int"),
            ("charge, timeout=0", "'c'", "timeout must be more than 0"),
            ("charge, timeout=3601", "'c'", "at most an hour"),
            ("charge, timeout=1, otherwise=self.decline", "'c'", "otherwise needs tries"),
            ("charge, tries=1", "'c', every=5", "every cannot have tries"),
            ("charge, tries=1, otherwise=charge", "'c'", "must be a method of this entity"),
            ("charge, tries=1, otherwise=self.give_up", "'c'", "give_up needs the argument tries"),
            ("charge, tries=1, otherwise=self.in_money", "'c'", "in_money must take cents with the same type"),
            ("charge, tries=1, otherwise=self.with_cents", "'c'", "with_cents cannot take the arguments"),
            ("print, tries=1", "'c'", "needs a method of this entity or of node.entity"),
        ]:
            with self.subTest(limits), self.assertRaisesRegex(hardtack.Failed, expected):
                await purchase.attempt(f"self.post(limited({limits}), {arguments})")
        self.assertEqual(await self.entities("posts", "--json"), "")
