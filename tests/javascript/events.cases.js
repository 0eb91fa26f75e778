// SPDX-License-Identifier: Apache-2.0
// Streams, subscriptions, and what actors send to the client.
import assert from "node:assert/strict";
import fs from "node:fs";
import { failure, hanging, next, online, range, times, until } from "./bench.js";

const GAP = { gap: true };
const ask = (caller, client, method, json = "{}") => caller.call("lab", "Ask", { node: client.status.node, client: client.status.client, method, json });

export default {
  async "stream: all items arrive in order, also across cuts"(bench) {
    const cable = await bench.cable(await bench.gateway());
    cable.budgets = () => [Infinity, 9000];
    const ht = bench.client(cable);
    for (const window of [1, undefined]) {
      const primes = [];
      for await (const prime of ht.stream("primes", "List", { below: 1000 }, { window })) primes.push(Number(prime.value));
      assert.deepEqual(primes, range(999).filter((n) => n > 1 && range(n - 1).slice(1).every((d) => n % d)));
    }
    assert.ok(cable.cuts >= 2);
    assert.equal(ht.tries("List").length, 2);
  },

  async "stream: the default window grows, and one that is set does not"(bench) {
    const gateway = await bench.gateway();
    for (const window of [undefined, 64]) {
      const ht = bench.client(gateway);
      let taken = 0;
      const lead = () => (ht.sent.findLast((message) => message.type === "more")?.demand ?? 0) - taken;
      for await (const prime of ht.stream("primes", "List", { below: 1e9 }, { window })) {
        taken++;
        assert.ok(prime && lead() <= (window ?? 4096));
        if (window ? taken === 1000 : lead() > 128) break;
      }
    }
  },

  async "stream: the default window follows a longer round trip, but not a slow writer"() {
    // This copy of the client has a clock of its own.
    const source = fs.readFileSync(new URL("../../bindings/js/hardtack.js", import.meta.url), "utf8");
    const copy = `export const performance = { ms: 0, now() { return this.ms; } };\n${source}\nexport { StreamWindow };`;
    const { StreamWindow, performance: clock } = await import(`data:text/javascript,${encodeURIComponent(copy)}`);
    for (const [tripMs, itemMs, size] of [[100, 0, 4096], [1, 5, 64]]) {
      const window = new StreamWindow();
      let demand = window.size;
      for (let trip = 0, taken = 0; trip < 30; trip++) {
        clock.ms += trip === 0 ? 1 : tripMs;
        for (const allowed = demand; taken < allowed; taken++) {
          clock.ms += itemMs;
          window.receive(100);
          demand = window.take(true) || demand;
        }
      }
      assert.equal(window.size, size);
    }
  },

  async "stream: a slow loop holds the writer, and leaving it cancels"(bench) {
    const ht = bench.client(await bench.gateway());
    const items = () => ht.got.filter((message) => message.type === "item").length;
    for await (const prime of ht.stream("primes", "List", { below: 1e9 }, { window: 8 })) {
      assert.equal(prime.value, "2");
      await until("the window is full", () => items() >= 8);
      await ht.call("lab", "Look");
      break;
    }
    await until("the gateway confirms", () => ht.got.some((message) => message.code === "HT_ECANCELLED"));
    assert.equal(items(), 8);
  },

  async "stream: return(), an abort and a timeout end a loop that waits"(bench) {
    const ht = bench.client(await bench.gateway());
    const stop = new AbortController();
    const left = ht.stream("lab", "Hang");
    const waiting = [left.next(), failure(ht.stream("lab", "Hang", {}, { signal: stop.signal }).next())];
    await hanging(ht, 2);
    await left.return();
    stop.abort();
    assert.deepEqual([(await waiting[0]).done, (await waiting[1]).code], [true, "HT_ECANCELLED"]);
    await hanging(ht, 0);
    assert.equal(ht.tries("Hang")[0].timeout_ms, undefined);
    assert.match((await failure(ht.stream("lab", "Hang", {}, { timeout: 30 }).next())).code, /HT_ETIMEDOUT|HT_EEXPIRED/);
  },

  async "stream: it is repeated only before its first item"(bench) {
    const ht = bench.client(await bench.gateway(), { rewrite: (message) => message.type === "ok" ? { ...message, type: "error", code: "HT_EBUSY" } : message });
    const items = [];
    const error = await failure((async () => {
      for await (const item of ht.stream("primes", "List", { below: 4 })) items.push(item.value);
    })());
    assert.deepEqual([items, error.code, error.maybeDone, ht.tries("List").length], [["2", "3"], "HT_EBUSY", true, 1]);
    assert.equal((await failure(ht.stream("lab", "Count", { code: "HT_ENOPROC", times: 9 }, { idempotent: true }).next())).code, "HT_ENOPROC");
    assert.equal(ht.tries("Count").length, 2);
  },

  async "subscribe: a gap comes first, and a resume makes none"(bench) {
    const node = await bench.gateway();
    const cable = await bench.cable(node);
    const ht = bench.client(cable);
    const events = ht.subscribe("group:fleet");
    assert.deepEqual(await next(events), GAP);
    cable.freeze();
    await bench.client(node).call("lab", "Publish", { times: 100 });
    cable.cut();
    const got = await times(100, () => next(events));
    assert.deepEqual(got.map((event) => event.payload.count), range(100));
    assert.deepEqual([got[0].gap, got[0].method], [false, "Changed"]);
  },

  async "subscribe: a loss at the gateway, and a loop that is too far behind, are gaps"(bench) {
    const ht = bench.client(await bench.gateway("a", { settings: "queued_bytes = 512KiB" }));
    const events = ht.subscribe("group:fleet");
    await next(events);
    await ht.call("lab", "Publish", { times: 1, bytes: 600000 });
    assert.deepEqual(await next(events), GAP);
    await ht.call("lab", "Publish", { times: 1030 });
    await until("all have arrived", () => ht.got.at(-1).payload?.count === 1030 || ht.got.at(-2).payload?.count === 1030);
    assert.deepEqual(await next(events), GAP);
    assert.deepEqual((await times(6, () => next(events))).map((event) => event.payload.count), range(6).map((n) => 1024 + n));
    assert.ok(ht.sent.some((message) => message.type === "ack"));
  },

  async "subscribe: loops share a group, and the last one unsubscribes"(bench) {
    const ht = bench.client(await bench.gateway());
    const [one, two] = [ht.subscribe("group:fleet"), ht.subscribe("group:fleet")];
    const unsubscribes = () => ht.sent.filter((message) => message.type === "unsubscribe").length;
    assert.deepEqual([await next(one), await next(two)], [GAP, GAP]);
    await one.return();
    await ht.call("lab", "Publish", { times: 1 });
    assert.deepEqual([(await next(two)).payload.count, unsubscribes()], [1, 0]);
    await two.return();
    assert.equal(unsubscribes(), 1);
    const members = ht.subscribe("group:labs", { members: true });
    assert.deepEqual(await next(members), GAP);
    assert.equal((await next(members)).joined.length, 1);
  },

  async "subscribe: a refusal ends the loop"(bench) {
    const node = await bench.gateway("a", { open: "group:a, group:b", settings: "subscriptions = 1" });
    const ht = bench.client(node, { token: await bench.token({ claim: "role=guest" }), timeout: 100 });
    assert.equal((await failure(ht.subscribe("group:secret").next())).code, "HT_EDENIED");
    await next(ht.subscribe("group:a"));
    assert.match((await failure(ht.subscribe("group:b").next())).reason, /at most 1 subscriptions/);
  },

  async "handle: results answer, errors fail the call, and casts arrive"(bench) {
    const ht = bench.client(await bench.gateway("a", { settings: "message_bytes = 2KiB" }));
    await online(ht);
    ht.handle("Confirm", async ({ price }, { method }) => ({ ok: price < 20, method }));
    assert.deepEqual(JSON.parse((await ask(ht, ht, "Confirm", '{"price": 12}')).value), { ok: true, method: "Confirm" });
    for (const [reason, handler] of [
      [/no money\?€/, () => { throw new Error(`no money\0${"€".repeat(2000)}`); }],
      [/must be an object/, () => true],
      [/message_bytes/, () => "x".repeat(3000)],
      [/no handler for "Confirm"/, null],
    ]) {
      ht.handle("Confirm", handler);
      assert.match((await failure(ask(ht, ht, "Confirm"))).reason, reason);
    }
    const said = new Promise((resolve) => ht.handle("Said", (...args) => resolve(args)));
    await ht.cast("mirror", "Push", "");
    assert.deepEqual(await said, [{ text: "both" }, { method: "Said", from: "mirror" }]);
  },

  async "handle: a call is answered once across a resume, and never in another session"(bench) {
    const node = await bench.gateway();
    const cable = await bench.cable(node);
    const caller = bench.client(node);
    const ht = bench.client(cable);
    const answers = [];
    ht.handle("Confirm", () => new Promise((resolve) => answers.push(resolve)));
    await online(ht);
    const asked = ask(caller, ht, "Confirm");
    await until("it is asked", () => answers.length === 1);
    cable.freeze();
    answers[0]("yes");
    await until("it has answered", () => ht.sent.some((message) => message.type === "reply"));
    cable.cut();
    assert.deepEqual([(await asked).value, answers.length], ["yes", 1]);

    // Without a secret in the welcome, each cut ends the session.
    const forgetful = bench.client(cable, { rewrite: (message) => ({ ...message, resume: undefined }) });
    forgetful.handle("Confirm", () => new Promise((resolve) => answers.push(resolve)));
    await online(forgetful);
    ask(caller, forgetful, "Confirm").catch(() => {});
    await until("it is asked", () => answers.length === 2);
    cable.cut();
    await until("its second session", () => forgetful.statuses.filter((status) => status.resumed === false).length === 2);
    const second = ask(caller, forgetful, "Confirm");
    await until("it is asked again", () => answers.length === 3);
    answers[1]("stale");
    answers[2]("fresh");
    assert.equal((await second).value, "fresh");
  },
};
