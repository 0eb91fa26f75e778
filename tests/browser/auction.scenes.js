// SPDX-License-Identifier: Apache-2.0
// The auction as `make auction` starts it: sales go on when alpha is killed, which has the pages'
// connections and the room "hold".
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

// A bid that comes just after the hammer is sent back, and must be made again.
const bid = (scene, page, room) => scene.until("the bid is taken", () => page.$eval(room, (section) =>
  /from you|Sold to Jack/.test(section.innerText) || section.querySelector("button[value='50']").click()), LIMIT_MS);

async function sale(scene) {
  const said = await start(scene);
  const url = /http:\S+/.exec(said)[0];
  const dashboard = await scene.page(new URL("/dashboard#/entities", url).href);
  const anne = await enter(scene, url, "Anne");
  const jack = await enter(scene, url, "Jack", { viewport: { width: 380, height: 700 }, colorScheme: "dark" });
  await shows(dashboard, "#entities tr", /purse.*gamma@demo/);
  await scene.shot(dashboard.locator("#entities"), "dashboard-entities");
  await dashboard.close();
  await anne.click("#hold button[value='10']");
  await shows(jack, "#hold", "Anne");
  await bid(scene, jack, "#hold");
  process.kill(Number(/kill -9 (\d+) +# alpha/.exec(said)[1]), "SIGKILL");
  await anne.click("#cabin button[value='50']");
  await Promise.all([anne, jack].map((page) => shows(page, "#purse li", /\d/)));
  await Promise.all([anne, jack].map(isWhole));
  await scene.shot(anne, "auction");
  await scene.shot(jack, "auction-phone");
}

module.exports = { "auction: a sale outlives its node": sale };
