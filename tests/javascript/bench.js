// SPDX-License-Identifier: Apache-2.0
// What a case is given.  The nodes come from the browser tests' Scene.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import net from "node:net";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { connect } from "../../bindings/js/hardtack.js";
import { Scene, until } from "../browser/scene.js";

export { until };
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
export const MODULES = path.join(ROOT, "build/javascript/node_modules");
export const WebSocket = createRequire(`${MODULES}/`)("ws");
/** No case waits for a deadline of this length, so a slow machine does not make calls fail. */
const PATIENT_MS = 60000;

export const times = (count, run) => Promise.all(Array.from({ length: count }, (_, i) => run(i)));
export const range = (count) => Array.from({ length: count }, (_, i) => i + 1);
export const failure = (promise) => promise.then((value) => assert.fail(`it has succeeded with ${JSON.stringify(value)}`), (error) => error);
export const next = async (iterator) => (await iterator.next()).value;
export const online = (ht) => until("the client is online", () => ht.status.state === "online");
export const hanging = (ht, count) => until(`${count} calls hang`, async () => ((await ht.call("lab", "Look")).hanging ?? 0) === count);

export async function shell(cwd, program, ...args) {
  try {
    return (await promisify(execFile)(program, args, { cwd, timeout: 200000 })).stdout;
  } catch (error) {
    throw new Error(`${error.message}\n${error.stdout}`, { cause: error });
  }
}

/** Returns connect() of a copy of the client that sees these values instead of the globals, so that no other case is affected. */
export async function connectWith(globals) {
  const names = Object.keys(globals).join();
  const source = `let ${names}; export const replace = (values) => ({ ${names} } = values); // ${Math.random()}\n` +
    fs.readFileSync(path.join(ROOT, "bindings/js/hardtack.js"), "utf8");
  const copy = await import(`data:text/javascript,${encodeURIComponent(source)}`);
  copy.replace(globals);
  return copy.connect;
}

/** A TCP proxy in front of a gateway. */
class Cable {
  ends = new Set();
  /** While it is set, new connections are refused. */
  down = false;
  /** Returns how many bytes a new connection carries to the gateway, and to the client, before it is cut. */
  budgets = () => [Infinity, Infinity];
  cuts = 0;

  async listen(port) {
    this.server = net.createServer((client) => {
      if (this.down) return client.destroy();
      const gateway = net.connect(port, "127.0.0.1");
      const [up, down] = this.budgets();
      this.#carry(client, gateway, up);
      this.#carry(gateway, client, down);
    });
    await new Promise((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    this.ws = `ws://127.0.0.1:${this.server.address().port}`;
  }

  #carry(from, to, budget) {
    this.ends.add(from.setNoDelay());
    from.on("error", () => {}).on("close", () => {
      this.ends.delete(from);
      to.end();
    }).on("data", (data) => {
      if (from.deaf || budget < 0) return;
      to.write(data.subarray(0, budget));
      budget -= data.length;
      if (budget < 0) {
        this.cuts++;
        from.destroy();
      }
    });
  }

  cut() { for (const end of this.ends) end.destroy(); }
  /** The present connections swallow everything, and stay open. */
  freeze() { for (const end of this.ends) end.deaf = true; }
}

export class Bench extends Scene {
  constructor(build) {
    super(build);
    this.key = this.path("token.key");
    this.run("token", "key", "-o", this.key);
  }

  /** Starts a node with a gateway.  `settings` are lines of [gateway].  A node with a `peer` uses the actors of that peer. */
  async gateway(name = "a", { settings = "", open = "*, group:*", peer, store = false } = {}) {
    const plugin = (file) => `[plugin ${path.basename(file)}]\npath = ${path.join(this.build, file)}_plugin.so\n`;
    const config = this.path(`${name}.conf`);
    fs.writeFileSync(config, `[security]\ncookie_file = ${this.cookie}\n` +
      `[gateway]\naddress = 127.0.0.1\nport = any\ntoken_key_file = ${this.key}\ncall_timeout = 1m\n${open && `public = ${open}`}\n${settings}\n` +
      "[clients users]\nclaim = role=user\ntargets = *, group:*\n" + (!peer && !store ? "[entities]\nalone = yes\n" : "") +
      (peer ? "" : plugin("tests/javascript/lab") + plugin("examples/primes/primes") +
        plugin("examples/calculator/calculator") + plugin("tests/system/plugins/gateway")), { mode: 0o600 });
    const node = await this.node(name, "--config", config, ...(peer ? ["--connect", peer.address()] : []),
      ...(store ? ["--kv-directory", this.path(`${name}.kv`), "--kv-bootstrap"] : []));
    node.ws = `ws://127.0.0.1:${node.gateway}`;
    if (peer) await until(`${name} knows the actors of its peer`, async () => (await fetch(`http://127.0.0.1:${node.gateway}/call/lab/Look`, { method: "POST" })).ok);
    return node;
  }

  async token({ user = "ada", ttl = "1h", claim = "role=user" } = {}) {
    return shell(this.dir, this.program, "token", "issue", "--key-file", this.key, "--user", user, "--ttl", ttl, "--claim", claim);
  }

  /**
   * Returns a client of nodes or cables.  It has the arrays `sent`, `got` and `statuses`, and passes each
   * message that it receives through `rewrite`.
   */
  client(gateways, { rewrite = (message) => message, connect: open = connect, ...options } = {}) {
    const sent = [];
    const got = [];
    const statuses = [];
    class Recorded extends WebSocket {
      send(data) {
        if (typeof data === "string") sent.push(JSON.parse(data));
        super.send(data);
      }

      emit(event, data, isBinary) {
        if (event !== "message" || isBinary) return super.emit(event, data, isBinary);
        got.push(rewrite(JSON.parse(data)));
        return super.emit(event, Buffer.from(JSON.stringify(got.at(-1))), false);
      }
    }
    const ht = open([gateways].flat().map((gateway) => gateway.ws), { WebSocket: Recorded, timeout: PATIENT_MS, ping: PATIENT_MS, ...options });
    // The cases expect the client to begin at its first gateway.  They share one event loop, so another case can delay the
    // handshake until the client would move on.  It therefore has only that gateway until it is online.
    let later = ht.urls.length > 1 && ht.urls;
    if (later) ht.urls = later[0];
    ht.onstatus = (status) => {
      statuses.push(status);
      if (!later || status.state !== "online") return;
      ht.urls = later;
      later = false;
    };
    this.also(() => ht.close());
    return Object.assign(ht, { sent, got, statuses, tries: (method) => sent.filter((message) => message.method === method) });
  }

  /** A WebSocket without the client, for cases about the protocol. */
  async raw(gateway) {
    const socket = new WebSocket(gateway.ws);
    const got = [];
    socket.on("error", () => {}).on("message", (data) => got.push(JSON.parse(data)));
    this.also(() => socket.terminate());
    await new Promise((resolve) => socket.on("open", resolve));
    const take = () => until("a message arrives", () => got.shift());
    const send = (message) => socket.send(JSON.stringify(message));
    return { send, take, ask: (message) => (send(message), take()) };
  }

  async cable(node) {
    const cable = new Cable();
    await cable.listen(node.gateway);
    this.also(() => {
      cable.server.close();
      cable.cut();
    });
    return cable;
  }

  /** Makes a project outside the checkout that has the named packages of the tools. */
  project(...packages) {
    const dir = fs.mkdtempSync(this.path("project-"));
    fs.writeFileSync(path.join(dir, "package.json"), '{"type": "module"}');
    this.link(dir, ...packages);
    return dir;
  }

  link(project, ...packages) {
    fs.mkdirSync(path.join(project, "node_modules"), { recursive: true });
    for (const name of packages) fs.symlinkSync(path.join(MODULES, name), path.join(project, "node_modules", name));
  }

  /** Runs protoc-gen-es for lab.proto and primes.proto, as the manual says. */
  generate(project) {
    return shell(project, "protoc", `--plugin=${MODULES}/.bin/protoc-gen-es`, "--es_out=.", "--es_opt=target=js+dts,import_extension=js",
      ...["tests/javascript", "examples/primes", "include", "addons/gateway"].map((dir) => `-I${path.join(ROOT, dir)}`),
      "lab.proto", "primes.proto", "gateway.proto", "hardtack/hardtack.proto");
  }

  /** Returns the exports of hardtack/protobuf, of its library and of the generated code. */
  async typed() {
    const project = this.project("@bufbuild");
    fs.cpSync(path.join(ROOT, "bindings/js"), project, { recursive: true });
    await this.generate(project);
    const files = ["protobuf.js", "lab_pb.js", "primes_pb.js", "gateway_pb.js", "node_modules/@bufbuild/protobuf/dist/esm/index.js"];
    return Object.assign({}, ...await Promise.all(files.map((file) => import(pathToFileURL(path.join(project, file))))));
  }
}
