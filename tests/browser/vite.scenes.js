// SPDX-License-Identifier: Apache-2.0
// An app that the real Vite has built runs in the three ways of docs/javascript.md, and one of SvelteKit runs with the policy of examples/gateway.
"use strict";
const assert = require("node:assert");
const { execFileSync, spawn } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

const ROOT = path.join(__dirname, "..", "..");
const TOOLS = path.join(ROOT, "build", "vite");
const VITE = path.join(TOOLS, "node_modules", "vite", "bin", "vite.js");
const LIMIT_MS = 120000;
const DATA_BYTES = 3000000;
// (module (func (export "f") (result i32) i32.const 42))
const WASM = Buffer.from("0061736d010000000105016000017f03020100070501016600000a06010400412a0b", "hex");

// Vite puts the small font into the style sheet as a data: URL.  The picture and the second script become files in assets/.
// CodeMirror inserts its styles while it runs.
const APP = {
  "package.json": '{"type": "module", "dependencies": {"hardtack": "*"}}',
  "index.html": '<!doctype html><link rel="icon" href="data:,"><script type="module" src="/main.js"></script><p></p>',
  "main.js": `import { connect } from "hardtack";
import { EditorView } from "@codemirror/view";
import "./style.css";
import instantiate from "./answer.wasm?init";
import picture from "./a picture.svg";
new EditorView({ doc: "an editor", parent: document.body });
const wasm = await instantiate();
const { title } = await import("./title.js");
const image = Object.assign(new Image(), { src: picture });
await image.decode();
const data = await (await fetch("/data/large.json")).text();
const { value } = await connect(import.meta.env.VITE_GATEWAY).call("calculator", "Div", { a: 10, b: 4 });
document.querySelector("p").textContent = [title, location.pathname, image.width, data.length, value, wasm.exports.f()].join(" ");`,
  "answer.wasm": WASM,
  "title.js": 'export const title = "first";',
  "style.css": '@font-face { font-family: own; src: url("./own.woff2"); } p { font-family: own; color: rgb(1, 2, 3); }',
  "own.woff2": "A browser must be allowed to read this before it can reject it.",
  "a picture.svg": `<svg xmlns="http://www.w3.org/2000/svg" width="33" height="33">${"<g/>".repeat(2000)}</svg>`,
  "public/data/large.json": " ".repeat(DATA_BYTES),
};

const SVELTE_APP = {
  "package.json": APP["package.json"],
  "vite.config.js": `import adapter from "@sveltejs/adapter-static";
import { sveltekit } from "@sveltejs/kit/vite";
export default { plugins: [sveltekit({ adapter: adapter({ precompress: true }) })] };`,
  "src/app.html": '<!doctype html><head><link rel="icon" href="data:,">%sveltekit.head%</head><body><div>%sveltekit.body%</div></body>',
  "src/routes/+layout.js": "export const prerender = true;",
  "src/routes/+page.svelte": '<h1>home</h1><a href="/about">onward</a>',
  "src/routes/about/+page.svelte": `<script>
  import { connect } from "hardtack";
  import { onMount } from "svelte";
  let value = $state("unknown");
  onMount(async () => { value = (await connect().call("calculator", "Div", { a: 10, b: 4 })).value; });
</script>
<h1>The quotient is {value}</h1><a href="/">back</a>`,
};

// Vite has a folder of its own, so that the other scenarios need not install it.
function install() {
  const lock = fs.readFileSync(path.join(__dirname, "vite", "package-lock.json"), "utf8");
  const stamp = path.join(TOOLS, "installed");
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, "utf8") === lock) return;
  fs.cpSync(path.join(__dirname, "vite"), TOOLS, { recursive: true });
  execFileSync("npm", ["ci", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", TOOLS], { timeout: LIMIT_MS });
  fs.writeFileSync(stamp, lock);
}

function write(scene, name, text) {
  fs.mkdirSync(path.dirname(scene.path(`app/${name}`)), { recursive: true });
  fs.writeFileSync(scene.path(`app/${name}`), text);
}

function makeApp(scene, files = APP) {
  install();
  for (const [name, text] of Object.entries(files)) write(scene, name, text);
  fs.cpSync(path.join(ROOT, "bindings", "js"), scene.path("app/node_modules/hardtack"), { recursive: true });
  fs.symlinkSync(path.join(TOOLS, "node_modules"), scene.path("node_modules"));
}

// gateway is the argument of the app's connect().
const optionsOf = (scene, gateway) => ({ cwd: scene.path("app"), env: { ...scene.env, NO_COLOR: "1", VITE_GATEWAY: gateway } });

function build(scene, gateway) {
  execFileSync(process.execPath, [VITE, "build", "--target", "es2022", "--sourcemap", "--manifest"], { ...optionsOf(scene, gateway), timeout: LIMIT_MS });
}

// Starts a server of Vite, and returns its origin.  The kernel chooses its port.
async function serve(scene, command, gateway) {
  const server = spawn(process.execPath, [VITE, command, "--port", "0"], { ...optionsOf(scene, gateway), stdio: ["pipe", "pipe", "inherit"] });
  let said = "";
  scene.also(() => server.kill());
  server.stdout.on("data", (data) => { said += data; });
  return (await scene.until("Vite listens", () => /(http:\/\/localhost:\d+)\//.exec(said), LIMIT_MS))[1];
}

function startGateway(scene, settings = "") {
  fs.writeFileSync(scene.path("a.conf"), `[security]\ncookie_file = ${scene.cookie}\n[gateway]\nport = any\npublic = calculator\n${settings}`, { mode: 0o600 });
  return scene.node("a", "--config", scene.path("a.conf"), "--load", scene.plugin("calculator"));
}

async function works(page, title = "first") {
  await page.getByText(`${title} /rooms/7 33 ${DATA_BYTES} 2.5 42`).waitFor();
  assert.strictEqual(await page.$eval(".cm-editor", (editor) => getComputedStyle(editor).display), "flex");
  assert.strictEqual(await page.$eval("p", (p) => document.fonts.ready.then(() => getComputedStyle(p).color)), "rgb(1, 2, 3)");
}

const statusOf = (page, url) => page.evaluate(async (to) => (await fetch(to)).status, url);

async function fromTheGateway(scene) {
  makeApp(scene);
  build(scene);
  const node = await startGateway(scene, "pages = app/dist\nweb_app = yes\n");
  const page = await scene.page(node.url("/rooms/7"));
  await works(page);
  const script = await page.$eval("script", (element) => element.src);
  assert.strictEqual(await statusOf(page, `${script}.map`), 200);
  assert.strictEqual(await statusOf(page, "/.vite/manifest.json"), 404);

  write(scene, "title.js", 'export const title = "second";');
  build(scene, "/ws");
  node.process.kill("SIGHUP");
  await scene.until("the former script is gone", async () => await statusOf(page, script) === 404);
  await page.reload();
  await works(page, "second");
}

async function fromTheDevelopmentServer(scene) {
  const { program } = await import("../javascript/manual.js");
  const node = await startGateway(scene);
  makeApp(scene);
  write(scene, "vite.config.js", program("vite.config.js").replace("8080", node.gateway));
  await works(await scene.page(`${await serve(scene, "dev", "/ws")}/rooms/7`));
}

// The gateway must know the origin before it starts, and the app must know the gateway.  So the server begins with no files.
async function fromAnotherOrigin(scene) {
  makeApp(scene);
  fs.mkdirSync(scene.path("app/dist"));
  const origin = await serve(scene, "preview");
  const node = await startGateway(scene, `origins = ${origin}\n`);
  build(scene, node.url());
  const page = await scene.page(`${origin}/rooms/7`);
  await works(page);
  const post = (url, credentials) => page.evaluate(async ([to, how]) =>
    (await fetch(to, { method: "POST", credentials: how, headers: { "X-Request-Id": "7" }, body: "{}" })).status, [node.url(url), credentials]);
  assert.strictEqual(await post("/call/calculator/Add", "omit"), 200);
  assert.strictEqual(await post("/events/logout", "include"), 200);
}

async function svelteKit(scene) {
  const settings = "pages = app/build\nweb_app = yes\n";
  const policy = /^page_policy = .*\n/m.exec(fs.readFileSync(path.join(ROOT, "examples", "gateway", "README.md"), "utf8"))[0];
  makeApp(scene, SVELTE_APP);
  execFileSync(process.execPath, [VITE, "build"], { ...optionsOf(scene), stdio: "pipe", timeout: LIMIT_MS });
  assert.ok(fs.existsSync(scene.path("app/build/about.html.br")));

  const node = await startGateway(scene, settings + policy);
  assert.match(await (await fetch(node.url("/about"))).text(), /The quotient is unknown/);
  const page = await scene.page(node.url("/about"));
  await page.getByText("The quotient is 2.5").waitFor();
  await page.getByRole("link", { name: "back" }).click();
  await page.getByRole("heading", { name: "home" }).waitFor();
  await page.reload();
  await page.getByRole("link", { name: "onward" }).click();
  await page.getByText("The quotient is 2.5").waitFor();
  await page.close();
  await node.stop();
}

module.exports = {
  "vite: an app runs from the gateway, and is replaced": fromTheGateway,
  "vite: an app runs from its development server": fromTheDevelopmentServer,
  "vite: an app runs from another origin": fromAnotherOrigin,
  "vite: the static output of SvelteKit runs from the gateway": svelteKit,
};
