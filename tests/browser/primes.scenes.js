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
    const ht = (await import("/hardtack.js")).connect();
    const got = [];
    for await (const prime of ht.stream("primes", "List", { below: 10 }, { window: 1 })) got.push(prime.value);
    await ht.stream("primes", "Lost").next().catch((error) => got.push(error.code));
    return got.join();
  });
  assert.strictEqual(few, "2,3,5,7,HT_ENOVARIANT");
}

module.exports = { "primes: a stream is read on demand": primes };
