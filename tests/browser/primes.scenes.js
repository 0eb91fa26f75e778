// SPDX-License-Identifier: Apache-2.0
// A page reads a stream from another node, no faster than its visitor clicks.
"use strict";
const assert = require("node:assert");
const path = require("node:path");

async function primes(scene) {
  const a = await scene.node("a", "--load", scene.plugin("primes"));
  const b = await scene.node("b", "--connect", a.address(), "--gateway-port", "any", "--gateway-public", "primes",
    "--gateway-pages", path.join(__dirname, "../../examples/primes/page"));
  await b.sees(a);
  const page = await scene.page(b.url());
  const shows = (last) => scene.until(`primes up to ${last}`, async () => (await page.textContent("#primes")).endsWith(` ${last} `));
  await shows(541);
  await page.click("button");
  await shows(1223);
  assert.ok(JSON.parse(a.run("call", "primes", "Tested", "{}")).value < 5000);

  const few = await page.evaluate(async () => {
    const { stream } = await import("/stream.js");
    const socket = new WebSocket(`ws://${location.host}/ws`);
    const got = [];
    await new Promise((resolve) => { socket.onopen = resolve; });
    for await (const prime of stream(socket, { to: "primes", method: "List", payload: { below: 10 } }, 1)) got.push(prime.value);
    await stream(socket, { to: "primes", method: "Lost" }).next().catch((error) => got.push(error.code));
    return got.join();
  });
  assert.strictEqual(few, "2,3,5,7,HT_ENOVARIANT");
}

module.exports = { "primes: a stream is read on demand": primes };
