// SPDX-License-Identifier: Apache-2.0
// The chat's page: people on several nodes, and what happens to them when connections and nodes go.
"use strict";
const assert = require("node:assert");
const fs = require("node:fs");
const net = require("node:net");
const path = require("node:path");
const { fitsEveryScreen } = require("./layout.js");

const EXAMPLE = path.join(__dirname, "..", "..", "examples", "chat");
const PASSWORD = "correct horse";

class Chat {
  constructor(scene, announces) { this.scene = scene; this.announces = announces; this.nodes = {}; }

  async start(names) {
    const { scene } = this;
    this.key = scene.path("token.key");
    scene.run("token", "key", "-o", this.key);
    const folder = path.join(scene.build, "examples", "chat");
    this.config = scene.path("chat.conf");
    fs.writeFileSync(this.config, `[security]\ncookie_file = ${scene.cookie}\n[limits]\nredial_max = 200ms\nheartbeat = 200ms\nsilence = 1s\n` +
      `[gateway]\nport = any\ntoken_key_file = ${this.key}\npublic = send chat-login, hardtack.metrics\norigins = *\n` +
      `pages = ${path.join(EXAMPLE, "page")}\n[plugin chat]\npath = ${path.join(folder, "chat_plugin.so")}\n` +
      `[plugin login]\npath = ${path.join(folder, "login_plugin.so")}\nargs = ${this.key}\n` +
      "[clients players]\nclaim = *\ntargets = send chat\n", { mode: 0o600 });
    for (const name of names) await this.node(name);
  }

  // Each node is a member of the store.
  async node(name) {
    const others = Object.values(this.nodes);
    const node = await this.scene.node(name, "--config", this.config, "--kv-directory", this.scene.path(name + ".kv"),
      ...(others.length ? [] : ["--kv-bootstrap"]), ...others.flatMap((other) => ["--connect", other.address()]));
    await node.sees(...others);
    this.nodes[name] = node;
    if (this.announces) node.run("call", "chat-operator", "Gateway", JSON.stringify({ address: `localhost:${node.gateway}` }));
    if (others.length) others[0].run("raft", "add", node.full);
  }

  // A page that is logged in with a token, as if by the form.
  async page(user, at, options, url = this.nodes[at].url("/")) {
    const token = this.scene.run("token", "issue", "--key", this.key, "--user", user).trim();
    const page = await this.scene.page(url, options);
    await page.evaluate((kept) => sessionStorage.setItem("chat", kept), JSON.stringify({ token, user }));
    await page.reload();
    await online(page);
    return page;
  }
}

const online = (page) => page.locator("#app[data-state=online]").waitFor();
const texts = (page) => page.locator("#messages .text").allInnerTexts();

async function say(page, text) {
  await page.getByRole("textbox", { name: "Message" }).fill(text);
  await page.keyboard.press("Enter");
}

// Exactly those, in that order, none of them being sent.
async function hears(scene, page, wanted) {
  await scene.until("messages " + wanted.join(), async () => (await texts(page)).length >= wanted.length
    && await page.locator("#messages .pending").count() === 0);
  assert.deepStrictEqual(await texts(page), wanted);
}

async function started(scene, names = ["a", "b", "c"], announces = true) {
  const chat = new Chat(scene, announces);
  await chat.start(names);
  return chat;
}

async function twoNodes(scene) {
  const chat = await started(scene);
  const open = async (user, at) => {
    const page = await scene.page(chat.nodes[at].url("/"));
    await page.getByLabel("Name").fill(user);
    await page.getByLabel("Password").fill(PASSWORD);
    await page.getByRole("button", { name: "Log in" }).click();
    await online(page);
    return page;
  };
  const alice = await open("alice", "a");
  const bob = await open("bob", "b");
  const other = await scene.page(chat.nodes.b.url("/"));
  await other.getByLabel("Name").fill("alice");
  await other.getByLabel("Password").fill("a wrong password");
  await other.keyboard.press("Enter");
  await other.getByRole("alert").getByText("name or password is wrong").waitFor();
  await say(alice, "hello from a");
  await hears(scene, bob, ["hello from a"]);
  await say(bob, "hi from b <b>not bold</b>");
  for (const page of [alice, bob]) await hears(scene, page, ["hello from a", "hi from b <b>not bold</b>"]);
  // A private message, by a click on a person.
  await alice.getByRole("complementary").getByRole("button", { name: "bob" }).click();
  await say(alice, "psst");
  await bob.getByRole("button", { name: "alice 1 unread" }).click();
  await hears(scene, bob, ["psst"]);
  // A guild.
  for (const page of [alice, bob]) {
    await page.getByRole("button", { name: "Guild" }).first().click();
    await page.getByRole("textbox", { name: "Guild", exact: true }).fill("red");
    await page.getByRole("button", { name: "Join" }).click();
    await page.getByRole("heading", { name: "red" }).waitFor();
  }
  await say(bob, "for red only");
  for (const page of [alice, bob]) await hears(scene, page, ["for red only"]);
}

async function secondLogin(scene) {
  const chat = await started(scene);
  const first = await chat.page("alice", "a");
  await say(first, "one");
  await hears(scene, first, ["one"]);
  const second = await chat.page("alice", "b");
  await first.getByText("you are connected from elsewhere").waitFor();
  await hears(scene, second, ["one"]);
  // It stays where it is: the first does not come back by itself.
  await say(second, "two");
  await hears(scene, second, ["one", "two"]);
  assert.strictEqual(await first.locator("#app").getAttribute("data-state"), "out");
  await first.getByRole("button", { name: "Come back here" }).click();
  await online(first);
  await hears(scene, first, ["one", "two"]);
  await second.getByText("you are connected from elsewhere").waitFor();
}

// A cable between a page and a node that can be cut.
async function cable(scene, port) {
  const ends = new Set();
  let held = null; // what came while it is cut
  const join = (socket) => {
    const other = net.connect(port, "localhost");
    for (const [from, to] of [[socket, other], [other, socket]]) {
      ends.add(from);
      from.on("error", () => {}).on("close", () => { ends.delete(from); to.destroy(); });
      from.pipe(to);
    }
  };
  const server = net.createServer((socket) => held ? held.push(socket) : join(socket));
  await new Promise((resolve) => server.listen(0, "localhost", resolve));
  scene.also(() => { server.close(); ends.forEach((end) => end.destroy()); });
  return {
    port: server.address().port,
    cut() { held = []; ends.forEach((end) => end.destroy()); },
    mend() { const waiting = held; held = null; waiting.forEach(join); },
  };
}

const resumed = async (node) => Number(/sessions_resumed_total\{result="resumed"\} (\d+)/.exec(
  await (await fetch(node.url("/metrics"))).text())[1]);

async function cutAndResumed(scene) {
  // A page that knew another gateway would go there after a second.
  const chat = await started(scene, ["a", "b"], false);
  const wire = await cable(scene, chat.nodes.a.gateway);
  const alice = await chat.page("alice", "a", {}, `http://localhost:${wire.port}/`);
  const bob = await chat.page("bob", "b");
  await say(alice, "one");
  await hears(scene, bob, ["one"]);
  const before = await resumed(chat.nodes.a);
  wire.cut();
  await alice.locator("#app[data-state=connecting]").waitFor();
  await say(alice, "said while it was cut");
  await say(bob, "are you there?");
  await hears(scene, bob, ["one", "are you there?"]);
  wire.mend();
  await hears(scene, alice, ["one", "are you there?", "said while it was cut"]);
  assert.strictEqual(await resumed(chat.nodes.a), before + 1);
  await say(alice, "yes");
  for (const page of [alice, bob]) await hears(scene, page, ["one", "are you there?", "said while it was cut", "yes"]);
}

async function nodeDies(scene) {
  const chat = await started(scene);
  const pages = { alice: await chat.page("alice", "a"), bob: await chat.page("bob", "b"), carol: await chat.page("carol", "c") };
  const all = [];
  const talk = async (who, text) => { all.push(text); await say(pages[who], text); };
  await talk("alice", "one");
  await hears(scene, pages.bob, all);
  await talk("bob", "two");
  for (const page of Object.values(pages)) await hears(scene, page, all);
  // What alice says meanwhile is sent when she is back.
  await chat.nodes.a.kill();
  await talk("alice", "said to nobody");
  await say(pages.bob, "three");
  await online(pages.alice);
  await scene.until("everybody has everything", async () => {
    const each = await Promise.all(Object.values(pages).map(texts));
    return each.every((t) => t.length >= 4);
  });
  const each = await Promise.all(Object.values(pages).map(texts));
  for (const t of each) assert.deepStrictEqual([...t].sort(), ["one", "said to nobody", "three", "two"]);
  await talk("alice", "back");
  for (const page of Object.values(pages)) {
    await page.getByText("back", { exact: true }).waitFor();
    assert.strictEqual((await texts(page)).length, 5);
  }
}

const SIZES = {
  "desktop-light": { viewport: { width: 1280, height: 800 }, colorScheme: "light" },
  "desktop-dark": { viewport: { width: 1280, height: 800 }, colorScheme: "dark" },
  "phone-light": { viewport: { width: 390, height: 780 }, colorScheme: "light", hasTouch: true, isMobile: true, deviceScaleFactor: 2 },
  "phone-dark": { viewport: { width: 390, height: 780 }, colorScheme: "dark", hasTouch: true, isMobile: true, deviceScaleFactor: 2 },
};

// Nothing is cut off, on any screen.
async function looks(scene) {
  const chat = await started(scene, ["a", "b"]);
  const carol = await chat.page("carol", "b");
  await say(carol, "Good morning! The new node is up.");
  await say(carol, "It took over without a hitch: nobody noticed, and that is how it should be, even in a message that is long enough to need a second line or a third one.");
  chat.nodes.a.run("call", "chat-operator", "Announce", JSON.stringify({ text: "Maintenance of node c at noon." }));
  for (const [name, options] of Object.entries(SIZES)) {
    const door = await scene.page(chat.nodes.a.url("/"), options);
    await scene.shot(door, `chat-login-${name}`);
    const page = await chat.page("dave", "a", options);
    await say(page, "Looking at it from a " + name.split("-")[0] + ".");
    await page.getByText("Looking at it from a " + name.split("-")[0]).last().waitFor();
    await scene.until("no sideways scrolling", () => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    await scene.shot(page, `chat-${name}`);
    await page.getByRole("button", { name: "World" }).first().click();
    await page.getByText("Maintenance of node c").waitFor();
    await scene.shot(page, `chat-world-${name}`);
    if (name.startsWith("phone")) {
      await page.getByRole("button", { name: /people/ }).click();
      await page.getByRole("complementary").getByRole("button", { name: "carol" }).waitFor();
      await scene.shot(page, `chat-people-${name}`);
    }
  }
}

// Many people with long names say more than a screen holds, in public and in private.
async function fullScreen(scene) {
  const chat = await started(scene, ["a"]);
  const me = "W".repeat(32);
  const page = await chat.page(me, "a");
  const users = Array.from({ length: 25 }, (_, i) => `${"M".repeat(29)}-${i}`);
  const tokens = users.map((user) => scene.run("token", "issue", "--key", chat.key, "--user", user).trim());
  await page.evaluate(async ([all, to]) => {
    const { connect } = await import("/hardtack.js");
    for (const token of all) {
      const ht = connect(location.origin, { token });
      await ht.call("chat", "Attach", {});
      await ht.call("chat", "Say", { channel: "normal", text: "unbroken".repeat(30), key: "1" });
      await ht.call("chat", "Say", { channel: "@" + to, text: "psst", key: "2" });
    }
  }, [tokens, me]);
  await say(page, "the last word");
  await scene.until("all is shown", async () => (await texts(page)).length === 26 && await page.locator(".pending").count() === 0 &&
    await page.locator("#people-list li").count() === 26);
  await scene.until("the private messages are counted", async () => await page.textContent("#private-title") === "Private 25 unread");
  await fitsEveryScreen(scene, page, "chat", {
    inView: ["li.message:last-child", "#text", "#send", "#leave", "#channels button", "#private-title .badge", "#privates .badge"] });

  await page.getByRole("button", { name: "Guild" }).first().click();
  await fitsEveryScreen(scene, page, "chat-join", { inView: ["#guild-name", "#guild button"] });
  await page.getByRole("textbox", { name: "Guild", exact: true }).fill("G".repeat(32));
  await page.getByRole("button", { name: "Join" }).click();
  await page.getByRole("button", { name: "Leave guild" }).waitFor();
  await page.reload();
  await online(page);
  await page.getByRole("button", { name: "Guild" }).first().click();
  await fitsEveryScreen(scene, page, "chat-guild", { inView: ["#guild-leave", "#text"] });

  await page.setViewportSize({ width: 390, height: 780 });
  await page.getByRole("button", { name: /people/ }).click();
  await page.getByRole("complementary").getByRole("button", { name: users[9], exact: true }).click();
  await fitsEveryScreen(scene, page, "chat-private", { inView: ["li.message:last-child", "#text"] });
  await fitsEveryScreen(scene, await scene.page(chat.nodes.a.url("/")), "chat-login");
}

async function noMajority(scene) {
  const chat = await started(scene);
  const page = await chat.page("alice", "a");
  await say(page, "one");
  await hears(scene, page, ["one"]);
  await scene.until("all three vote", () => JSON.parse(chat.nodes.a.run("call", "a@test:hardtack.kv", "Status", "{}")).members
    .filter((member) => member.role === "voter").length === 3);
  await Promise.all([chat.nodes.b.kill(), chat.nodes.c.kill()]);
  await page.locator("#status", { hasText: "paused" }).waitFor();
  await page.getByText("no message can be sent now").waitFor();
  await say(page, "two");
  assert.match(await page.locator(".why").innerText(), /^Too few of the chat's nodes are running\. Try again$/);
  await scene.shot(page, "chat-no-majority");
  await scene.node("b", "--config", chat.config, "--kv-directory", scene.path("b.kv"), "--connect", chat.nodes.a.address());
  await page.locator("#status", { hasText: "online" }).waitFor();
  await page.getByRole("button", { name: "Try again" }).click();
  await hears(scene, page, ["one", "two"]);
}

module.exports = {
  "chat: two users on two nodes": twoNodes,
  "chat: a second login kicks the first": secondLogin,
  "chat: a connection is cut and resumed": cutAndResumed,
  "chat: a node dies, nothing is missing or doubled": nodeDies,
  "chat: how it looks": looks,
  "chat: a full screen": fullScreen,
  "chat: without a majority it says so": noMajority,
};
