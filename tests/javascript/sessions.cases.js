// SPDX-License-Identifier: Apache-2.0
// Cuts, failover, drain and tokens.
import assert from "node:assert/strict";
import fs from "node:fs";
import { connectWith, failure, hanging, next, online, range, ROOT, shell, times, until } from "./bench.js";

const FAST = "messages_per_second = 100000\n";
const sessions = (ht) => ht.statuses.filter((status) => status.resumed === false).length;

/** Starts a node with the actors, and two gateways in front of it. */
async function cluster(bench) {
  const back = await bench.gateway("back");
  return [back, ...await Promise.all(["a", "b"].map((name) => bench.gateway(name, { peer: back, settings: FAST })))];
}

export default {
  async "resume: cuts at random bytes lose and double nothing, with large answers and no keys"(bench) {
    const cable = await bench.cable(await bench.gateway("a", { settings: FAST }));
    let seed = Number(process.env.HT_SEED ?? 1);
    const random = (limit) => (seed = seed * 48271 % 2147483647) % limit;
    let connections = 0;
    // Every fourth connection is cut in its handshake or its welcome.
    cable.budgets = () => ++connections % 4 === 0 ? [Infinity, random(500)] : [400 + random(6000), 45000 + random(600000)];
    const ht = bench.client(cable);
    const counts = [];
    await times(4, async () => {
      for (let i = 0; i < 30; i++) {
        const answer = await ht.call("lab", "Count", { bytes: 40000 });
        assert.equal(answer.padding.length, 40000);
        counts.push(answer.count);
      }
    });
    assert.deepEqual(counts, range(120));
    assert.equal((await ht.call("lab", "Look")).count, 120);
    assert.ok(cable.cuts >= 8, `${cable.cuts} cuts`);
    assert.equal(sessions(ht), 1);
  },

  async "resume: only what was not read is sent again, unchanged"(bench) {
    const cable = await bench.cable(await bench.gateway());
    const ht = bench.client(cable);
    const read = ht.call("lab", "Hang");
    await hanging(ht, 1);
    cable.freeze();
    const unread = ht.call("lab", "Count");
    const stop = new AbortController();
    const aborted = failure(ht.call("calculator", "Add", {}, { signal: stop.signal }));
    stop.abort();
    cable.cut();
    assert.equal((await unread).count, 1);
    await ht.call("lab", "Release");
    await Promise.all([read, aborted]);
    assert.deepEqual([ht.tries("Hang").length, ht.tries("Add").length], [1, 1]);
    assert.deepEqual(ht.tries("Count")[1], ht.tries("Count")[0]);
  },

  async "resume: after a cut, the same gateway comes before the others"(bench) {
    const node = await bench.gateway();
    const cables = [await bench.cable(node), await bench.cable(node)];
    const ht = bench.client(cables);
    await online(ht);
    cables[0].down = true;
    cables[0].cut();
    await until("the other way is taken", () => ht.status.resumed);
    assert.ok(ht.statuses.filter((status) => status.error && status.url.startsWith(cables[0].ws)).length >= 2);
    assert.ok(ht.status.url.startsWith(cables[1].ws));
  },

  async "resume: it succeeds although its welcome was lost"(bench) {
    const cable = await bench.cable(await bench.gateway());
    const ht = bench.client(cable);
    const call = ht.call("lab", "Hang");
    await hanging(ht, 1);
    const budgets = [[Infinity, 300]]; // more than the answer to the upgrade, and less than that and the welcome
    cable.budgets = () => budgets.shift() ?? [Infinity, Infinity];
    cable.cut();
    await ht.call("lab", "Release");
    await call;
    assert.deepEqual([ht.sent.filter((message) => message.type === "resume").length, sessions(ht)], [2, 1]);
  },

  async "resume: a silent connection is given up after two pings"(bench) {
    const cable = await bench.cable(await bench.gateway());
    const ht = bench.client(cable, { ping: 50 });
    await online(ht);
    cable.freeze();
    assert.equal((await ht.call("lab", "Count")).count, 1);
    assert.ok(ht.statuses.some((status) => /two pings/.test(status.error?.reason)));
    assert.equal(sessions(ht), 1);
  },

  async "resume: the interval of pings doubles after a silent cut only if the next answer is slow"(bench) {
    const cable = await bench.cable(await bench.gateway());
    const ping = 1e6;
    let watch;
    let delay = 0;
    let offset = 0;
    // The case fires the timer of the pings itself, and makes a pong slow by advancing the client's clock.
    const connect = await connectWith({
      performance: { now: () => performance.now() + offset },
      setTimeout(tick, ms) {
        if (ms >= ping) watch = { tick, ms };
        return setTimeout(tick, ms);
      },
    });
    const rewrite = (message) => {
      if (message.type === "pong") offset += delay;
      return message;
    };
    const ht = bench.client(cable, { ping, connect, rewrite });
    await online(ht);
    const intervals = [];
    for (delay of [0, 0, ping, 0]) {
      cable.freeze();
      while (ht.status.state === "online") watch.tick();
      await online(ht);
      await ht.call("lab", "Look");
      intervals.push(watch.ms / ping);
    }
    assert.deepEqual(intervals, [1, 1, 2, 2]);
    assert.equal(sessions(ht), 1);
  },

  async "resume: a stream fails when the grace has passed without any gateway"(bench) {
    const cable = await bench.cable(await bench.gateway("a", { settings: "grace = 100ms" }));
    const ht = bench.client(cable);
    const stream = ht.stream("lab", "Hang");
    await hanging(ht, 1);
    cable.down = true;
    cable.cut();
    assert.equal((await failure(stream.next())).code, "HT_EUNKNOWN");
    const error = await failure(ht.call("lab", "Count", {}, { timeout: 50 }));
    assert.deepEqual([error.code, error.maybeDone, error.cause.code], ["HT_ETIMEDOUT", false, "HT_ENOCONN"]);
    cable.down = false;
    assert.equal((await ht.call("lab", "Count")).count, 1);
  },

  async "failover: after kill -9, safe calls are repeated, others fail, and subscribers get a gap"(bench) {
    const [back, a, b] = await cluster(bench);
    const ht = bench.client([a, b]);
    const events = ht.subscribe("group:fleet");
    await next(events);
    const stream = ht.stream("primes", "List", { below: 1e6 }, { idempotent: true, window: 1 });
    await next(stream);
    const unsafe = failure(ht.call("lab", "Hang"));
    const safe = ht.call("lab", "Hang", {}, { idempotent: true });
    await hanging(ht, 2);
    await a.kill();
    assert.deepEqual([(await unsafe).code, (await unsafe).maybeDone], ["HT_EUNKNOWN", true]);
    assert.equal((await failure(stream.next().then(() => stream.next()))).code, "HT_EUNKNOWN");
    assert.deepEqual(await next(events), { gap: true });
    assert.equal(ht.status.node, b.full);
    await until("the safe call is repeated", () => ht.tries("Hang").length === 3);
    await ht.call("lab", "Release");
    await safe;
    assert.equal(ht.tries("List").length, 1);
    assert.equal(back.process.exitCode, null);
  },

  async "failover: calls to an entity are applied once, with cuts and kill -9"(bench) {
    const back = await bench.gateway("back", { store: true });
    const [a, b] = await Promise.all(["a", "b"].map((name) => bench.gateway(name, { peer: back, settings: FAST })));
    const cable = await bench.cable(a);
    cable.budgets = () => [6000, Infinity];
    const ht = bench.client([cable, b]);
    const counts = [];
    await times(8, async () => {
      for (let i = 0; i < 25; i++) {
        if (counts.push(Number((await ht.call("device/lamp", "Desire")).change_count)) === 100) a.kill();
      }
    });
    assert.deepEqual(counts.sort((x, y) => x - y), range(200));
    assert.equal(ht.status.node, b.full);
  },

  async "failover: a frozen gateway is left for the next"(bench) {
    const [, a, b] = await cluster(bench);
    const ht = bench.client([a, b], { ping: 100 });
    await online(ht);
    a.process.kill("SIGSTOP");
    await until("it has stopped", () => /\) T /.test(fs.readFileSync(`/proc/${a.process.pid}/stat`, "utf8")));
    await ht.call("lab", "Look", {}, { idempotent: true });
    assert.equal(ht.status.node, b.full);
  },

  async "drain: new calls wait, open ones finish, and the client moves"(bench) {
    const [back, a, b] = await cluster(bench);
    const direct = bench.client(back);
    const ht = bench.client([a, b]);
    const open = ht.call("lab", "Hang");
    await hanging(direct, 1);
    const held = new Promise((resolve) => {
      ht.onstatus = ({ state }) => state === "draining" && resolve(Promise.all([ht.call("lab", "Count"), direct.call("lab", "Release")]));
    });
    await Promise.all([a.stop(), open, held]);
    assert.equal(ht.status.node, b.full);
    assert.equal(ht.tries("Count").length, 1);
    assert.ok(ht.sent.findIndex((message) => message.method === "Count") > ht.sent.findLastIndex((message) => message.type === "hello"));
  },

  async "drain: a call that does not finish holds the client only for a while"(bench) {
    const [, a, b] = await cluster(bench);
    const ht = bench.client([a, b]);
    const open = failure(ht.call("lab", "Hang"));
    await hanging(ht, 1);
    await a.stop();
    assert.equal((await open).code, "HT_EUNKNOWN");
    await online(ht);
    assert.equal(ht.status.node, b.full);
  },

  async "token: it is renewed before it expires, and for each connection"(bench) {
    const cable = await bench.cable(await bench.gateway("a", { open: "" }));
    let asked = 0;
    // The gateway's word is shortened, so that the case does not wait for most of an hour.
    const shorten = (message) => message.expires_ms && asked < 3 ? { ...message, expires_ms: 100 } : message;
    const ht = bench.client(cable, { token: () => (asked++, bench.token()), rewrite: shorten });
    await until("two logins", () => ht.got.filter((message) => message.type === "ok").length === 2);
    cable.cut();
    await ht.call("lab", "Look");
    assert.deepEqual([asked, sessions(ht)], [4, 1]);
  },

  async "token: after it has really expired, calls and subscriptions go on with a new one"(bench) {
    const node = await bench.gateway("a", { open: "" });
    let brief = true;
    // A suspended laptop misses the time for the renewal in the same way.
    const ht = bench.client(node, { token: () => bench.token({ ttl: brief ? "2s" : "1h" }), rewrite: (message) => ({ ...message, expires_ms: undefined }) });
    const events = ht.subscribe("group:fleet");
    await next(events);
    brief = false;
    assert.deepEqual(await next(events), { gap: true });
    assert.ok(ht.got.some((message) => /expired/.test(message.reason)));
    await ht.call("lab", "Publish", { times: 1 });
    assert.equal((await next(events)).payload.count, 1);
  },

  async "token: calls, streams and subscriptions wait while the function fails"(bench) {
    const node = await bench.gateway("a", { open: "" });
    let ttl = "2s";
    let failures = 0;
    const token = () => ttl ? bench.token({ ttl }) : Promise.reject(new TypeError(`Failed to fetch ${++failures}`));
    const ht = bench.client(node, { token, rewrite: (message) => ({ ...message, expires_ms: undefined }) });
    const events = ht.subscribe("group:fleet");
    await next(events);
    ttl = "";
    await until("the subscription has asked for a token twice", () => failures >= 2);
    const [call, item] = [ht.call("lab", "Count"), next(ht.stream("primes", "List", { below: 9 }))];
    const hasty = await failure(ht.call("lab", "Look", {}, { timeout: 200 }));
    assert.equal(hasty.code, "HT_ETIMEDOUT");
    await until("the gateway has refused the calls", () => ht.got.filter((message) => message.code === "HT_EAUTH" && message.msg_id).length >= 4);
    ttl = "1h";
    assert.deepEqual([(await call).count, (await item).value], [1, "2"]);
    await ht.call("lab", "Publish", { times: 1 });
    for await (const event of events) if (!event.gap) break;
  },

  async "table: HT_EAUTH asks for one new token, and repeats once"(bench) {
    const node = await bench.gateway("a", { open: "" });
    const tokens = [undefined, await bench.token()];
    const ht = bench.client(node, { token: () => tokens.shift() });
    await online(ht);
    await times(5, () => ht.call("lab", "Count"));
    assert.deepEqual([ht.tries("Count").length, ht.sent.filter((message) => message.type === "login").length], [10, 1]);
    for (const [token, tries] of [[() => "", 2], [undefined, 1]]) {
      const stranger = bench.client(node, { token });
      const error = await failure(stranger.call("lab", "Count"));
      assert.deepEqual([error.code, error.maybeDone, stranger.tries("Count").length], ["HT_EAUTH", false, tries]);
    }
  },

  async "token: a refused one fails calls at once, a failing function does not, and both recover"(bench) {
    const node = await bench.gateway("a", { open: "" });
    const good = await bench.token();
    let token = () => "forged";
    const ht = bench.client(node, { token: () => token() });
    assert.equal((await failure(ht.call("lab", "Look"))).code, "HT_EAUTH");
    token = () => { throw new Error("the login service is down"); };
    const call = ht.call("lab", "Look");
    await until("the status says why", () => /service is down/.test(ht.status.error?.reason));
    token = () => good;
    await call;
  },

  async "token: that of another user starts a new session"(bench) {
    const tokens = [await bench.token(), await bench.token({ user: "bob" })];
    const shorten = (message) => message.expires_ms && tokens.length > 0 ? { ...message, expires_ms: 1 } : message;
    const last = tokens[1];
    const ht = bench.client(await bench.gateway(), { token: () => tokens.shift() ?? last, rewrite: shorten });
    await until("the second session", () => sessions(ht) === 2);
    assert.match(await ht.call("mirror", "Who", ""), / bob /);
  },

  async "close: nothing keeps the process alive or reconnects, in any state"(bench) {
    const node = await bench.gateway();
    const cable = await bench.cable(node);
    const project = bench.project("ws");
    cable.down = true;
    fs.writeFileSync(`${project}/main.js`, `
      import WebSocket from "ws";
      import { connect } from ${JSON.stringify(`${ROOT}/bindings/js/hardtack.js`)};
      const options = { WebSocket, timeout: 1e9, token: () => ${JSON.stringify(await bench.token())} };
      connect("${node.ws}", options).close();
      for (const [url, isTime] of [["${node.ws}", (s) => s.state === "online"], ["${node.ws}", () => true], ["${cable.ws}", (s) => s.error]]) {
        const ht = connect(url, options);
        ht.call("lab", "Hang").catch((error) => console.log(error.code));
        ht.onstatus = (status) => isTime(status) && ht.close();
      }
      const stuck = connect("${node.ws}", { WebSocket, token: () => new Promise(() => setImmediate(() => stuck.close())) });
      const noisy = connect("${node.ws}", options);
      noisy.onstatus = () => { throw new Error("a fault of the program"); };
      await noisy.call("lab", "Look");
      noisy.close();`);
    assert.equal(await shell(project, process.execPath, "main.js"), "HT_ECLOSED\n".repeat(3));
  },
};
