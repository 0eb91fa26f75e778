// SPDX-License-Identifier: Apache-2.0
// The package as users install it, outside the checkout, and the manual's programs for Node.
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { failure, MODULES, ROOT, shell } from "./bench.js";
import { program } from "./manual.js";

const read = (...parts) => fs.readFileSync(path.join(...parts), "utf8");

async function install(bench, source) {
  const project = bench.project();
  await shell(project, "npm", "install", "--offline", "--no-audit", "--no-fund", "--cache", bench.path("cache"), source);
  assert.deepEqual(fs.readdirSync(`${project}/node_modules`).filter((name) => !/^[.@]/.test(name)), ["hardtack"]);
  return project;
}

async function runHello(project, node) {
  fs.writeFileSync(`${project}/hello.mjs`, program("hello.mjs").replace("ws://localhost:8080", node.ws));
  assert.equal(await shell(project, process.execPath, "hello.mjs"), "{ value: 2.5 }\nHT_EARGS\n");
}

export default {
  async "package: the tarball of npm pack makes calls, and tsc refuses a wrong field"(bench) {
    const node = await bench.gateway();
    const [packed] = JSON.parse(await shell(ROOT, "npm", "pack", "--json", "--cache", bench.path("cache"), "--pack-destination", bench.dir));
    assert.ok(packed.files.length < 12, JSON.stringify(packed.files));
    const project = await install(bench, bench.path(packed.filename));
    await runHello(project, node);

    fs.rmSync(`${project}/node_modules/@bufbuild`, { recursive: true, force: true });
    bench.link(project, "@bufbuild");
    await bench.generate(project);
    const typed = program("typed.ts").replace("ws://localhost:8080", node.ws);
    fs.writeFileSync(`${project}/typed.ts`, typed);
    fs.writeFileSync(`${project}/wrong.ts`, typed.replace("{ values:", "{ valves:").replace("changeCount", "change_count"));
    fs.writeFileSync(`${project}/kinds.ts`, `
      import { connect, HardtackError } from "hardtack";
      import { stub } from "hardtack/protobuf";
      import { Device } from "./lab_pb.js";
      import { Primes } from "./primes_pb.js";
      const ht = connect(undefined, { timeout: undefined });
      export const cast: Promise<void> = stub(ht, Device, "device/lamp").touch();
      for await (const prime of stub(ht, Primes, "primes").list({ below: 9 }, { window: 2 })) prime.value satisfies bigint;
      for await (const event of ht.subscribe("group:fleet")) event.gap satisfies boolean;
      ht.handle("Confirm", ({ price }) => ({ ok: price < 9 }));
      export const done = (error: HardtackError): boolean => error.maybeDone;`);
    const { cause } = await failure(shell(project, `${MODULES}/.bin/tsc`, "--strict", "--exactOptionalPropertyTypes", "--skipDefaultLibCheck",
      "--module", "nodenext", "typed.ts", "wrong.ts", "kinds.ts"));
    assert.match(cause.stdout, /^wrong\.ts.*'valves'.*\nwrong\.ts.*'change_count'.*\n$/);
    assert.equal(await shell(project, process.execPath, "typed.js"), "on 1n\n");
  },

  async "package: npm install from a git URL makes calls"(bench) {
    // A repository of its own has the files as they are now, also where the sources are no git checkout.
    const repository = bench.path("repository");
    for (const file of ["package.json", "bindings/js", ".gitignore", "Makefile"]) {
      fs.cpSync(path.join(ROOT, file), path.join(repository, file), { recursive: true });
    }
    await shell(repository, "git", "init", "--quiet");
    await shell(repository, "git", "add", ".");
    await shell(repository, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false", "commit", "--quiet", "-m", "test");
    await runHello(await install(bench, `git+file://${repository}`), await bench.gateway());
  },

  async "package: the declarations and both manifests are current"(bench) {
    await shell(ROOT, "scripts/javascript-types", bench.dir);
    for (const file of ["hardtack.d.ts", "protobuf.d.ts"]) {
      assert.ok(read(bench.dir, file) === read(ROOT, "bindings/js", file), `${file} is out of date: run make javascript-types`);
    }
    const inner = JSON.parse(read(ROOT, "bindings/js/package.json"));
    assert.deepEqual({ ...JSON.parse(read(ROOT, "package.json").replaceAll("bindings/js/", "")), type: "module" }, inner);
    assert.deepEqual([inner.private, inner.version], [true, /^VERSION := (.*)/m.exec(read(ROOT, "Makefile"))[1]]);
  },
};
