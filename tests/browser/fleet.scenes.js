// SPDX-License-Identifier: Apache-2.0
// The fleet as `make fleet` starts it: the page shows what C and Python publish, and goes on when
// alpha, which has the page's connection, is killed.
"use strict";
const assert = require("node:assert");
const { spawn } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const { fitsEveryScreen, repeat } = require("./layout.js");

const RUN = path.join(__dirname, "..", "..", "examples", "fleet", "run");
const LIMIT_MS = 60000;
const DEVICES = 6;

// Returns the counts of readings on the page, two for each device.
const counts = (page) => page.$$eval(".device, .analyst", (lines) => lines.map((line) => parseInt(line.textContent) || 0));

async function allCountsGrow(scene, page) {
  await scene.until("all devices are shown", async () => (await counts(page)).length === 2 * DEVICES, LIMIT_MS);
  const before = await counts(page);
  await scene.until("all counts grow", async () => (await counts(page)).every((n, i) => n > before[i] + 3), LIMIT_MS);
}

async function live(scene) {
  const run = spawn(RUN, ["--build", scene.build], { stdio: ["ignore", "pipe", "inherit"] });
  const closed = new Promise((resolve) => run.once("close", resolve));
  let said = "";
  scene.also(() => run.kill());
  run.stdout.on("data", (data) => { said += data; });
  await scene.until("the fleet runs", () => said.includes("Ctrl-C"), LIMIT_MS);

  const page = await scene.page(/http:\S+/.exec(said)[0]);
  await allCountsGrow(scene, page);
  process.kill(Number(/kill -9 (\d+) +# alpha/.exec(said)[1]), "SIGKILL");
  await page.locator("#status", { hasText: /connected to (beta|gamma)/ }).waitFor({ timeout: LIMIT_MS });
  await allCountsGrow(scene, page);
  assert.match(await page.innerText("section:has-text('icebox') .statistics"), /^mean -1\d\.\d ± \d/);
  await scene.shot(page, "fleet");
  await page.$eval("section h2", (name) => { name.textContent = "thermometer".repeat(8); });
  await repeat(page, "section", 30);
  await fitsEveryScreen(scene, page, "fleet");

  run.kill("SIGINT");
  assert.strictEqual(await closed, 0, said);
  assert.match(said, /Nothing is lost/);
}

// No analyst runs here, so the cards have only the figures of the devices.
async function stopped(scene, name, viewport) {
  fs.writeFileSync(scene.path("a.conf"), `[security]\ncookie_file = ${scene.cookie}\n[entities]\nalone = yes
[gateway]\nport = any\npublic = send device/*, send analyst/*, subscribe group:fleet\npages = ${path.join(RUN, "..", "page")}\n`, { mode: 0o600 });
  const node = await scene.node("a", "--config", scene.path("a.conf"), "--load", path.join(scene.build, "examples", "fleet", "device_plugin.so"));
  const page = await scene.page(node.url(), { viewport });
  const reportUntil = (what, devices, condition) => scene.until(what, () => {
    for (const device of devices) node.run("call", `device/${device}`, "Report", '{"celsius": 20}');
    return condition();
  });
  const staleCards = () => page.locator("section.stale h2").allTextContents();
  await reportUntil("both cards are shown", ["galley", "icebox"], async () => await page.locator("section").count() === 2);
  await reportUntil("only the silent device is marked", ["galley"], async () => (await staleCards()).join() === "icebox");
  assert.match(await page.innerText("section.stale .age"), /^not updated for \d+ s$/);
  await scene.shot(page, `fleet-stopped-${name}`);
  await reportUntil("the mark goes", ["galley", "icebox"], async () => (await staleCards()).length === 0);
}

module.exports = {
  "fleet: the page outlives its node": live,
  "fleet: a phone marks the figures that have stopped": (scene) => stopped(scene, "phone", { width: 390, height: 780 }),
  "fleet: a laptop marks the figures that have stopped": (scene) => stopped(scene, "laptop", { width: 1280, height: 720 }),
};
