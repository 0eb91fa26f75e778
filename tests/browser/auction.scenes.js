// SPDX-License-Identifier: Apache-2.0
// The auction as `make auction` starts it: a sale goes on when the node of its room is killed.
"use strict";
const { spawn } = require("node:child_process");
const path = require("node:path");

const RUN = path.join(__dirname, "..", "..", "examples", "auction", "run");
const LIMIT_MS = 60000;

// What the script has printed when the auction is open.
async function start(scene) {
  const run = spawn(RUN, ["--build", scene.build], { stdio: ["ignore", "pipe", "inherit"] });
  let said = "";
  scene.also(() => run.kill());
  run.stdout.on("data", (data) => { said += data; });
  await scene.until("the auction opens", () => said.includes("Ctrl-C"), LIMIT_MS);
  return said;
}

async function enter(scene, url, name, options) {
  const page = await scene.page(url, options);
  await page.fill("input", name);
  await page.click("form button");
  return page;
}

const shows = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor({ timeout: LIMIT_MS });

// On a slow machine Anne's lot may be sold before Jack bids, so only the sum of a purse is certain.
const isWhole = (page) => page.waitForFunction(() => [...document.querySelectorAll("#purse :is(b, li)")]
  .reduce((sum, item) => sum + Number(/\d+$/.exec(item.textContent)), 0) === 1000, null, { timeout: LIMIT_MS });

async function sale(scene) {
  const said = await start(scene);
  const url = /http:\S+/.exec(said)[0];
  const dashboard = await scene.page(new URL("/dashboard", url).href);
  const anne = await enter(scene, url, "Anne");
  const jack = await enter(scene, url, "Jack", { viewport: { width: 380, height: 700 }, colorScheme: "dark" });
  await shows(dashboard, "#entities tr", /purse.*gamma@demo/);
  await scene.shot(dashboard, "dashboard-entities");
  await anne.click("#cabin button[value='10']");
  await shows(jack, "#cabin", "Anne");
  await jack.click("#cabin button[value='50']");
  await shows(anne, "#cabin", "Jack");
  const home = await scene.until("the room's node", async () => /on (\w+)@/.exec(await anne.innerText("#cabin .home")));
  process.kill(Number(new RegExp(`kill -9 (\\d+) +# ${home[1]}`).exec(said)[1]), "SIGKILL");
  await shows(jack, "#purse li", /\d/);
  await Promise.all([anne, jack].map(isWhole));
  await anne.click("#hold button[value='50']");
  await shows(jack, "#hold", "Anne");
  await scene.shot(anne, "auction");
  await scene.shot(jack, "auction-phone");
}

module.exports = { "auction: a sale outlives its node": sale };
