// SPDX-License-Identifier: Apache-2.0
// The JavaScript client in a browser, with the programs of docs/javascript.md.
"use strict";
const assert = require("node:assert");
const { execFile } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

// Writes a folder of pages whose app.js is a program of the manual, and returns its path.
async function pages(scene, name, edit = (text) => text) {
  const { program } = await import("../javascript/manual.js");
  const folder = scene.path("page");
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(path.join(folder, "index.html"), program("page/index.html"));
  fs.writeFileSync(path.join(folder, "app.js"), edit(program(name)));
  return folder;
}

async function firstPage(scene) {
  const a = await scene.node("a", "--load", scene.plugin("calculator"), "--gateway-port", "any", "--gateway-public", "calculator",
    "--gateway-pages", await pages(scene, "page/app.js"));
  await (await scene.page(a.url())).getByText("2.5").waitFor();
}

async function tour(scene) {
  const key = scene.path("token.key");
  scene.run("token", "key", "-o", key);
  const start = (name, gateway, ...args) => {
    fs.writeFileSync(scene.path(`${name}.conf`), `[security]\ncookie_file = ${scene.cookie}\n[gateway]\nport = any\norigins = *\n` +
      `token_key_file = ${key}\n${gateway}\n[clients users]\nclaim = *\ntargets = *, group:*\n`, { mode: 0o600 });
    return scene.node(name, "--config", scene.path(`${name}.conf`), ...args);
  };
  const back = await scene.node("back", "--load", path.join(scene.build, "tests/javascript/lab_plugin.so"), "--load", scene.plugin("primes"),
    "--kv-directory", scene.path("kv"), "--kv-bootstrap");
  const a = await start("a", "", "--connect", back.address());
  const b = await start("b", "", "--connect", back.address());
  await Promise.all([a.sees(back), b.sees(back)]);
  const folder = await pages(scene, "tour.js", (text) => text.replace("wss://a.example.org", a.url("")).replace("wss://b.example.org", b.url("")));
  const front = await start("front", `pages = ${folder}`);

  const page = await scene.page(front.url("/healthz"));
  const logged = [];
  let client;
  page.on("console", (message) => message.type() === "log" && logged.push(message.text()));
  page.on("dialog", (dialog) => dialog.message() === "Pay 12?" ? dialog.accept() : dialog.dismiss());
  page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => { client = JSON.parse(payload).client ?? client; }));
  await page.route("**/token", (route) => route.fulfill({ body: scene.run("token", "issue", "--key-file", key, "--user", "ada") }));
  // A page on plain HTTP has no randomUUID().
  await page.addInitScript(() => { delete Crypto.prototype.randomUUID; });
  await page.goto(front.url(), { waitUntil: "commit" });

  const reads = () => logged.filter((line) => /value: on/.test(line)).length;
  await scene.until("the first gap", () => reads() === 1);
  assert.deepStrictEqual([logged.length, logged[24], await page.title()], [26, "97", "online"]);
  // The call must not block this process, which has to answer the page's dialog.
  const asked = await new Promise((resolve, reject) => execFile(scene.program,
    ["call", "--node", `unix:${back.socket}`, "lab", "Ask", JSON.stringify({ node: a.full, client, method: "Confirm", json: '{"price": 12}' })],
    { env: scene.env }, (error, out) => error ? reject(error) : resolve(out)));
  assert.deepStrictEqual(JSON.parse(JSON.parse(asked).value), { ok: true });

  await a.kill();
  await scene.until("the gap after the failover", () => reads() === 2);
  await scene.until("an event arrives", () => {
    back.run("call", "lab", "Publish", '{"times": 1}');
    return logged.some((line) => /count: 1/.test(line));
  });
}

// The page's timers are replaced by a clock that jumps a minute at a time, as in a hidden tab.
async function hiddenTab(scene) {
  const a = await scene.node("a", "--load", scene.plugin("calculator"), "--gateway-port", "any", "--gateway-public", "calculator");
  const page = await scene.page(a.url("/healthz"));
  await page.clock.install();
  await page.evaluate(async () => {
    Object.assign(window, { states: [], pings: 0, pongs: 0 });
    class Counting extends WebSocket {
      constructor(...args) {
        super(...args);
        this.addEventListener("message", ({ data }) => { window.pongs += data.includes("pong"); });
      }

      send(data) {
        window.pings += data.includes("ping");
        super.send(data);
      }
    }
    window.ht = (await import("/hardtack.js")).connect(undefined, { WebSocket: Counting });
    window.ht.onstatus = ({ state }) => window.states.push(state);
    await window.ht.call("calculator", "Add", {});
  });
  await scene.until("three pings are answered", async () => {
    const [pings, pongs] = await page.evaluate(() => [window.pings, window.pongs]);
    if (pings === pongs) await page.clock.fastForward(60000);
    return pongs >= 3;
  });
  assert.deepStrictEqual(await page.evaluate(() => window.states), ["connecting", "online"]);
}

module.exports = {
  "client: the first page of the manual": firstPage,
  "client: the tour of the manual, with a failover": tour,
  "client: a tab with slow timers keeps its connection": hiddenTab,
};
