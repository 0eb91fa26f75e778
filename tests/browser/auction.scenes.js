// SPDX-License-Identifier: Apache-2.0
// The auction as `make auction` starts it: sales go on when alpha is killed, which has the pages'
// connections and the room "hold".
"use strict";
const assert = require("node:assert");
const { spawn } = require("node:child_process");
const path = require("node:path");
const { fitsEveryScreen, hiddenAmong, repeat } = require("./layout.js");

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

async function fullScreen(scene) {
  const said = await start(scene);
  const url = /http:\S+/.exec(said)[0];
  const dashboard = await scene.page(/http:\S+dashboard/.exec(said)[0]);
  await shows(dashboard, "#numbers a", /^3nodes up/);
  // The members of a new store begin anew when they form it, which is no restart.
  assert.strictEqual(await dashboard.locator("#numbers a", { hasText: "restarts" }).textContent(), "0restarts");
  await dashboard.close();

  const [rival, page] = [await enter(scene, url, "M".repeat(24)), await enter(scene, url, "W".repeat(24))];
  await page.click("#cabin button[value='50']");
  await shows(page, "#purse li", /\d/);
  await rival.click("#hold button[value='50']");
  await shows(page, "#hold", "MMM");
  // The page redraws its purse, so a copy gets the many lots.
  await page.$eval("#purse", (purse) => { purse.before(purse.cloneNode(true)); purse.previousSibling.id = "copy"; purse.style.display = "none"; });
  await repeat(page, "#copy li", 40);
  await fitsEveryScreen(scene, page, "auction", { inView: ["#copy b"] });
  await page.setViewportSize({ width: 375, height: 667 });
  for (const room of ["#galley", "#cabin", "#hold"]) {
    await page.$eval(`${room} .bids`, (bids) => bids.scrollIntoView({ block: "nearest" }));
    assert.deepStrictEqual(await page.evaluate(hiddenAmong, [`${room} .bids`, "#copy b"]), []);
  }
  await scene.shot(page, "auction-bidding", { fullPage: false });
}

module.exports = { "auction: a sale outlives its node": sale, "auction: a full screen": fullScreen };
