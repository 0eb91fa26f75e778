// SPDX-License-Identifier: Apache-2.0
// Lists the ids of an entity type page by page, and shows the state of one entity.  Both come from
// the actor hardtack.operator, so the gateway gives them only to an operator.
//
// The view's parameters are `type`, `id`, and `after`, which is the last id of the page before.
import { address, find, latestOnly, make, pretty, request, tell } from "./dashboard-page.js";

const PAGE_SIZE = 50;

const typeField = find("#ids select", HTMLSelectElement);
const idField = find("#ids input", HTMLInputElement);
const list = find("#ids ul", HTMLElement);
const listNote = find("#ids .note", HTMLElement);
const firstLink = find("#first", HTMLAnchorElement);
const nextLink = find("#next", HTMLAnchorElement);
const title = find("#state h2", HTMLElement);
const stateNote = find("#state .note", HTMLElement);
const stateText = find("#state pre", HTMLElement);
const actions = find("#state .actions", HTMLElement);
const loadIds = latestOnly();
const loadState = latestOnly();

/** What is shown, or is being loaded.  An empty type means nothing. */
let shown = { type: "", after: "", id: "", login: 0 };

function markChosen() {
  for (const link of list.querySelectorAll("a")) link.ariaCurrent = link.textContent === shown.id ? "true" : null;
}

function showIds() {
  const { type, after } = shown;
  list.replaceChildren();
  firstLink.hidden = !after;
  firstLink.href = address("entities", { type });
  tell(listNote, type ? "Loading…" : "");
  loadIds(type ? request("call/hardtack.operator/Ids", { type, after, limit: PAGE_SIZE }) : Promise.resolve({}),
    (/** @type {{ ids?: string[], more?: boolean }} */ { ids = [], more }) => {
      list.append(...ids.map((id) => make("li", {}, make("a", { href: address("entities", { type, after, id }) }, id))));
      tell(listNote, ids.length ? "" : `No ${after ? "further " : ""}entity of this type has a stored state.`);
      nextLink.hidden = !more;
      nextLink.href = address("entities", { type, after: ids.at(-1) ?? "" });
      markChosen();
    }, (reason) => {
      nextLink.hidden = true;
      tell(listNote, reason, "bad");
    });
}

function showState() {
  const name = shown.type && shown.id ? `${shown.type}/${shown.id}` : "";
  title.textContent = name || "State";
  stateText.textContent = "";
  actions.hidden = !name;
  find("#state .actions a", HTMLAnchorElement).href = address("call", { target: name });
  tell(stateNote, name ? "Loading…" : "Choose an id to see its state.");
  loadState(name ? request("call/hardtack.operator/State", { name }) : Promise.resolve(null), (state) => {
    if (!state) return;
    stateText.textContent = pretty(JSON.parse(state.json || "{}"));
    tell(stateNote, state.stored ? `${state.message_type || "The state"}, as ${state.node} has read it from the storage`
      : "This entity has never been changed, so its state is empty.");
  }, (reason) => tell(stateNote, reason, "bad"));
}

/** Forgets what is shown, so that it is loaded again at the next visit. */
export function leave() {
  shown = { ...shown, login: -1 };
}

/** @param {import("./dashboard-page.js").Context} context */
export function show({ route, operator, login, types }) {
  const type = operator ? route.query.get("type") || types[0] || "" : "";
  const before = shown;
  shown = { type, after: route.query.get("after") ?? "", id: route.query.get("id") ?? "", login };
  find("#inspect", HTMLElement).hidden = !type;
  find("#inspect-denied", HTMLElement).hidden = operator || types.length === 0;

  const names = type && !types.includes(type) ? [...types, type] : types;
  if ([...typeField.options].map((option) => option.value).join("/") !== names.join("/")) {
    typeField.replaceChildren(...names.map((name) => new Option(name, name)));
  }
  if (typeField.value !== type) typeField.value = type;

  const otherType = before.type !== type || before.login !== login;
  if (otherType || before.after !== shown.after) showIds();
  if (otherType || before.id !== shown.id) {
    idField.value = shown.id;
    markChosen();
    showState();
    if (!otherType && shown.id) title.scrollIntoView({ block: "nearest" });
  }
}

typeField.addEventListener("change", () => { location.hash = address("entities", { type: typeField.value }); });
find("#state .actions button", HTMLElement).addEventListener("click", showState);
find("#ids form", HTMLElement).addEventListener("submit", (event) => {
  event.preventDefault();
  if (idField.value === shown.id) showState();
  location.hash = address("entities", { type: shown.type, after: shown.after, id: idField.value });
});
