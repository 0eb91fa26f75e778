// SPDX-License-Identifier: Apache-2.0
// Lists the job queues page by page, and shows the lanes and schedules of one.  Everything is requested again with each
// view of the cluster.  The types are those of dashboard.proto and hardtack/jobs.proto, in which a field with its default
// value may be missing.
//
// The view's parameters are `queue` or `trouble`, which select queues, and `after`, which is the last queue of the page before.
import { address, find, reasonOf, request, tell } from "./dashboard-page.js";

/**
 * @typedef {{ name: string, totals?: Record<string, string>, age_ms?: string, error?: string, troubles?: string[] }} Queue
 * @typedef {{ queues?: Queue[], total?: number, skipped?: number, is_counting?: boolean, error?: string }} Page
 * @typedef {{ name?: string, running?: number, held_up_ms?: string,
 *   lane?: { parked?: string, head_ticket?: string, ordered?: boolean, concurrency?: number, rate?: number, burst?: number } }} Lane
 * @typedef {{ key?: string, service?: string, method?: string,
 *   schedule?: { cron?: string, zone?: string, planned_local_s?: string, is_unplanned?: boolean, is_shelved?: boolean } }} Schedule
 * @typedef {string | string[]} Cell
 */
/**
 * The functions of dashboard.js that draw tables and numbers.
 * @typedef {{ table: <T>(id: string, items: T[], keyOf: (item: T) => string, cellsOf: (item: T) => Cell[]) => void,
 *   short: (value?: string | number) => string, lasting: (ms?: string | number) => string }} Tools
 */

/** The page gives the age of numbers that are older than this. */
const FRESH_MS = 5000;
const SECTIONS = ["jobs", "lanes", "schedules"];

/** What is shown, and the sections that await an answer.  An answer is used only while this object is its own. */
let shown = { key: "", loading: new Set() };

/** @param {string} selector */
const part = (selector) => find(selector, HTMLElement);

/** Empties a section, without claiming that there is nothing to show. @param {string} id */
function clear(id) {
  part(`#${id} tbody`).replaceChildren();
  part(`#${id} .wide`).hidden = part(`#${id} .none`).hidden = true;
  tell(part(`#${id} .note`), "");
  if (id !== "jobs") return;
  part("#queues-shown").textContent = "";
  part("#first-queues").hidden = part("#next-queues").hidden = true;
}

/**
 * Requests a section's data, unless a request is still in flight.  If it fails, the old rows make way for the reason.
 * @param {string} id @param {string} method @param {object} body @param {(answer: any) => void} draw
 */
async function load(id, method, body, draw) {
  const mine = shown;
  if (mine.loading.has(id)) return;
  mine.loading.add(id);
  try {
    const answer = await request(`call/${method}`, body);
    if (shown === mine) draw(answer);
  } catch (error) {
    if (shown !== mine) return;
    (id === "jobs" ? SECTIONS : [id]).forEach(clear);
    tell(part(`#${id} .note`), reasonOf(error), "bad");
  } finally {
    mine.loading.delete(id);
  }
}

// ---- queues

/** @param {Queue} queue @param {Tools} tools @returns {Cell} */
function stateCell({ totals, age_ms, error, troubles = [] }, { lasting }) {
  if (error) return [totals ? `no answer for ${lasting(age_ms)}` : "no answer", "words bad", error];
  if (troubles.length) return [troubles.join(", "), troubles.join() === "paused" ? "words warn" : "words bad"];
  return totals ? ["active", "words good"] : ["not counted yet", "words weak"];
}

/** @param {Queue} queue @param {Tools} tools @returns {Cell[]} */
function queueCells(queue, tools) {
  const { name, totals, error, troubles = [] } = queue;
  /** @param {string} field @param {string} [mark] The class of a number other than 0. @param {Tools["short"]} [format] */
  const cell = (field, mark = "", format = tools.short) =>
    [totals ? format(totals[field]) : "?", `n ${error ? "weak" : Number(totals?.[field]) ? mark : ""}`];
  return [
    [name, "words", "", address("jobs", { queue: name })], stateCell(queue, tools),
    cell("waiting"), cell("parked"), cell("running"), cell("failing", "bad"), cell("failed", "bad"), cell("undelivered", "warn"),
    cell("workers"), cell("slots"),
    cell("oldest_due_ms", troubles.includes("late") ? "bad" : "", (ms) => (Number(ms) ? tools.lasting(ms) : "–")),
  ];
}

/** Returns the words for what the table lacks. @param {Page} page @param {Tools} tools @param {boolean} mayLackUnused */
function caveats({ queues = [], is_counting, error }, { lasting }, mayLackUnused) {
  const age = queues.reduce((most, queue) => Math.max(most, queue.error ? 0 : Number(queue.age_ms ?? 0)), 0);
  return [
    error && `Queues may be missing: ${error}.`, is_counting && "Still counting the queues…",
    mayLackUnused && "Queues that have never had a job may be missing.", age > FRESH_MS && `These numbers are up to ${lasting(age)} old.`,
  ].filter(Boolean).join("\n");
}

/** @param {Page} page @param {{ name: string, trouble: string }} selection @param {Tools} tools @param {boolean} mayLackUnused */
function drawQueues(page, { name, trouble }, tools, mayLackUnused) {
  const { queues = [], total = 0, skipped = 0 } = page;
  const [first, next] = [find("#first-queues", HTMLAnchorElement), find("#next-queues", HTMLAnchorElement)];
  tools.table("jobs", queues, (queue) => queue.name, (queue) => queueCells(queue, tools));
  tell(part("#jobs .note"), caveats(page, tools, mayLackUnused), page.error ? "bad" : "weak");
  part("#jobs .none").textContent = name ? `There is no queue "${name}".` : skipped ? "There are no further queues."
    : trouble ? `No queue has the state "${trouble}".` : "No node that is up knows of a job queue.";
  if (page.is_counting || page.error) part("#jobs .none").hidden = true;
  part("#queues-shown").textContent = queues.length && queues.length < total ? `${skipped + 1} to ${skipped + queues.length} of ${total}` : "";
  first.hidden = !skipped;
  first.href = address("jobs", { trouble });
  next.hidden = skipped + queues.length >= total;
  next.href = address("jobs", { trouble, after: queues.at(-1)?.name ?? "" });
}

// ---- lanes and schedules

/** @param {string} [name] @returns {Cell} */
const nameCell = (name) => (name ? [name, "words"] : ["hidden", "words weak"]);

/** @param {Lane} listed @param {Tools} tools @returns {Cell[]} */
function laneCells({ name, running, held_up_ms, lane }, { short, lasting }) {
  if (!lane) return [nameCell(name), ["damaged", "n bad"], "", "", "", "", ""];
  /** @param {number} [value] */
  const limit = (value, unit = "") => (value ? `${Number(value.toPrecision(4))}${unit}` : "–");
  const waiting = Number(lane.parked ?? 0) + (Number(lane.head_ticket ?? 0) ? 1 : 0);
  const texts = [short(waiting), short(running), lane.ordered ? "ordered" : limit(lane.concurrency), limit(lane.rate, "/s"), limit(lane.burst)];
  return [nameCell(name), ...texts.map((text) => [text, "n"]), Number(held_up_ms) ? [lasting(held_up_ms), "n warn"] : ["–", "n"]];
}

/** @param {Schedule} listed @returns {Cell[]} */
function scheduleCells({ key, service, method, schedule }) {
  if (!schedule) return [nameCell(key), "", "", "", ["damaged", "bad"]];
  const next = schedule.is_unplanned ? ["unplanned", "long bad", "The queue's host lacks this time zone."]
    : schedule.is_shelved ? ["undeclared", "long warn", "No worker declares this schedule."]
      : [new Date(1000 * Number(schedule.planned_local_s ?? 0)).toISOString().slice(0, 16).replace("T", " "), "long"];
  return [nameCell(key), [`${service}.${method}`, "words"], [schedule.cron ?? "", "words"], [schedule.zone || "UTC", "long"], next];
}

/**
 * @template T
 * @param {"lanes" | "schedules"} id @param {T[]} rows @param {boolean} more @param {(row: T) => Cell[]} cellsOf @param {Tools} tools
 */
function drawDetails(id, rows, more, cellsOf, tools) {
  const cells = rows.map((row, i) => ({ key: String(i), all: cellsOf(row) }));
  tools.table(id, cells, ({ key }) => key, ({ all }) => all);
  const lacks = [more && `These are the first ${rows.length}.`,
    cells.some(({ all }) => all[0]?.[1] === "words weak") && "Only an operator may see the hidden names."].filter(Boolean);
  tell(part(`#${id} .note`), lacks.length ? `${lacks.join("  ")}  "hardtack jobs ${id} QUEUE --all" lists everything.` : "");
}

/** @param {string} queue @param {boolean} operator @param {Tools} tools */
function loadDetails(queue, operator, tools) {
  const actor = operator ? "hardtack.operator" : "hardtack.dashboard";
  load("lanes", `${actor}/Lanes`, { queue }, ({ lanes = [], more }) =>
    drawDetails("lanes", lanes, more, (/** @type {Lane} */ lane) => laneCells(lane, tools), tools));
  load("schedules", `${actor}/Schedules`, { queue }, ({ schedules = [], more }) => drawDetails("schedules", schedules, more, scheduleCells, tools));
}

/** Forgets what is shown, since it would be out of date at the next visit. */
export function leave() {
  shown = { key: "", loading: new Set() };
  SECTIONS.forEach(clear);
  part("#lanes").hidden = part("#schedules").hidden = true;
}

/**
 * @param {import("./dashboard-page.js").Context} context @param {Tools} tools
 * @param {boolean} mayLackUnused A host has too many queues to report all that have workers.
 */
export function show({ route: { query }, operator, login }, tools, mayLackUnused) {
  const selection = { name: query.get("queue") ?? "", trouble: query.get("trouble") ?? "", after: query.get("after") ?? "" };
  const key = JSON.stringify([selection, operator, login]);
  if (key !== shown.key) {
    leave();
    shown.key = key;
  }
  part("#all-queues").hidden = !selection.name && !selection.trouble;
  load("jobs", "hardtack.dashboard/Queues", selection, (/** @type {Page} */ page) => {
    const isOne = Boolean(selection.name && page.queues?.length);
    drawQueues(page, selection, tools, mayLackUnused);
    part("#lanes").hidden = part("#schedules").hidden = !isOne;
    if (isOne) loadDetails(selection.name, operator, tools);
  });
}
