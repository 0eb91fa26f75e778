// SPDX-License-Identifier: Apache-2.0
// The dashboard's navigation and layout, its form for calls, the inspection of entities, and crash reports.
"use strict";
const assert = require("node:assert");
const fs = require("node:fs");
const path = require("node:path");
const { fitsEveryScreen } = require("./layout.js");

const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 844 };
const ODD_ID = "<img src=x> 100% a?b&c=d#e+é";
const DEVICES = 52; // a page and a little more

const text = async (page, selector) => (await page.innerText(selector)).replace(/\s+/g, " ");
const reads = (scene, page, selector, what) => scene.until(`${what} in ${selector}`, async () => what.test(await text(page, selector)));
const go = (page, fragment) => page.evaluate((to) => new Promise((resolve) => {
  addEventListener("hashchange", resolve, { once: true });
  location.hash = to;
}), fragment);

// The gateway's node, "front", hosts no entities.  The subprocess is on a node that it reaches only through "back".
async function cluster(scene) {
  scene.run("token", "key", "-o", scene.path("key"));
  fs.writeFileSync(scene.path("front.conf"), `[security]
cookie_file = ${scene.cookie}
[gateway]
token_key_file = ${scene.path("key")}
dashboard = token
[clients viewers]
claim = role=viewer
targets = hardtack.dashboard, calculator method=Div
[clients operators]
claim = role=operator
targets = hardtack.dashboard, hardtack.operator, *
`, { mode: 0o600 });
  const back = await scene.node("back", "--load", path.join(scene.build, "tests/javascript/lab_plugin.so"),
    "--load", scene.plugin("calculator"), "--load", scene.plugin("primes"), "--kv-directory", scene.path("kv"), "--kv-bootstrap");
  const front = await scene.node("front", "--config", scene.path("front.conf"), "--connect", back.address(), "--gateway-port", "any");
  const far = await scene.node("far", "--connect", back.address(), "--isolate", "--load", scene.plugin("faulty"));
  await back.sees(front, far);
  const token = (role) => scene.run("token", "issue", "--key", scene.path("key"), "--user", role, "--claim", `role=${role}`).trim();
  const tokens = { viewer: token("viewer"), operator: token("operator") };
  const post = (role, name, body) => fetch(front.url(`/call/${name}`).replace("localhost", "127.0.0.1"),
    { method: "POST", headers: { Authorization: `Bearer ${tokens[role]}` }, body: JSON.stringify(body) });
  const visit = async (role, fragment, options = { viewport: DESKTOP }) => {
    const page = await scene.page(front.url(`/dashboard${fragment}`), options);
    await page.waitForSelector("#token[open]");
    await page.fill("#token input", tokens[role]);
    await page.press("#token input", "Enter");
    await page.waitForSelector("main");
    return page;
  };
  const report = async (id) => (await post("operator", `device/${encodeURIComponent(id)}/Report`, { key: "note", value: "<b>on</b>" })).ok;
  await scene.until("the entities have a host", () => report(ODD_ID));
  await Promise.all(Array.from({ length: DEVICES - 1 }, async (_, i) => assert.ok(await report(`lamp-${10 + i}`))));
  for (let i = 0; i < 5; i++) assert.ok(await report(ODD_ID));
  // The durations of calls count only those that the program makes, whether they succeed or not.
  await post("operator", "lab/Ask", { node: back.full, client: "calculator", method: "Nothing", json: "{}" });
  assert.throws(() => far.run("call", "faulty", "Null", "[]"), /SIGSEGV/);
  return { back, front, post, visit };
}

async function navigates(scene, page) {
  await reads(scene, page, "#busiest", /device\/<img src=x> 100%/);
  await page.focus('nav a[href="#/actors"]');
  await page.keyboard.press("Enter");
  await reads(scene, page, "#handled", /device\/lamp-/);
  assert.doesNotMatch(await text(page, "#handled tbody"), /hardtack\.|client-|<front@/);
  assert.strictEqual(await page.isVisible("#numbers"), false);
  await page.check("#system input");
  await reads(scene, page, "#handled", /hardtack\./);
  await page.reload();
  await reads(scene, page, "#handled", /hardtack\./);
  assert.deepStrictEqual([await page.title(), await text(page, "nav [aria-current]")], ["Actors · Hardtack", "Actors"]);
  await page.goBack();
  await page.waitForSelector("#system input:not(:checked)");
  await page.goBack();
  await page.waitForSelector("#numbers");
  await page.goForward();
  await page.waitForSelector("#handled");
  await go(page, "#/%zz?%");
  await page.waitForSelector("#unknown");

  await go(page, "#/metrics?node=back@test&filter=store_keys");
  await reads(scene, page, "#metrics tbody", /^hardtack_store_keys \d+/);
  await go(page, "#/latency");
  for (const what of ["calls", "gateway requests", "store commits", "entity writes"]) {
    await reads(scene, page, "#latency", new RegExp(`${what}[^@]*@test \\S+ \\S+( [\\d.]+ [µm]?s){3}`));
  }
}

async function inspects(scene, page, viewer, post) {
  await go(page, "#/entities");
  await page.waitForSelector("#next");
  assert.strictEqual(await page.locator("#ids li").count(), 50);
  await page.click("#next");
  await reads(scene, page, "#ids ul", /^lamp-59 lamp-60$/);
  assert.strictEqual(await page.isVisible("#next"), false);
  await page.click("#first");
  await page.getByRole("link", { name: ODD_ID }).click();
  await page.reload();
  await reads(scene, page, "#state pre", /"value": "<b>on<\/b>"/);
  assert.strictEqual(await page.textContent("#state h2"), `device/${ODD_ID}`);
  assert.strictEqual(await page.locator("main img, #state b").count(), 0);
  await page.fill("#ids input", "nobody");
  await page.press("#ids input", "Enter");
  await reads(scene, page, "#state", /never been changed/);
  await go(page, "#/entities?type=nothing");
  await reads(scene, page, "#ids .note.bad", /no node has this type/);

  const actors = await (await post("viewer", "hardtack.dashboard/Actors", { node: "back@test", system: true })).text();
  assert.ok(actors.includes('"calculator"') && !actors.includes("lamp-"), "the tree tells a viewer no ids");
  await go(viewer, "#/entities?type=device&id=lamp-10");
  await viewer.waitForSelector("#inspect-denied");
  assert.strictEqual((await post("viewer", "hardtack.operator/State", { name: "device/lamp-10" })).status, 403);
  assert.strictEqual((await post("viewer", "hardtack.operator/Ids", { type: "device" })).status, 403);
}

async function send(scene, page, request, expected) {
  await page.fill("#request", request);
  await page.press("#request", "Control+Enter");
  await reads(scene, page, "#answer", expected);
}

async function calls(scene, page, viewer) {
  await go(page, "#/call");
  await page.fill("#target", "device/kettle");
  await page.selectOption("#method", "Desire");
  assert.deepStrictEqual(JSON.parse(await page.inputValue("#request")), { values: [{ key: "", value: "" }] });
  await send(scene, page, '{"values": {"power": "<i>on"}}', /Answered .*"value": "<i>on"/);
  await send(scene, page, '{"colour": 1}', /HT_EARGS.*colour/);
  await send(scene, page, '{"values"', /not JSON/);
  await page.reload();
  await scene.until("the same method", async () => (await page.inputValue("#method")) === "Desire");
  await page.selectOption("#method", "Touch");
  await send(scene, page, "{}", /cast was accepted/);
  await go(page, "#/call?target=lab&method=Count");
  await send(scene, page, '{"wide": 9223372036854775807}', /"count": 1/);
  await go(page, "#/call?target=lab&method=Hang");
  await send(scene, page, "{}", /Waiting/);
  await page.click("#cancel");
  await reads(scene, page, "#answer", /HT_ECANCELLED/);
  await go(page, "#/call?target=primes&method=List");
  await reads(scene, page, "#method", /List \(stream\)/);
  await send(scene, page, '{"below": 10}', /ended with 4 items/);
  await page.fill("#target", "calculator");
  await page.selectOption("#method", { label: "another method…" });
  await send(scene, page, '"6 * 7"', /Answered .* 42/);

  await go(viewer, "#/call?target=calculator");
  await reads(scene, viewer, "#method", /^Div another method…$/);
  assert.deepStrictEqual(JSON.parse(await viewer.inputValue("#request")), { a: 0, b: 0 });
  await send(scene, viewer, '{"a": 10, "b": 4}', /"value": 2.5/);
  await go(viewer, "#/call?target=calculator&method=Add");
  await send(scene, viewer, '{"a": 10, "b": 4}', /HT_EDENIED/);
}

// A type that contains itself, and a oneof, must give a request that the gateway accepts.
async function makesSkeletons(page) {
  assert.deepStrictEqual(await page.evaluate(async () => {
    const { skeleton } = await import("./dashboard-methods.js");
    const tree = { $ref: "#/components/schemas/Tree" };
    const properties = { left: tree, more: { type: "array", items: tree }, a: { type: "string", format: "int64" }, b: { type: "boolean" } };
    return skeleton({ schemas: { Tree: { type: "object", properties, dependentSchemas: { a: { properties: { b: false } } } } } }, tree);
  }), { more: [], a: "0" });
}

async function showsCrashes(scene, viewer) {
  await go(viewer, "#/nodes");
  await viewer.click('#nodes tr[data-key="far@test"] a:has-text("(1 crash)")');
  await reads(scene, viewer, "#subprocesses tbody", /^faulty\S* far@test running /);
  await reads(scene, viewer, "#crashes dl", /signal SIGSEGV address 0x0 actor or entity faulty method Null/);
  assert.match(await viewer.innerText("#crashes pre"), /^write_to_nowhere \(.*\)$/m);
  await go(viewer, "#/tree?node=far@test");
  await reads(scene, viewer, "#tree ul", /faulty .*in faulty/);
  await go(viewer, "#/subprocesses?node=front@test");
  await reads(scene, viewer, "#subprocesses", /front@test: that node has no subprocess/);
}

// The subprocess of "far" has crashed at the start.
async function putsConcernsFirst(scene, page, viewer, post, back) {
  const error = "<img src=y> is <b>refused</b>";
  assert.ok((await post("operator", `device/${encodeURIComponent(ODD_ID)}/Report`, { key: "refuse", value: error })).ok);
  // The page reads the posts only once, and from the storage, which may be behind the count.
  await scene.until("the failure is stored", () => back.run("entities", "posts", "--failing").includes("refused"));
  const ill = await scene.node("ill", "--connect", back.address(), "--load", scene.plugin("faulty"));
  ill.run("call", "ill@test:faulty", "Fault", "[]");
  await go(page, "#/overview");
  await reads(scene, page, "#concerns ul", /^device has 1 stuck post ill@test is not ready it feels ill faulty\S* has crashed on far@test 1 crash in all$/);
  const top = (selector) => page.evaluate((s) => document.querySelector(s).getBoundingClientRect().top, selector);
  assert.ok(await top("#concerns") < await top("#numbers"));
  await page.click('#concerns a:has-text("not ready")');
  await reads(scene, page, "#nodes tr:has(.chosen)", /^ill@test.* not ready: it feels ill/);
  await page.goBack();
  await page.click('#concerns a:has-text("crashed")');
  await reads(scene, page, "#crashes", /on far@test/);
  await page.goBack();
  await page.click('#concerns a:has-text("stuck")');
  await page.waitForSelector("#posts td");
  const [entity, number, ...rest] = await page.locator("#posts td").allTextContents();
  assert.deepStrictEqual([entity, ...rest], [`device/${ODD_ID}`, "itself", "Read", "1", "set aside", error]);
  assert.match(back.run("entities", "posts", "--failing"), new RegExp(` ${number} `));
  await page.click("#posts td a");
  await reads(scene, page, "#state pre", /"refuse"/);
  assert.strictEqual(await page.locator("main img, #posts b").count(), 0);

  await go(viewer, "#/overview");
  await viewer.click('#concerns a:has-text("stuck")');
  await viewer.waitForSelector("#inspect-denied");
  assert.strictEqual((await post("viewer", "hardtack.operator/Posts", { type: "device" })).status, 403);
}

async function fits(scene, page) {
  const views = {
    overview: "#busiest td", nodes: "#links td", actors: "#handled td", subprocesses: "#crashes li", store: "#stores td",
    [`entities?type=device&posts=1&id=${encodeURIComponent(ODD_ID)}`]: "#state pre", clients: "#clients td", latency: "#latency td",
    metrics: "#metrics td", "call?target=device/lamp&method=Desire": "#request-type",
  };
  for (const [view, filled] of Object.entries(views)) {
    await go(page, `#/${view}`);
    await page.waitForSelector(filled);
    for (const [screen, viewport, colorScheme] of [["desktop", DESKTOP, "light"], ["phone", PHONE, "dark"]]) {
      await page.setViewportSize(viewport);
      await page.emulateMedia({ colorScheme });
      const [sideways, height] = await page.evaluate(() => [
        [document.documentElement, ...document.querySelectorAll(".wide, pre, ol, nav")].some((e) => e.scrollWidth > e.clientWidth),
        document.documentElement.scrollHeight]);
      if (view !== "metrics") await scene.shot(page, `dashboard-${view.split("?")[0]}-${screen}`);
      assert.strictEqual(sideways, false, `${view} scrolls sideways on the ${screen}`);
      if (view === "overview") assert.strictEqual(height, viewport.height, `the overview does not fit on the ${screen}`);
    }
  }
}

// One cluster serves all steps, because its start takes most of the time.
async function tour(scene) {
  const { back, front, post, visit } = await cluster(scene);
  const [page, viewer] = await Promise.all([visit("operator", ""), visit("viewer", "")]);
  await navigates(scene, page);
  await inspects(scene, page, viewer, post);
  await calls(scene, page, viewer);
  await makesSkeletons(page);
  await showsCrashes(scene, viewer);
  await putsConcernsFirst(scene, page, viewer, post, back);
  await fits(scene, page);
  await front.kill();
  await reads(scene, page, "#live", /connection lost/);
}

// The administration's actor has handled more than the calculator, and takes the only place in the list.
async function looksBeyondSystemActors(scene) {
  const a = await scene.node("a", "--load", scene.plugin("calculator"));
  a.run("call", "calculator", "Div", '{"a": 1, "b": 1}');
  const look = (more) => JSON.parse(a.run("call", "a@test:hardtack.admin", "Look", JSON.stringify({ actors: 1, ...more })))
    .by_handled.map((actor) => [actor.name, Boolean(actor.system)]);
  assert.deepStrictEqual(look({}), [["hardtack.admin", true]]);
  assert.deepStrictEqual(look({ beyond_system: true }), [["hardtack.admin", true], ["calculator", false]]);
}

// Returns what is wrong if the lists of the overview show less than two rows, or too little of a name.
const squeezed = (page) => page.evaluate(() => ["#busiest .wide", "#happened ol", "#busiest td"].filter((selector) => {
  const list = document.querySelector(selector);
  return list.clientWidth < 80 || list.clientHeight < Math.min(list.scrollHeight, selector === "#happened ol" ? 50 : 75);
}).map((selector) => `${selector} is squeezed`));

// Returns the titles of charts that touch the text beside them, and the names of busy actors whose end is cut off.
const illegible = (page) => page.evaluate(() => {
  const box = (element) => {
    const range = new Range();
    range.selectNodeContents(element);
    return range.getBoundingClientRect();
  };
  const touch = (a, b) => a.left < b.right + 6 && b.left < a.right + 6 && a.top < b.bottom - 2 && b.top < a.bottom - 2;
  const titles = [...document.querySelectorAll("#plots figcaption span")];
  return [...titles.filter((a) => titles.some((b) => a !== b && touch(box(a), box(b)))),
    ...[...document.querySelectorAll("#busiest td.long")].filter((name) => name.scrollWidth > name.clientWidth),
  ].map((element) => `${element.textContent} is illegible`);
});

// Nodes and entities with long names, of which many need attention.
async function fullScreen(scene) {
  const { back, post, visit } = await cluster(scene);
  const longId = "a-very-long-identifier-".repeat(8);
  for (let i = 0; i < 9; i++) assert.ok((await post("operator", `device/${longId}/Report`, { key: "note", value: "x".repeat(300) })).ok);
  for (let i = 0; i < 24; i++) assert.ok((await post("operator", `device/warehouse-north-sensor-${i % 3}/Report`, { key: "a", value: "b" })).ok);
  for (let i = 0; i < 8; i++) {
    const ill = await scene.node(`a-node-whose-name-is-much-too-long-${i}`, "--connect", back.address(), "--load", scene.plugin("faulty"));
    ill.run("call", `${ill.full}:faulty`, "Fault", "[]");
  }
  const page = await visit("operator", "");
  await scene.until("all concerns are shown", async () => await page.locator("#concerns li").count() >= 9);
  await page.waitForSelector("#busiest td");
  await fitsEveryScreen(scene, page, "overview", { more: async () => [...await squeezed(page), ...await illegible(page)] });
  const views = {
    nodes: "#links td", actors: "#handled td", "tree?node=back@test": "#tree li", [`entities?type=device&id=${longId}`]: "#state pre",
    subprocesses: "#crashes li", store: "#stores td", clients: "#clients td", latency: "#latency td",
    [`call?target=device/${longId}&method=Desire`]: "#request-type",
  };
  for (const [view, filled] of Object.entries(views)) {
    await go(page, `#/${view}`);
    await page.waitForSelector(filled);
    await fitsEveryScreen(scene, page, view.split("?")[0]);
  }
}

module.exports = {
  "dashboard: views, calls, entities, crashes": tour,
  "dashboard: a full screen": fullScreen,
  "dashboard: system actors crowd out no others": looksBeyondSystemActors,
};
