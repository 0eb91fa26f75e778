// SPDX-License-Identifier: Apache-2.0
// Shows the supervision tree of one node, and the relations of the actor that is chosen in it.  The rows
// are those of proto/admin/inspect.proto, which have no state and no message.
//
// The tree is read on request and not with each snapshot, because a node may have many thousands of actors.
// The view's parameters are `node`, `system`, `filter`, and `actor`, which is a ref.
import { address, find, latestOnly, make, request, tell } from "./dashboard-page.js";

/**
 * @typedef {{ first?: { ref?: string }[], total?: string }} Others
 * @typedef {{ ref: string, pid?: string, name?: string, label?: string, parent?: string, child_id?: string, subprocess?: string,
 *   mailbox_messages?: string, handled?: string, waits_for?: string, running?: string, running_ms?: string, ending?: boolean,
 *   system?: boolean, dropped?: string, busy_percent?: number, troubles?: { kind?: string, count?: string }[],
 *   links?: Others, monitors?: Others, monitored_by?: Others, groups?: { scope?: string, group?: string }[], groups_total?: string }} Row
 */
/**
 * A line of the tree.  It shows an actor, or else offers `more` children of `parent`.
 * @typedef {{ depth: number, row: Row } | { depth: number, parent: string, more: number }} Line
 */

const ACTORS_MAX = 20000;
const PAGES_MAX = 200;
/** A browser takes seconds to lay out more lines. */
const LINES_MAX = 1000;
const CHILDREN_FIRST = 20;
const CHILDREN_MORE = 200;
const INDENT_MAX = 12;
/** The key of the actors whose parents are not in the tree. */
const ROOTS = "";

const form = find("#tree form", HTMLFormElement);
const nodeField = find("#tree select", HTMLSelectElement);
const filterField = find("#tree [type=search]", HTMLInputElement);
const systemField = find("#tree [type=checkbox]", HTMLInputElement);
const note = find("#tree .note", HTMLElement);
const list = find("#tree ul", HTMLElement);
const tooLong = find("#tree .none", HTMLElement);
const title = find("#relations h2", HTMLElement);
const actorNote = find("#relations .note", HTMLElement);
const facts = find("#relations dl", HTMLElement);
const loadTree = latestOnly();
const loadActor = latestOnly();

/** What is shown, or is being loaded. */
let shown = { node: "", system: "", filter: "", actor: "", login: -1 };
/** Counts the readings of the tree, so that one that nobody waits for stops. */
let reading = 0;
/** @type {Map<string, Row>} */
let actors = new Map();
/** @type {Map<string, Row[]>} */
let children = new Map();
/** The refs whose children are hidden. @type {Set<string>} */
const closed = new Set();
/** How many children of a ref are shown, if the user has asked for more. @type {Map<string, number>} */
const allowed = new Map();

/** @param {Partial<typeof shown>} change */
function addressWith(change) {
  const { node, system, filter, actor } = { ...shown, ...change };
  return address("tree", { node, system, filter, actor });
}

/** @param {Row} row */
const titleOf = (row) => [...new Set([row.name, row.label || row.child_id])].filter(Boolean).join(" · ") || row.ref;
/** @param {Row} row */
const groupsOf = (row) => (row.groups ?? []).map(({ scope, group = "" }) => (!scope || scope === "__default_scope__" ? group : `${group} in ${scope}`));
/** @param {number} n @param {string} one @param {string} [many] */
const counted = (n, one, many = `${one}s`) => `${n} ${n === 1 ? one : many}`;

// ---- the tree

/**
 * Reads the node's actors page by page.
 * @returns {Promise<{ rows: Row[], whole: boolean }>}
 */
async function readActors() {
  const { node, system } = shown;
  const mine = ++reading;
  /** @type {Row[]} */
  const rows = [];
  let after = "0";
  for (let page = 0; page < PAGES_MAX && rows.length < ACTORS_MAX && mine === reading; page++) {
    const reply = await request("call/hardtack.dashboard/Actors", { node, system: Boolean(system), after });
    rows.push(...reply.rows ?? []);
    after = reply.next;
    if (!Number(after)) return { rows, whole: true };
  }
  return { rows, whole: false };
}

/** Sorts actors below their parents.  Among siblings, those with children come first. @param {Row[]} rows */
function arrange(rows) {
  actors = new Map(rows.filter((row) => row.ref).map((row) => [row.ref, row]));
  children = new Map();
  for (const row of actors.values()) {
    const parent = row.parent && actors.has(row.parent) ? row.parent : ROOTS;
    if (!children.get(parent)?.push(row)) children.set(parent, [row]);
  }
  for (const siblings of children.values()) siblings.sort((a, b) => Number(children.has(b.ref)) - Number(children.has(a.ref)));
}

/** Returns the refs of these actors and of all that stand above them. @param {string[]} refs */
function withAncestors(refs) {
  /** @type {Set<string>} */
  const found = new Set();
  for (let ref of refs) {
    for (; actors.has(ref) && !found.has(ref); ref = actors.get(ref)?.parent ?? "") found.add(ref);
  }
  return found;
}

/** Returns the refs that the filter lets through, or null if there is no filter. */
function filtered() {
  const wanted = shown.filter.trim().toLowerCase();
  /** @param {Row} row */
  const matches = (row) => [row.ref, row.name, row.label, row.child_id, row.subprocess, ...groupsOf(row)]
    .some((text) => text?.toLowerCase().includes(wanted));
  return wanted ? withAncestors([...actors.values()].filter(matches).map((row) => row.ref)) : null;
}

/**
 * Returns the lines from top to bottom, but at most one more than LINES_MAX.  It does not recurse, because a
 * chain of actors may be deeper than the stack.
 * @returns {Line[]}
 */
function lines() {
  const passed = filtered();
  const path = withAncestors([shown.actor]);
  /** @param {string} parent @param {number} depth @returns {Line[]} */
  const below = (parent, depth) => {
    const all = (children.get(parent) ?? []).filter((row) => passed?.has(row.ref) ?? true);
    const some = all.filter((row, i) => i < (allowed.get(parent) ?? CHILDREN_FIRST) || path.has(row.ref));
    const more = all.length - some.length;
    return [...some.map((row) => ({ depth, row })), ...(more ? [{ depth, parent, more }] : [])];
  };
  const stack = below(ROOTS, 0).reverse();
  const result = [];
  for (let line; result.length <= LINES_MAX && (line = stack.pop());) {
    result.push(line);
    if ("row" in line && !closed.has(line.row.ref)) stack.push(...below(line.row.ref, line.depth + 1).reverse());
  }
  return result;
}

/** Returns a button that changes what is drawn, and keeps the focus. @param {string} key @param {string} text @param {() => void} change */
function button(key, text, change) {
  const made = make("button", { type: "button", "data-key": key }, text);
  made.addEventListener("click", () => {
    change();
    draw();
  });
  return made;
}

/** @param {Row} row */
function actorLine(row) {
  const { ref } = row;
  const count = children.get(ref)?.length ?? 0;
  const toggle = count ? button(`open ${ref}`, closed.has(ref) ? "+" : "−", () => closed.delete(ref) || closed.add(ref)) : make("i", {});
  if (count) Object.assign(toggle, { ariaExpanded: String(!closed.has(ref)), ariaLabel: `Children of ${titleOf(row)}` });
  const link = make("a", { href: addressWith({ actor: ref }), "data-key": ref }, titleOf(row));
  link.ariaCurrent = ref === shown.actor ? "true" : null;
  const [links = 0, monitors = 0, watchers = 0] = [row.links, row.monitors, row.monitored_by].map((others) => Number(others?.total ?? 0));
  const queued = Number(row.mailbox_messages ?? 0);
  const summary = [count && counted(count, "child", "children"), links && counted(links, "link"), monitors && `monitors ${monitors}`,
    watchers && `monitored by ${watchers}`, queued && `${queued} queued`, row.subprocess && `in ${row.subprocess}`, row.ending && "ending"];
  return make("li", {}, toggle, make("div", {}, link, make("span", { class: "weak" }, summary.filter(Boolean).join(", ")),
    ...groupsOf(row).map((group) => make("span", { class: "group" }, group))));
}

/** @param {string} parent @param {number} more */
const moreLine = (parent, more) => make("li", { class: "more" }, make("i", {}),
  button(`more ${parent}`, more > CHILDREN_MORE ? `Show ${CHILDREN_MORE} more of ${more}` : `Show ${more} more`,
    () => allowed.set(parent, (allowed.get(parent) ?? CHILDREN_FIRST) + CHILDREN_MORE)));

function draw() {
  const focused = list.contains(document.activeElement) ? document.activeElement?.getAttribute("data-key") : null;
  const all = lines();
  list.replaceChildren(...all.slice(0, LINES_MAX).map((line) => {
    const item = "row" in line ? actorLine(line.row) : moreLine(line.parent, line.more);
    item.ariaLevel = String(line.depth + 1);
    item.style.setProperty("--depth", String(Math.min(line.depth, INDENT_MAX)));
    return item;
  }));
  tooLong.textContent = all.length ? `Only the first ${LINES_MAX} lines are shown.  Close some actors, or use the filter.` : "No actor matches.";
  tooLong.hidden = all.length ? all.length <= LINES_MAX : actors.size === 0;
  const again = focused && list.querySelector(`[data-key="${CSS.escape(focused)}"]`);
  if (again instanceof HTMLElement) again.focus({ preventScroll: true });
}

/** Draws the tree with the chosen actor in sight. */
function reveal() {
  for (const ref of withAncestors([actors.get(shown.actor)?.parent ?? ""])) closed.delete(ref);
  draw();
  list.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest" });
}

/** Reads the tree, and then the chosen actor, whose relations get their titles from the tree. */
async function read() {
  tell(note, "Loading…");
  await loadTree(readActors(), ({ rows, whole }) => {
    arrange(rows);
    tell(note, `${whole ? "" : "The first "}${counted(actors.size, "actor")}, read at ${new Date().toLocaleTimeString([], { hourCycle: "h23" })}`);
    reveal();
    readActor();
  }, (reason) => {
    arrange([]);
    tell(note, reason, "bad");
    draw();
  });
}

// ---- the chosen actor

/** Returns a link to an actor, which may be on another node. @param {string} ref */
function linkTo(ref) {
  const [, node] = /^<(.+)\.\d+\.\d+>$/s.exec(ref) ?? [];
  const row = actors.get(ref);
  if (!node) return ref || "an actor without a ref";
  return make("a", { href: addressWith({ node, actor: ref, filter: "" }), title: ref }, row ? titleOf(row) : ref);
}

/** @param {(Node | string)[]} first @param {string} [total] */
const listed = (first, total = "0") => (Number(total) > first.length ? [...first, `and ${Number(total) - first.length} more`] : first);
/** @param {Others} [others] */
const linksTo = (others) => listed((others?.first ?? []).map(({ ref = "" }) => linkTo(ref)), others?.total);

/** What the count of each kind of Trouble in admin.proto means. */
const TROUBLES = new Map([["restarts", "restarts in the last minute"], ["held_back", "children held back"], ["waiting", "children waiting"], ["overload", "calls refused"]]);

/** @param {Row} row */
function describe(row) {
  const troubles = (row.troubles ?? []).map(({ kind = "", count }) => `${count} ${TROUBLES.get(kind) ?? kind}`);
  /** @type {[string, (Node | string | undefined)[]][]} */
  const rows = [
    ["ref", [row.ref]], ["name", [row.name]], ["label", [row.label]], ["parent", [row.parent && linkTo(row.parent)]], ["child id", [row.child_id]],
    ["subprocess", [row.subprocess]], ["messages", [`${row.handled ?? 0} handled, ${row.mailbox_messages ?? 0} queued, ${row.dropped ?? 0} dropped`]],
    ["busy", [`${row.busy_percent ?? 0}% of the time`]], ["trouble", troubles], ["waits for", [row.waits_for]], ["runs", [row.running && `${row.running}, for ${row.running_ms ?? 0} ms`]],
    ["links", linksTo(row.links)], ["monitors", linksTo(row.monitors)], ["monitored by", linksTo(row.monitored_by)],
    ["groups", listed(groupsOf(row), row.groups_total)],
    ["call", [row.name && !row.system ? make("a", { href: address("call", { target: row.name }) }, "Call a method") : ""]],
  ];
  title.textContent = titleOf(row);
  facts.replaceChildren(...rows.filter(([, values]) => values[0]).flatMap(([name, values]) =>
    [make("dt", {}, name), make("dd", {}, ...values.map((value) => make("div", {}, value ?? "")))]));
}

function readActor() {
  const { node, actor } = shown;
  title.textContent = "Actor";
  facts.replaceChildren();
  tell(actorNote, actor ? "Loading…" : "Choose an actor to see its links, monitors and groups.");
  loadActor(actor ? request("call/hardtack.dashboard/Actors", { node, ref: actor, system: true }) : Promise.resolve(null), (reply) => {
    if (!reply) return;
    const [row] = reply.rows ?? [];
    if (row) describe(row);
    tell(actorNote, row ? "" : `${actor} has ended, or is an entity.`);
  }, (reason) => tell(actorNote, reason, "bad"));
}

// ---- the view

/** Forgets what is shown, so that it is loaded again at the next visit. */
export function leave() {
  shown = { ...shown, login: -1 };
  reading++;
}

/** @param {import("./dashboard-page.js").Context} context @param {string} node */
export function show({ route: { query }, login }, node) {
  const before = shown;
  shown = { node, login, system: query.get("system") ?? "", filter: query.get("filter") ?? "", actor: query.get("actor") ?? "" };
  systemField.checked = Boolean(shown.system);
  if (document.activeElement !== filterField) filterField.value = shown.filter;

  const otherTree = before.node !== node || before.system !== shown.system || before.login !== login;
  if (otherTree || before.filter !== shown.filter) {
    closed.clear();
    allowed.clear();
  }
  if (otherTree) {
    arrange([]);
    draw();
    readActor();
    read();
  } else if (before.actor !== shown.actor) {
    reveal();
    readActor();
  } else if (before.filter !== shown.filter) {
    draw();
  }
}

nodeField.addEventListener("change", () => { location.hash = addressWith({ node: nodeField.value, actor: "" }); });
systemField.addEventListener("change", () => { location.hash = addressWith({ system: systemField.checked ? "1" : "" }); });
// Typing must not fill the history.
filterField.addEventListener("input", () => location.replace(addressWith({ filter: filterField.value })));
form.addEventListener("submit", (event) => event.preventDefault());
find("#tree form button", HTMLElement).addEventListener("click", read);
