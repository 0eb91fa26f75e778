// SPDX-License-Identifier: Apache-2.0
// The dashboard's table of job queues.
"use strict";
const assert = require("node:assert");
const { fitsEveryScreen } = require("./layout.js");

const ODD = '<img src=x> "a" \\n é';
const LONG = "a-queue-whose-name-is-much-too-long-".repeat(6);

async function queues(scene, ...options) {
  const front = await scene.node("front", "--gateway-port", "any", "--dashboard", "local");
  const page = await scene.page(front.url("/dashboard"));
  await page.click('nav a[href="#/jobs"]');
  await page.waitForSelector("#jobs .none");

  const back = await scene.node("back", "--connect", front.address(), "--load", `${scene.plugin("mail")}:host work`,
    "--kv-directory", scene.path("kv"), "--kv-bootstrap", ...options);
  const add = (queue, to, gate = "") => back.run("call", `hardtack.jobs/${queue}`, "Add", JSON.stringify({
    service: "Mailer", method: "Send", request: btoa(String.fromCharCode(10, to.length) + to + String.fromCharCode(18, gate.length) + gate) }));
  const shows = (wanted) => scene.until(`the rows ${wanted}`, async () => {
    const rows = await page.$$eval("#jobs tbody tr", (all) => all.map((row) => [...row.cells].map((cell) => cell.textContent)));
    return wanted === rows.map((cells) => cells.join("|").replace(/\d+ s$/, "due")).sort().join("\n");
  });
  await shows("mail|active|0|0|0|0|0|0|1|4|–"); // a queue that has only a worker is not stored yet
  add("mail", "bad");
  for (let i = 0; i < 6; i++) add("mail", "ann", scene.path("never"));
  add(ODD, "ann");
  add(LONG, "ann");
  const unserved = `${ODD}|no worker|1|0|0|0|0|0|0|0|due\n${LONG}|no worker|1|0|0|0|0|0|0|0|due`;
  await shows(`${unserved}\nmail|failed jobs|2|0|4|0|1|0|1|4|due`);
  assert.match(back.run("jobs"), /^mail +2 +4 +1 +0 +1 +4 /m);
  assert.deepStrictEqual(await page.$$eval("#jobs td.bad", (all) => all.map((cell) => cell.dataset.column).sort()), ["failed", "state", "state", "state"]);
  assert.strictEqual(await page.locator("main img").count(), 0);
  await fitsEveryScreen(scene, page, "jobs");

  back.run("jobs", "delete", "mail", "--failed");
  await shows(`${unserved}\nmail|active|2|0|4|0|0|0|1|4|due`);
}

module.exports = {
  "dashboard: job queues": (scene) => queues(scene),
  "dashboard: job queues in a subprocess": (scene) => queues(scene, "--isolate"),
};
