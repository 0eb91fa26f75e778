// SPDX-License-Identifier: Apache-2.0
// What the dashboard and `hardtack top` show of a store that is kept in PostgreSQL.
"use strict";
const assert = require("node:assert");
const { spawn } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const readline = require("node:readline");

async function store(scene) {
  // The script removes its server when its input ends.
  const server = spawn(path.join(__dirname, "../storage/postgres"), { stdio: ["pipe", "pipe", "inherit"] });
  scene.also(() => server.stdin.destroy());
  const answers = readline.createInterface({ input: server.stdout })[Symbol.asyncIterator]();
  const url = (await answers.next()).value;
  assert.ok(url, "PostgreSQL does not start");
  if (url.startsWith("skip: ")) return { skip: url.slice("skip: ".length) };

  fs.writeFileSync(scene.path("s.conf"), `[security]\ncookie_file = ${scene.cookie}\n[kv]\npostgres = main\n[postgres main]\nurl = ${url}\n`);
  const s = await scene.node("s", "--config", scene.path("s.conf"));
  const front = await scene.node("front", "--connect", s.address(), "--gateway-port", "any", "--dashboard", "local");
  const page = await scene.page(front.url("/dashboard#/store"));
  const bothShow = async (row) => {
    await scene.until(`${row} on the page`, async () => new RegExp(`^${row}[^@]*$`).test((await page.innerText("#postgres tbody")).replace(/\s+/g, " ")));
    await scene.until(`${row} in top`, () => new RegExp(`STORE OF POSTGRESQL .*\n${row}`).test(front.run("top", "--once").replace(/ +/g, " ")));
  };
  s.run("kv", "put", "motd", "Ahoy");
  await bothShow("s@test up \\d+ 1 ");
  assert.deepStrictEqual([await page.isVisible("#postgres"), await page.isVisible("#stores")], [true, false]);
  server.stdin.write("crash\n");
  assert.strictEqual((await answers.next()).value, "crash");
  await bothShow("s@test down ");
  await scene.shot(page, "dashboard-store-postgres");
}

module.exports = { "dashboard: a store in PostgreSQL": store };
