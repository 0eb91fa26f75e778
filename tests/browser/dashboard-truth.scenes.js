// SPDX-License-Identifier: Apache-2.0
// The dashboard must never show old or partial data as current, and its overview must list whatever needs an operator.
//
// All steps share one cluster, in which a, b and c form the store.  Node a hosts the job queues, b serves the queue "mail",
// and both have a gateway.
"use strict";
const assert = require("node:assert");
const fs = require("node:fs");
const { fitsEveryScreen } = require("./layout.js");

const LAPTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 844 };
const MANY = 2000;
// A queue moves only after its dead host's lease has ended.
const SLOW_MS = 40000;

const text = async (page, selector) => (await page.innerText(selector)).replace(/\s+/g, " ").trim();
const go = (page, fragment) => page.evaluate((to) => { location.hash = to; }, fragment);

class Cluster {
  static async start(scene) {
    const it = new Cluster();
    it.scene = scene;
    scene.run("token", "key", "-o", scene.path("key"));
    fs.writeFileSync(scene.path("gateway.conf"), `[security]
cookie_file = ${scene.cookie}
[gateway]
token_key_file = ${scene.path("key")}
dashboard = token
messages_per_second = 10000
[clients viewers]
claim = role=viewer
targets = hardtack.dashboard
[clients operators]
claim = role=operator
targets = hardtack.dashboard, hardtack.operator, hardtack.jobs/*
`, { mode: 0o600 });
    const member = (name, ...more) => scene.node(name, "--kv-directory", scene.path(`kv-${name}`), ...more);
    const gateway = ["--config", scene.path("gateway.conf"), "--gateway-port", "any"];
    it.a = await member("a", "--kv-bootstrap", ...gateway, "--load", `${scene.plugin("mail")}:host`);
    it.b = await member("b", ...gateway, "--load", `${scene.plugin("mail")}:work`, "--connect", it.a.address());
    it.c = await member("c", "--connect", it.a.address(), "--connect", it.b.address());
    await it.a.sees(it.b, it.c);
    for (const node of [it.b, it.c]) it.a.run("raft", "add", node.full);
    it.operator = it.token("operator");
    await scene.until("the queues have a host", () => it.queue("mail", "Count", {}).then(() => true, () => false));
    it.page = await it.visit(it.b, "operator");
    await it.reads(it.page, "#numbers", /^3 nodes up/);
    return it;
  }

  token(role) { return this.scene.run("token", "issue", "--key", this.scene.path("key"), "--user", role, "--claim", `role=${role}`).trim(); }

  async queue(name, method, body) {
    const response = await fetch(`http://127.0.0.1:${this.a.gateway}/call/hardtack.jobs/${name}/${method}`,
      { method: "POST", headers: { Authorization: `Bearer ${this.operator}` }, body: JSON.stringify(body) });
    const answer = await response.text();
    assert.ok(response.ok, answer);
  }

  // Enqueues letters for the handler of tests/system/plugins/mail_plugin.c.
  async add(queue, count, to, options = {}) {
    const request = btoa(String.fromCharCode(10, to.length) + to);
    for (let i = 0; i < count; i++) await this.queue(queue, "Add", { service: "Mailer", method: "Send", request, ...options });
  }

  async visit(node, role, fragment = "") {
    const page = await this.scene.page(node.url(`/dashboard${fragment}`), { viewport: LAPTOP });
    await page.fill("#token[open] input", this.token(role));
    await page.press("#token input", "Enter");
    return page;
  }

  async reads(page, selector, what, limit = undefined) {
    let last = "";
    await this.scene.until(`${what} in ${selector}`, async () => what.test(last = await text(page, selector)), limit)
      .catch((error) => { throw new Error(`${error.message}, but "${last.slice(0, 1000)}"`); });
  }

  // Leaves screenshots of a laptop and a phone.
  async shots(page, name) {
    for (const [screen, viewport] of [["phone", PHONE], ["laptop", LAPTOP]]) {
      await page.setViewportSize(viewport);
      await this.scene.shot(page, `truth-${name}-${screen}`, { fullPage: false });
    }
  }
}

const STEPS = {
  async "the address may end with a slash"({ scene, b }) {
    const page = await scene.page(b.url("/dashboard/#/jobs"));
    assert.strictEqual(page.url(), b.url("/dashboard#/jobs"));
    await page.waitForSelector("#token[open]");
    await page.close();
  },

  async "a token without the right is explained and dropped"(it) {
    const page = await it.visit(it.b, "somebody");
    await it.reads(page, "#why", /^This token may not see the dashboard\.$/);
    await it.shots(page, "token");
    await page.click("#token button[type=button]");
    assert.deepStrictEqual([await text(page, "#live"), await text(page, "#login")], ["not logged in", "Log in"]);
    await page.close();
  },

  async "failed jobs and a missing worker need attention"(it) {
    assert.strictEqual(await it.page.isVisible("#concerns"), false);
    await it.add("mail", 3, "bad");
    await it.add("lonely", 7, "ann");
    await it.reads(it.page, "#concerns ul", /^queue mail has failed jobs 3 jobs queue lonely has no worker 7 jobs$/);
    await it.page.click('#concerns a:has-text("no worker")');
    await it.reads(it.page, "#jobs tbody", /^lonely no worker 7 0 0 0 0 0 0 0 \d+ s$/);
  },

  async "jobs that keep failing need attention"(it) {
    await it.add("mail", 5, "busy");
    await go(it.page, "#/overview");
    await it.reads(it.page, "#concerns", /queue mail has jobs that keep failing 5 jobs/);
    await go(it.page, "#/jobs");
    await it.reads(it.page, '#jobs td.bad[data-column="failing"]', /^5$/);
  },

  async "pauses, lanes and schedules are shown"(it) {
    await it.add("hooks", 1, "ann", { key: "customer-7", schedule: { cron: "30 2 1 1 *", zone: "UTC" } });
    await it.queue("hooks", "Pause", {});
    await it.add("hooks", 3, "ann", { lane: { name: "<b>acme", ordered: true } });
    await it.add("hooks", 2, "ann", { lane: { name: "zenith", concurrency: 4, rate: 2.5, burst: 10 } });
    await go(it.page, "#/overview");
    await it.reads(it.page, "#concerns", /queue hooks is paused 6 jobs/);
    await it.shots(it.page, "overview");
    await it.page.click('#concerns a:has-text("paused")');
    await it.reads(it.page, "#jobs tbody", /^hooks paused 6 3 0 /);
    await it.reads(it.page, "#lanes tbody", /^<b>acme 3 0 ordered – – \S.* zenith 2 0 4 2\.5\/s 10 –$/);
    await it.reads(it.page, "#schedules tbody", /^customer-7 Mailer\.Send 30 2 1 1 \* UTC \d{4}-01-01 02:30$/);
    await fitsEveryScreen(it.scene, it.page, "queue");
    await it.page.setViewportSize(LAPTOP);

    const viewer = await it.visit(it.b, "viewer", "#/jobs?queue=hooks");
    const answers = [];
    viewer.on("response", (response) => answers.push(response.text().catch(() => "")));
    await it.reads(viewer, "#lanes", /Only an operator may see .* hidden 3 0 ordered/);
    await it.reads(viewer, "#schedules tbody", /^hidden Mailer\.Send /);
    assert.doesNotMatch((await Promise.all(answers)).join(), /acme|zenith|customer/);
    await viewer.close();
  },

  async "large text does not overlap on a phone"(it) {
    await go(it.page, "#/overview");
    await it.page.setViewportSize(PHONE);
    await it.page.waitForSelector("#numbers");
    const overflowing = () => it.page.$$eval("header *, #numbers a, #plots figcaption, #busiest :is(th, td), #jobs td", (all) => all
      .filter((e) => e.checkVisibility() && e.scrollWidth > e.clientWidth + 1).map((e) => e.textContent)
      .concat(document.documentElement.scrollWidth > innerWidth ? ["the page"] : []));
    try {
      assert.deepStrictEqual(await overflowing(), []);
      await it.page.evaluate(() => { document.documentElement.style.fontSize = "200%"; });
      await it.scene.shot(it.page, "truth-large-text-overview");
      assert.deepStrictEqual(await overflowing(), []);
      await go(it.page, "#/jobs");
      await it.page.waitForSelector("#jobs td");
      await it.scene.shot(it.page, "truth-large-text-jobs");
      assert.deepStrictEqual(await overflowing(), []);
    } finally {
      await it.page.evaluate(() => { document.documentElement.style.fontSize = ""; });
      await it.page.setViewportSize(LAPTOP);
    }
  },

  async "a frozen gateway is not live"(it) {
    it.pageOfA = await it.visit(it.a, "viewer");
    await it.reads(it.pageOfA, "#live", /^live$/);
    await go(it.page, "#/overview");
    it.a.process.kill("SIGSTOP");
    try {
      await it.reads(it.pageOfA, "#live.off", /^no answer$/);
      assert.ok(await it.pageOfA.isVisible("#old"));
      await it.reads(it.page, "#numbers", /^2 of 3 nodes up/);
      await it.shots(it.pageOfA, "frozen");
    } finally {
      it.a.process.kill("SIGCONT");
    }
    await it.reads(it.pageOfA, "#live", /^live$/);
    assert.strictEqual(await it.pageOfA.isVisible("#old"), false);
  },

  async "queues keep their rows while their host restarts"(it) {
    await go(it.page, "#/jobs");
    await it.reads(it.page, "#jobs tbody", /lonely no worker 7 .* mail failed jobs/, SLOW_MS);
    await it.page.$eval("#jobs tbody", (rows) => new MutationObserver((changes) => {
      window.removedRows = (window.removedRows ?? 0) + changes.filter((change) => change.removedNodes.length).length;
    }).observe(rows, { childList: true }));
    await it.a.kill();
    it.killedAt = Date.now();
    try {
      await it.reads(it.page, "#jobs tbody", /lonely no answer for \d+ s 7 /);
      await it.shots(it.page, "host-down");
    } finally {
      await it.a.restart();
    }
    await it.reads(it.page, "#jobs tbody", /lonely no worker 7 .* mail failed jobs/, SLOW_MS);
    assert.strictEqual(await it.page.evaluate(() => window.removedRows ?? 0), 0);
  },

  async "a restarted gateway shows its new events"(it) {
    await it.reads(it.pageOfA, "#live", /^live$/);
    const starts = await it.pageOfA.locator("#happened li", { hasText: "a@test is up" }).locator("time")
      .evaluateAll((all) => all.map((time) => Date.parse(time.dateTime)));
    await it.pageOfA.close();
    assert.deepStrictEqual(starts.map((time) => (time > it.killedAt ? "new" : "old")), ["new"]);
  },

  async "a member of the store is missed although no node has seen it"(it) {
    await go(it.page, "#/overview");
    await Promise.all([it.a.kill(), it.c.kill()]);
    try {
      await it.reads(it.page, "#concerns", /the store has no leader on b@test/);
    } finally {
      await it.b.kill();
      await it.reads(it.page, "#live", /connection lost/);
      await Promise.all([it.a.restart(), it.b.restart()]);
    }
    try {
      await it.reads(it.page, "#concerns", /c@test is down the store misses this member/);
      await it.reads(it.page, "#numbers", /^2 of 3 nodes up/);
      await it.reads(it.page, "#concerns", /queue lonely has no worker 7 jobs/, SLOW_MS);
    } finally {
      await it.c.restart();
    }
  },

  async "thousands of queues hide no node"(it) {
    const names = Array.from({ length: MANY }, (_, i) => `q${String(i).padStart(4, "0")}`).values();
    await Promise.all(Array.from({ length: 16 }, async () => {
      for (const name of names) await it.add(name, 1, "ann");
    }));
    const rest = new RegExp(`${MANY - 1} more queues have no worker`);
    await it.reads(it.page, "#concerns", rest, SLOW_MS);
    await it.reads(it.page, "#numbers", /^3 nodes up/);
    await it.reads(it.page, "#where", /^seen from b@test$/);
    await it.shots(it.page, "many-overview");
    await it.page.click('#concerns a:has-text("more queues")');
    await it.reads(it.page, "#queues-shown", new RegExp(`^1 to 100 of ${MANY + 1}$`));
    await it.page.click("#next-queues");
    await it.reads(it.page, "#jobs tbody", /^q0099 no worker .* q0198 no worker [^q]*$/);
    await it.shots(it.page, "many-jobs");
    await go(it.page, "#/metrics?node=a@test");
    await it.reads(it.page, "#metrics tbody tr", /^hardtack_/);
    await it.reads(it.page, "#where", /some metrics of a@test left out$/);

    // On a busy machine, a node may answer too late for one snapshot.
    await it.scene.until("top shows all nodes and queues", () => {
      const screen = it.c.run("top", "--once");
      it.scene.keep("truth-top", screen);
      return /3 of 3 nodes up/.test(screen) && rest.test(screen);
    }, SLOW_MS);
    for (const node of [it.a, it.b, it.c]) assert.ok(node.log().split(/HT-NODE-ADMIN .*what="(?:Call|Scan)/).length < MANY / 10, `${node.name} logs the counting`);
    assert.doesNotMatch(it.a.log(), /what="Scan/);
  },

  async "a logout leaves nothing in the page"(it) {
    await go(it.page, "#/jobs?queue=hooks");
    await it.page.waitForSelector("#jobs td");
    await it.page.click("#login");
    await it.page.waitForSelector("#token[open]");
    assert.doesNotMatch(await it.page.evaluate(() => document.body.textContent), /@test|hooks|lonely|acme/);
  },
};

// A step that fails does not keep the later ones from running.
async function truth(scene) {
  const cluster = await Cluster.start(scene);
  const failures = [];
  for (const [name, step] of Object.entries(STEPS)) await step(cluster).catch((error) => failures.push(`${name}: ${error.message}`));
  assert.ok(failures.length === 0, failures.join("\n"));
}

module.exports = { "dashboard: no old or partial data": truth };
