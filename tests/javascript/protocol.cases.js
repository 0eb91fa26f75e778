// SPDX-License-Identifier: Apache-2.0
// What the gateway does for the client, seen on a bare WebSocket.
import assert from "node:assert/strict";
import fs from "node:fs";
import { hanging, ROOT, until } from "./bench.js";

export default {
  async "protocol: the welcome has the limits, the token's life and what was read"(bench) {
    const node = await bench.gateway("a", { settings: "messages_per_second = 50\nmessages_burst = 70\ncalls = 9\nmessage_bytes = 4KiB" });
    const token = (await bench.token()).trim();
    const first = await bench.raw(node);
    await first.ask({ type: "ping" });
    const welcome = await first.ask({ type: "hello", token });
    assert.deepEqual([welcome.taken, welcome.rate, welcome.burst, welcome.calls, welcome.message_bytes], [0, 50, 70, 9, 4096]);
    assert.ok(welcome.expires_ms > 1800e3 && welcome.expires_ms <= 3601e3);
    const ok = await first.ask({ type: "login", token: (await bench.token({ ttl: "4h" })).trim(), msg_id: "1" });
    assert.ok(ok.expires_ms > 3 * 3600e3);
    assert.equal((await first.ask({ nonsense: 1 })).code, "HT_EARGS");
    const again = await (await bench.raw(node)).ask({ type: "resume", resume: welcome.resume, received: 2, token });
    assert.deepEqual([again.resumed, again.taken], [true, 2]);
    assert.equal((await (await bench.raw(node)).ask({ type: "hello" })).expires_ms, undefined);
  },

  async "protocol: the notice of the rate limit counts up to the refused message"(bench) {
    const socket = await bench.raw(await bench.gateway("a", { settings: "messages_per_second = 1\nmessages_burst = 5" }));
    await socket.ask({ type: "hello" });
    let answer;
    let count = 0;
    do answer = await socket.ask({ type: "ping", msg_id: String(++count) }); while (answer.type === "pong");
    assert.deepEqual([answer.type, answer.code, answer.taken], ["notice", "HT_EBUSY", count]);
    assert.equal((await socket.take()).msg_id, String(count));
  },

  async "protocol: a resume can be repeated with its msg_id, until the client says more"(bench) {
    const node = await bench.gateway();
    const { resume } = await (await bench.raw(node)).ask({ type: "hello" });
    const attempt = async (msg_id) => {
      const socket = await bench.raw(node);
      return { socket, ...await socket.ask({ type: "resume", resume, msg_id }) };
    };
    assert.equal((await attempt("a".repeat(16))).resumed, true);
    for (const other of [undefined, "b".repeat(16)]) assert.equal((await attempt(other)).resumed, false);
    const repeated = await attempt("a".repeat(16));
    assert.equal(repeated.resumed, true);
    await repeated.socket.ask({ type: "ping" });
    assert.equal((await attempt("a".repeat(16))).resumed, false);
  },

  async "protocol: cancel ends a call once, and frees its place"(bench) {
    const node = await bench.gateway("a", { settings: "calls = 1" });
    const ht = bench.client(node);
    const socket = await bench.raw(node);
    const expectCancelled = async (msg_id) => {
      const answer = await socket.ask({ type: "cancel", msg_id });
      assert.deepEqual([answer.code, answer.msg_id], ["HT_ECANCELLED", msg_id]);
    };
    // This call is cancelled while the gateway fetches the service's description, or just after that.
    socket.send({ to: "lab", method: "Hang", msg_id: "early", timeout_ms: 60000 });
    await expectCancelled("early");
    await hanging(ht, 0);
    socket.send({ to: "lab", method: "Hang", msg_id: "late", timeout_ms: 60000 });
    await hanging(ht, 1);
    await expectCancelled("late");
    await hanging(ht, 0);
    socket.send({ type: "cancel", msg_id: "late" });
    socket.send({ type: "cancel", msg_id: "unknown" });
    assert.equal((await socket.ask({ to: "lab", method: "Count", msg_id: "next" })).type, "reply");
  },

  async "protocol: the gateway serves the client, unless the user has a page of that name"(bench) {
    const pages = bench.path("pages");
    fs.mkdirSync(pages);
    fs.writeFileSync(`${pages}/hardtack.js`, "mine");
    const node = await bench.gateway("a", { settings: `pages = ${pages}` });
    const get = () => fetch(`http://127.0.0.1:${node.gateway}/hardtack.js`);
    assert.equal(await (await get()).text(), "mine");
    fs.rmSync(`${pages}/hardtack.js`);
    node.process.kill("SIGHUP");
    await until("the user's page is gone", async () => await (await get()).text() !== "mine");
    const answer = await get();
    assert.match(answer.headers.get("content-type"), /^text\/javascript/);
    assert.equal(await answer.text(), fs.readFileSync(`${ROOT}/bindings/js/hardtack.js`, "utf8"));
  },
};
