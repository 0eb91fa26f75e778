// SPDX-License-Identifier: Apache-2.0
// Fetches the subprocesses of the nodes, and shows their crash reports.  The types are those of
// proto/admin/admin.proto, in which a field with its default value may be missing.
import { find, make, reasonOf, request } from "./dashboard-page.js";

/**
 * @typedef {{ at_ms?: string, pid?: string, code?: string, cause?: string, signal?: string, status?: number,
 *   address?: string, actor?: string, method?: string, reason?: string, backtrace?: string }} Crash
 * @typedef {{ node: string, name: string, latest?: Crash[] }} Subprocess
 */

const REPORTS_MAX = 100;
const PARALLEL_REQUESTS = 4;

const list = find("#crashes ol", HTMLElement);

/**
 * Asks nodes for their subprocesses.  A node that fails does not hide the others.
 * @param {string[]} nodes @returns {Promise<{ subprocesses: Subprocess[], errors: string[] }>}
 */
export async function load(nodes) {
  /** @type {Subprocess[][]} */
  const lists = [];
  /** @type {string[]} */
  const errors = [];
  const waiting = nodes.entries();
  await Promise.all(Array.from({ length: PARALLEL_REQUESTS }, async () => {
    for (const [i, node] of waiting) {
      try {
        const { subprocesses = [] } = await request("call/hardtack.dashboard/Subprocesses", { node });
        lists[i] = subprocesses.map((/** @type {Subprocess} */ subprocess) => ({ ...subprocess, node }));
      } catch (error) {
        errors.push(`${node}: ${reasonOf(error)}`);
      }
    }
  }));
  return { subprocesses: lists.flat(), errors };
}

/** @param {Subprocess} subprocess @param {Crash} crash */
function report(subprocess, crash) {
  const time = new Date(Number(crash.at_ms ?? 0));
  const facts = [
    ["cause", crash.cause], ["signal", crash.signal], ["address", crash.address],
    ["exit status", crash.signal ? "" : String(crash.status ?? 0)], ["actor or entity", crash.actor], ["method", crash.method],
    ["process", crash.pid], ["code", crash.code?.slice(0, 12)],
  ];
  return make("li", {},
    make("h3", {}, `${subprocess.name} on ${subprocess.node}`, make("time", {}, time.toLocaleString([], { hourCycle: "h23" }))),
    make("p", { class: "bad" }, crash.reason ?? ""),
    make("dl", {}, ...facts.flatMap(([name = "", value]) => (value ? [make("div", {}, make("dt", {}, name), make("dd", {}, value))] : []))),
    // The name of a C++ function may contain " < " too, but not after a parenthesis.
    crash.backtrace ? make("pre", { "aria-label": "Backtrace" }, crash.backtrace.replace(/(\)|0x[0-9a-f]+) < /g, "$1\n"))
      : make("p", { class: "weak" }, "There is no backtrace."));
}

/**
 * Shows the newest reports first.  A report that is already shown stays, and with it the selected text.
 * @param {Subprocess[]} subprocesses
 */
export function show(subprocesses) {
  const crashes = subprocesses.flatMap((subprocess) => (subprocess.latest ?? []).map((crash) =>
    ({ subprocess, crash, key: `${subprocess.node} ${subprocess.name} ${crash.at_ms} ${crash.pid}` })))
    .sort((a, b) => Number(b.crash.at_ms ?? 0) - Number(a.crash.at_ms ?? 0)).slice(0, REPORTS_MAX);
  const keys = new Set(crashes.map(({ key }) => key));
  for (const item of [...list.children]) if (!keys.has(item.getAttribute("data-key") ?? "")) item.remove();
  crashes.forEach(({ subprocess, crash, key }, i) => {
    if (list.children[i]?.getAttribute("data-key") === key) return;
    const item = report(subprocess, crash);
    item.dataset.key = key;
    list.insertBefore(item, list.children[i] ?? null);
  });
  while (list.children.length > crashes.length) list.lastElementChild?.remove();
  find("#crashes .none", HTMLElement).hidden = crashes.length > 0;
}
