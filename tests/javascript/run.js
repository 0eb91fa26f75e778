// SPDX-License-Identifier: Apache-2.0
// Runs the cases of every *.cases.js, several at a time, and prints a line for each.
//
//   node run.js BUILD [WORD...]
import fs from "node:fs";
import { Bench } from "./bench.js";

const AT_ONCE = 6;
const LIMIT_MS = 240000;
/** A build with sanitizers runs only these cases by default, because the others add no C code. */
const SANITIZED = ["protocol:", "resume: cuts", "deadline: a call ends"];
const [build, ...words] = process.argv.slice(2);
const sanitized = /__[at]san_init/.test(fs.readFileSync(`${build}/bin/hardtack`, "latin1"));
if (sanitized && words.length === 0) words.push(...SANITIZED);
const files = fs.readdirSync(new URL(".", import.meta.url)).filter((file) => file.endsWith(".cases.js"));
const tables = await Promise.all(files.map((file) => import(`./${file}`)));
const cases = tables.flatMap((table) => Object.entries(table.default)).filter(([name]) => words.length === 0 || words.some((word) => name.includes(word)));
let passed = 0;
let failed = 0;

// The process must go on, so that each case stops its nodes.
process.on("uncaughtException", (error) => {
  failed++;
  console.log(`FAIL outside a case: ${error.stack}`);
});

async function runOne(name, run) {
  const bench = new Bench(build);
  const began = Date.now();
  let timer;
  try {
    await Promise.race([run(bench), new Promise((_, reject) => { timer = setTimeout(reject, LIMIT_MS, new Error("it does not end")); })]);
    bench.check();
    passed++;
    console.log(`ok   ${name} (${Date.now() - began} ms)`);
  } catch (error) {
    failed++;
    console.log(`FAIL ${name}\n${error.stack}\n${(await bench.report()).slice(-3000)}`);
  }
  clearTimeout(timer);
  await bench.close();
}

await Promise.all(Array.from({ length: AT_ONCE }, async () => {
  while (cases.length > 0) await runOne(...cases.shift());
}));
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed > 0 || passed === 0 ? 1 : 0);
