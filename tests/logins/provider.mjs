// SPDX-License-Identifier: Apache-2.0
// A real OpenID provider on loopback, for tests/system/login_scenarios.py.
//
//   provider.mjs MODULES [CERTIFICATE KEY]
//
// It prints its URL, and then answers each line [COMMAND, ARGUMENT...] of its
// input with a line of JSON.  Besides running the provider, it can forge tokens
// and answer wrongly, which the provider itself would never do.
import console from "node:console";
import crypto from "node:crypto";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import { createRequire } from "node:module";
import process from "node:process";
import readline from "node:readline";
import { Buffer } from "node:buffer";
import { pathToFileURL } from "node:url";

// The library would print advice for production among the answers.
console.warn = console.info = () => {};

const [modules, certificate, key] = process.argv.slice(2);
const entry = createRequire(`${modules}/package.json`).resolve("oidc-provider");
const { default: Provider } = await import(pathToFileURL(entry).href);

const keys = new Map();
const overrides = new Map();
const requests = [];
let provider = null;

// The name of a key begins with its type.
function keyNamed(name) {
  if (!keys.has(name)) {
    const [type, options] = {
      rsa: ["rsa", { modulusLength: 2048 }],
      short: ["rsa", { modulusLength: 1024 }],
      p256: ["ec", { namedCurve: "P-256" }],
      p384: ["ec", { namedCurve: "P-384" }],
      p521: ["ec", { namedCurve: "P-521" }],
      ed: ["ed25519", {}],
    }[name.split("-")[0]];
    keys.set(name, crypto.generateKeyPairSync(type, options));
  }
  return keys.get(name);
}

function serve(request, response) {
  const override = overrides.get(request.url);
  requests.push(request.url);
  if (override === undefined) {
    provider.callback()(request, response);
  } else if (override !== "hang") {
    response.writeHead(override.status ?? 200, override.headers);
    response.write(override.body ?? "");
    response.end();
  }
}

const server = certificate
  ? https.createServer({ cert: fs.readFileSync(certificate), key: fs.readFileSync(key) }, serve)
  : http.createServer(serve);
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
const url = `${certificate ? "https" : "http"}://127.0.0.1:${server.address().port}`;

const commands = {
  // Restarts the provider with these keys.  It signs with the first.
  keys(...names) {
    provider = new Provider(url, {
      jwks: { keys: names.map((kid) => ({ ...keyNamed(kid).privateKey.export({ format: "jwk" }), kid })) },
      cookies: { keys: ["only for tests"] },
      ttl: { ClientCredentials: 600 },
      clients: [{ client_id: "alice", client_secret: "secret", grant_types: ["client_credentials"],
                  redirect_uris: [], response_types: [] }],
      extraTokenClaims: () => ({ groups: ["staff", "ops"] }),
      features: {
        devInteractions: { enabled: false },
        clientCredentials: { enabled: true },
        resourceIndicators: {
          defaultResource: () => "urn:shop",
          getResourceServerInfo: () => ({
            scope: "read write", audience: "shop", accessTokenFormat: "jwt",
            jwt: { sign: { alg: "RS256", kid: names[0] } },
          }),
        },
      },
    });
  },
  jwk: (name) => keyNamed(name).publicKey.export({ format: "jwk" }),
  pem: (name) => keyNamed(name).publicKey.export({ format: "pem", type: "spki" }),
  override: (path, answer) => (answer === null ? overrides.delete(path) : overrides.set(path, answer) && true),
  count: (path) => requests.filter((one) => one === path).length,
  sign(name, header, payload) {
    const text = [JSON.stringify(header), payload].map((part) => Buffer.from(part).toString("base64url")).join(".");
    const hash = /\d{3}$/.test(header.alg) && !name.startsWith("ed") ? `sha${header.alg.slice(2)}` : null;
    const padding = header.alg.startsWith("PS")
      ? { padding: crypto.constants.RSA_PKCS1_PSS_PADDING, saltLength: crypto.constants.RSA_PSS_SALTLEN_DIGEST }
      : {};
    const signature = header.alg.toLowerCase() === "none" ? ""
      : header.alg.startsWith("HS") ? crypto.createHmac(hash, commands.pem(name)).update(text).digest()
      : crypto.sign(hash, Buffer.from(text), { key: keyNamed(name).privateKey, dsaEncoding: "ieee-p1363", ...padding });
    return `${text}.${Buffer.from(signature).toString("base64url")}`;
  },
};

process.stdout.write(`${JSON.stringify(url)}\n`);
for await (const line of readline.createInterface({ input: process.stdin })) {
  const [command, ...rest] = JSON.parse(line);
  process.stdout.write(`${JSON.stringify(commands[command](...rest) ?? null)}\n`);
}
process.exit(0);
