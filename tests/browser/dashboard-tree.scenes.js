// SPDX-License-Identifier: Apache-2.0
// The dashboard's supervision tree, with the actors of tests/system/plugins/tree_plugin.c.
"use strict";
const assert = require("node:assert");

const ODD = '<img src=x> "a&b"';

const text = async (page, selector) => (await page.innerText(selector)).replace(/\s+/g, " ");
const reads = (scene, page, selector, what) => scene.until(`${what} in ${selector}`, async () => what.test(await text(page, selector)));
// Each line of the tree as "LEVEL TITLE".
const lines = (page) => page.$$eval("#tree li", (items) => items.map((item) => `${item.ariaLevel} ${(item.querySelector("a") ?? item).innerText.trim()}`));
const actor = (page, name) => page.locator("#tree").getByRole("link", { name, exact: true });

async function foldsAndFilters(scene, page) {
  await reads(scene, page, "#tree .note", /^3033 actors/);
  assert.deepStrictEqual((await lines(page)).slice(0, 3), ["1 shop", "2 sessions", "3 session 1"]);
  await reads(scene, page, "#tree ul", /sessions 3000 children, 3001 links .* session 20 1 link Show 200 more of 2980 till/);
  assert.ok((await lines(page)).includes("30 end of the chain"));
  await page.evaluate(() => { for (let i = 0; i < 5; i++) document.querySelector("#tree .more button").click(); });
  await reads(scene, page, "#tree .none", /first 1000 lines/);
  await page.locator('[aria-label="Children of sessions"]').press("Enter");
  assert.deepStrictEqual((await lines(page)).slice(0, 3), ["1 shop", "2 sessions", "2 till"]);
  assert.strictEqual(await page.evaluate(() => document.activeElement.ariaExpanded), "false");

  await page.fill("#tree [type=search]", "<IMG");
  await scene.until("the label and the group match", async () => (await lines(page)).join() === `1 shop,2 sessions,3 ${ODD},2 till`);
  await actor(page, ODD).click();
  await reads(scene, page, "#relations", /label <img src=x> "a&b" parent sessions/);
  assert.strictEqual(await page.locator("main img").count(), 0);
}

// The page follows its address in a later task.  So each step waits until it is drawn, or the next would act on the old tree.
async function followsRelations(scene, page) {
  await page.fill("#tree [type=search]", "");
  await actor(page, "chain").waitFor();
  await actor(page, "till").click();
  await reads(scene, page, "#relations h2", /^till$/i);
  await page.reload();
  await reads(scene, page, "#relations", /parent shop .* links shop monitors (?=.*session 1)(?=.*<front@test).* groups <img src=x> "a&b"/);
  for (const [screen, width, colorScheme] of [["phone", 390, "dark"], ["desktop", 1280, "light"]]) {
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    await scene.shot(page, `dashboard-tree-${screen}`);
    assert.ok(await page.$$eval("html, nav, #tree ul", (all) => all.every((e) => e.scrollWidth <= e.clientWidth)), `it scrolls sideways on the ${screen}`);
  }
  await page.click('#relations a:has-text("<front@test")');
  await reads(scene, page, "#tree [aria-current]", /^calculator$/);
  await reads(scene, page, "#relations", /monitored by <far@test.* groups calculators/);
  assert.doesNotMatch(await text(page, "#tree ul"), /hardtack\./);
  await page.click("#tree [type=checkbox]");
  await reads(scene, page, "#tree ul", /hardtack\./);
  await page.fill("#tree [type=search]", "hardtack.admin");
  await reads(scene, page, "#tree ul", /hardtack\.admin/);
}

async function tree(scene) {
  const front = await scene.node("front", "--load", scene.plugin("calculator"), "--gateway-port", "any", "--dashboard", "local");
  const far = await scene.node("far", "--connect", front.address(), "--load", scene.plugin("tree"));
  await scene.until("far knows the calculator", () => {
    try { return far.run("call", "calculator", "Div", '{"a": 1, "b": 1}'); } catch { return false; }
  });
  far.run("call", "till", "Watch", "[]");
  const page = await scene.page(front.url("/dashboard#/nodes"));
  const answers = [];
  page.on("response", (response) => { if (response.url().endsWith("/Actors")) answers.push(response.text().catch(() => "")); });
  // The tree is read only once, so the dashboard must know the node before.
  await reads(scene, page, "#nodes tbody", /far@test up/);
  await page.goto(front.url("/dashboard#/tree?node=far@test"));
  await foldsAndFilters(scene, page);
  await followsRelations(scene, page);
  const received = (await Promise.all(answers)).join();
  assert.ok(received.includes("session 2999") && !received.includes("secret"));

  await page.goto(front.url("/dashboard#/tree?node=far@test&actor=<far@test.1.1>"));
  await reads(scene, page, "#relations .note", /has ended/);
  await far.kill();
  await page.click("#tree form button");
  await page.waitForSelector("#tree .note.bad");
  assert.deepStrictEqual(await lines(page), []);
}

module.exports = { "dashboard: the supervision tree": tree };
