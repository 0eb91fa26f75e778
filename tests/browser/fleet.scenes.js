// SPDX-License-Identifier: Apache-2.0
// The fleet as `make fleet` starts it: the page shows what C and Python publish, and goes on when
// alpha, which has the page's connection, is killed.
"use strict";
const assert = require("node:assert");
const { spawn } = require("node:child_process");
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

module.exports = { "fleet: the page outlives its node": live };
