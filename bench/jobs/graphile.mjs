#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// graphile-worker's side of bench/run-jobs, which describes the modes.  NODE_PATH must lead to the package.
//
//   node graphile.mjs URL MODE COUNT SLOTS
import { once } from "node:events";
import { createRequire } from "node:module";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const { Logger, makeWorkerUtils, run } = createRequire(import.meta.url)("graphile-worker");

const CLIENTS = 64, FILL_BATCH = 10000, WARM_UP_JOBS = 100, PAUSE_MS = 20;
const [connectionString, mode] = process.argv.slice(2);
const count = Number(process.argv[4]);
const logger = new Logger(() => () => {});
const utils = await makeWorkerUtils({ connectionString, logger, maxPoolSize: CLIENTS });

async function awaitStart() {
  console.log("ready");
  await once(process.stdin, "data");
}

/**
 * Starts a worker with the settings from graphile-worker's page on performance, whatever SLOTS is.
 * @param {() => void} idle
 */
function serve(idle) {
  const worker = {
    connectionString, concurrentJobs: 24, maxPoolSize: 25, localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0,
  };
  return run({ logger, noHandleSignals: true, taskList: { idle }, preset: { worker } });
}

/** @param {() => Promise<unknown>} work */
function inEachClient(work) {
  return Promise.all(Array.from({ length: CLIENTS }, work));
}

async function enqueue() {
  let sent = 0;
  // Open all the connections before the time is taken.
  await inEachClient(() => utils.withPgClient(() => sleep(1000)));
  await awaitStart();
  await inEachClient(async () => {
    while (sent < count) {
      const n = ++sent;
      await utils.addJob("idle", { n }, mode === "keyed" ? { jobKey: `k${n}` } : {});
    }
  });
}

async function fill() {
  await awaitStart();
  for (let sent = 0; sent < count; sent += FILL_BATCH) {
    const length = Math.min(FILL_BATCH, count - sent);
    await utils.addJobs(Array.from({ length }, (_, i) => ({ identifier: "idle", payload: { n: sent + i } })));
  }
}

async function drain() {
  let finished = 0;
  await awaitStart();
  await new Promise((resolve) => serve(() => {
    if (++finished === count) resolve(null);
  }));
}

async function latency() {
  /** @type {(time: number) => void} */
  let onStart = () => {};
  await serve(() => onStart(performance.now()));
  for (let n = -WARM_UP_JOBS; n < count; n++) {
    if (n === 0) await awaitStart();
    /** @type {Promise<number>} */
    const started = new Promise((resolve) => (onStart = resolve));
    const began = performance.now();
    await utils.addJob("idle", { n });
    const tookMs = (await started) - began;
    if (n >= 0) console.log((tookMs * 1000).toFixed(1));
    await sleep(PAUSE_MS);
  }
}

/** @type {Record<string, () => Promise<void>>} */
const modes = { enqueue, keyed: enqueue, fill, drain, latency };
await utils.migrate();
await modes[mode]();
console.log("done");
await once(process.stdin, "end");
