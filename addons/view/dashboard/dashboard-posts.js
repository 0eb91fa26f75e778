// SPDX-License-Identifier: Apache-2.0
// Lists the posts of an entity type that fail, each with a link to the entity that has made it.  The search reads
// every entity of the type from the storage, so it runs only if the view has the parameter `posts`.
import { address, find, make, reasonOf, request, tell } from "./dashboard-page.js";

/**
 * A hardtack.entity.StoredPost, in which a field with its default value may be missing.
 * @typedef {{ number?: string, error?: string, ending?: boolean,
 *   post?: { to?: string, method?: string, failures?: number, due_ms?: string, set_aside?: boolean } }} Stored
 */

const ROWS_MAX = 100;
const PAGE_SIZE = 500;

const section = find("#posts", HTMLElement);
const note = find("#posts .note", HTMLElement);
const rows = find("#posts tbody", HTMLElement);
const columns = [...section.querySelectorAll("th")];

/** What is listed.  A search goes on for as long as this object is its own. */
let shown = { type: "", login: 0 };

/** @param {Stored} stored */
function nextTry({ post = {} }) {
  return post.set_aside ? "set aside" : new Date(Number(post.due_ms ?? 0)).toLocaleTimeString([], { hourCycle: "h23" });
}

/** @param {string} type @param {string} id @param {Stored} stored */
function row(type, id, stored) {
  const { to, method = "", failures = 0 } = stored.post ?? {};
  const entity = make("a", { href: address("entities", { type, posts: "1", id }) }, `${type}/${id}`);
  const cells = [entity, stored.number ?? "0", to || "itself", method, String(failures), nextTry(stored), stored.error ?? ""];
  return make("tr", {}, ...cells.map((cell, i) =>
    make("td", { class: columns[i]?.className ?? "", "data-column": columns[i]?.textContent ?? "" }, cell)));
}

/** Returns the words with which the search ends. @param {typeof shown} mine */
async function search(mine) {
  const { type } = mine;
  let after = "";
  let scanned = 0;
  for (;;) {
    const page = await request("call/hardtack.operator/Posts", { type, after, limit: PAGE_SIZE });
    if (shown !== mine) return "";
    for (const { id, posts = [] } of page.entries ?? []) {
      for (const stored of posts) {
        if (rows.children.length === ROWS_MAX) return `These are the first ${ROWS_MAX}.  "hardtack entities posts ${type} --failing" lists all.`;
        rows.append(row(type, id, stored));
      }
    }
    if (!page.more) return rows.children.length ? "" : `No post of the type ${type} fails.`;
    after = page.last;
    scanned += page.scanned ?? 0;
    tell(note, `Searching… ${scanned} entities so far`);
  }
}

async function load() {
  const mine = shown = { ...shown };
  rows.replaceChildren();
  if (!mine.type) return;
  tell(note, "Searching…");
  try {
    const words = await search(mine);
    if (shown === mine) tell(note, words);
  } catch (error) {
    if (shown === mine) tell(note, reasonOf(error), "bad");
  }
}

/** Ends the search, so that it starts again at the next visit. */
export function leave() {
  shown = { type: "", login: -1 };
}

/** @param {import("./dashboard-page.js").Context} context */
export function show({ route, operator, login }) {
  const type = operator && route.query.has("posts") ? route.query.get("type") ?? "" : "";
  section.hidden = !type;
  if (type === shown.type && login === shown.login) return;
  shown = { type, login };
  load();
}

find("#posts button", HTMLElement).addEventListener("click", load);
