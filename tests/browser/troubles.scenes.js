// SPDX-License-Identifier: Apache-2.0
// Five troubles among 10,000 actors on three nodes, on the first screens of the dashboard and of `hardtack top`.
// The troubles are those of tests/system/plugins/trouble_plugin.c.  The terminal is tmux, with 80 columns and 24 rows.
"use strict";
const assert = require("node:assert");
const { spawnSync } = require("node:child_process");

const FIVE = [
  /doomed on a@test has given up fuse: 1(x| time) in the last hour/, /looping on a@test restarts children fuse: \d+(x| times?) in the last minute/,
  /teller on c@test is overloaded \d+k? calls refused/, /<b>alice<\/b> on b@test has a backlog 400\d messages/,
  /cruncher on b@test uses a core \d+% busy/,
];
// The busy time needs some seconds to rise, and the first refusals need some too.
const LIMIT_MS = 60000;

const oneLine = (text) => text.replace(/\s+/g, " ");
const namesAll = (text) => FIVE.every((trouble) => trouble.test(oneLine(text)));
const reads = (scene, page, selector, what) => scene.until(`${what} in ${selector}`, async () => what.test(oneLine(await page.innerText(selector))));

class Terminal {
  constructor(scene, ...command) {
    this.scene = scene;
    this.tmux("-f", "/dev/null", "new-session", "-d", "-x", "80", "-y", "24", ...command);
    scene.also(() => this.tmux("kill-server"));
  }

  tmux(...args) {
    return spawnSync("tmux", ["-S", this.scene.path("tmux"), ...args], { encoding: "utf8", env: this.scene.env }).stdout;
  }

  press(...keys) { this.tmux("send-keys", ...keys); }

  // Returns the first screen that `fits`.
  async shows(fits, limit = undefined) {
    let screen = "";
    await this.scene.until(`${fits} in the terminal`, async () => {
      await new Promise((resolve) => setTimeout(resolve, 100)); // each look starts a process
      screen = this.tmux("capture-pane", "-p");
      return fits instanceof RegExp ? fits.test(oneLine(screen)) : fits(screen);
    }, limit).catch((error) => { throw new Error(`${error.message}\n${screen}`); });
    return screen;
  }

  // Opens the line that is `below` the first, and returns to the cluster.  It tries again, because a node that answers late changes the lines.
  inspects(below, what) {
    return this.scene.until(`${what} after Enter`, async () => {
      this.press(...Array(40).fill("Up"), ...Array(below).fill("Down"), "Enter");
      const screen = await this.shows(/INSPECT (actor|cannot)/);
      this.press("Enter");
      await this.shows(/NEEDS ATTENTION/);
      return what.test(oneLine(screen)) && screen;
    }, LIMIT_MS);
  }
}

// Returns the text of the concerns that are in sight without scrolling.
const concernsInSight = (page) => page.$eval("#concerns ul", (list) => [...list.children].filter((item) =>
  item.getBoundingClientRect().bottom <= Math.min(innerHeight, list.getBoundingClientRect().bottom + 1)).map((item) => item.innerText).join(" "));

async function firstScreens(scene, page, top) {
  scene.keep("top-troubles", await top.shows(namesAll, LIMIT_MS));
  for (const [screen, width, height] of [["phone", 390, 844], ["desktop", 1280, 800]]) {
    await page.setViewportSize({ width, height });
    await scene.until(`all five troubles on the ${screen}`, async () => namesAll(await concernsInSight(page)), LIMIT_MS);
    await scene.shot(page, `dashboard-troubles-${screen}`);
  }
  await reads(scene, page, "#numbers", / 10k actors .* [1-9]\d* restarts/);
}

// The backlog and the cruncher are in a subprocess, and have no stand-ins in its parent.
async function sorts(scene, page, top) {
  top.tmux("resize-window", "-x", "110", "-y", "50");
  top.press("b");
  scene.keep("top-busy", await top.shows(/PROCESS OF SUBPROCESS CPU MEMORY .*b@test trouble_plugin [1-9]\d*% [\d.]+ MiB .*BY BUSY TIME [^@]* cruncher b@test \d+%/));
  await page.click('nav a[href="#/nodes"]');
  await reads(scene, page, "#processes", /a@test \d+% [\d.]+ MiB .*b@test trouble_plugin [1-9]\d*% [\d.]+ MiB/);
  await page.click('nav a[href="#/actors"]');
  await reads(scene, page, "#busy tbody", /^cruncher b@test \d+%/);
  await reads(scene, page, "#mailboxes tbody", /^<b>alice<\/b> b@test 400\d/);
  await scene.shot(page, "dashboard-troubles-actors");
  top.press("m");
  await top.shows(/BY MAILBOX [^@]* <b>alice<\/b> b@test 400\d/);
}

async function opensDetails(scene, page, top) {
  const answers = [];
  page.on("response", (response) => answers.push(response.text().catch(() => "")));
  await page.click("#mailboxes tbody a");
  await reads(scene, page, "#relations", /label <b>alice<\/b> subprocess trouble_plugin messages \d+ handled, 400\d queued.* waits for/);
  await scene.shot(page, "dashboard-troubles-details");
  assert.doesNotMatch((await Promise.all(answers)).join(), /secret|Stall/);
  assert.strictEqual(await page.locator("#relations b, #mailboxes b").count(), 0);

  // The first concern has no running actor, so the cursor passes over it.
  scene.keep("top-inspect", await top.inspects(0, /name looping .* child=fuse node=\S+ state=\w+ restarts=[1-9]\d* last_error=failed/));
  await top.inspects(2, /label <b>alice<\/b> .* queued 400\d Stall .* secret/);
}

async function troubles(scene) {
  if (spawnSync("tmux", ["-V"]).status !== 0) return { skip: "no tmux" };
  const load = ["--load", scene.plugin("trouble")];
  const a = await scene.node("a", ...load, "--gateway-port", "any", "--dashboard", "local");
  const b = await scene.node("b", ...load, "--isolate", "--connect", a.address());
  const c = await scene.node("c", ...load, "--connect", a.address());
  await a.sees(b, c);
  const page = await scene.page(a.url("/dashboard"));
  const plant = (node, trouble) => node.run("call", `${node.full}:planter`, trouble, "[]");
  plant(a, "Loop");
  plant(a, "GiveUp");
  plant(b, "Backlog");
  plant(c, "Overload");
  plant(b, "Core");
  const top = new Terminal(scene, scene.program, "top", "--interval", "500ms", "--node", `unix:${a.socket}`);
  await firstScreens(scene, page, top);
  await sorts(scene, page, top);
  plant(b, "Rest");
  await opensDetails(scene, page, top);
  return {};
}

module.exports = { "troubles: five on the first screens": troubles };
