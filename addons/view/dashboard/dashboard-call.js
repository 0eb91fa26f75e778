// SPDX-License-Identifier: Apache-2.0
// The form that calls a method.  It is an ordinary client of the gateway with the user's token, so
// it can do exactly what that user's own programs can do.
//
// The view's parameters are `target` and `method`.  A link never sends a call, and the request stays
// out of the URL, because it may hold secrets.
import { ANY_ID, methodsOf, parseRequest, readCatalog, skeleton, typeName } from "./dashboard-methods.js";
import { TOKEN, address, find, latestOnly, pretty, reasonOf, request, tell } from "./dashboard-page.js";

/** The value of the choice "another method".  No method of a service has this name. */
const OTHER = "?";
const ITEMS_MAX = 1000;

const form = find("#call form", HTMLFormElement);
const targetField = find("#target", HTMLInputElement);
const methodField = find("#method", HTMLSelectElement);
const nameField = find("#method-name", HTMLInputElement);
const kindField = find("#method-kind", HTMLSelectElement);
const requestField = find("#request", HTMLTextAreaElement);
const cancelButton = find("#cancel", HTMLButtonElement);
const formNote = find("#call .note", HTMLElement);
const answerTitle = find("#answer h2", HTMLElement);
const answerNote = find("#answer .note", HTMLElement);
const answerText = find("#answer pre", HTMLElement);
const loadCatalog = latestOnly();

let catalog = readCatalog({});
/** Why the catalog is empty, if it is still loading or has failed. */
let noCatalog = "";
let shownLogin = -1;
let catalogLogin = -1;
let shownAddress = "";
/** The skeleton that was last put into the request.  An edit survives as long as the skeleton stays the same. */
let offered = "";
/** @type {AbortController | null} */
let running = null;

// ---- choosing

/** @param {string} name */
const isOrdinary = (name) => !name.startsWith("hardtack.");
const target = () => targetField.value.trim();
const described = () => methodsOf(catalog, target()).find((method) => method.name === methodField.value);
const methodName = () => described()?.name ?? nameField.value.trim();

function showRequest() {
  const method = described();
  find("#other", HTMLElement).hidden = Boolean(method) || !target();
  find("#request-type", HTMLElement).textContent = typeName(method?.schema);
  if (!method) return;
  const text = pretty(skeleton(catalog, method.schema));
  if (text !== offered) requestField.value = offered = text;
}

function whyNoMethods() {
  if (target()) return "This target does not exist, has no description, or has no method that you may call.  You can still name a method.";
  if ([...catalog.targets.keys()].some(isOrdinary)) return "";
  return `The gateway's rules allow you no typed service.${sessionStorage.getItem(TOKEN) ? "" : "  A login may allow more."}`;
}

/** @param {string} wanted The method to select; "" selects the first. */
function showMethods(wanted) {
  const methods = methodsOf(catalog, target());
  const known = methods.some((method) => method.name === wanted);
  methodField.replaceChildren(...methods.map(({ name, kind }) => new Option(kind === "call" ? name : `${name} (${kind})`, name)),
    new Option("another method…", OTHER));
  methodField.value = known ? wanted : wanted || methods.length === 0 ? OTHER : methods[0].name;
  nameField.value = known ? "" : wanted;
  tell(formNote, noCatalog || (methods.length ? "" : whyNoMethods()));
  showRequest();
}

function showTargets() {
  const names = [...catalog.targets.keys()].map((name) => (name.endsWith(ANY_ID) ? name.slice(0, -ANY_ID.length) : name));
  find("#targets", HTMLElement).replaceChildren(...names.map((name) => new Option("", name)));
  find("#offers", HTMLElement).replaceChildren(...names.filter(isOrdinary).slice(0, 12).map((name) =>
    Object.assign(document.createElement("a"), { href: address("call", { target: name }), textContent: name })));
}

/** Typing must not fill the browser's history. */
function remember() {
  shownAddress = address("call", { target: target(), method: methodName() });
  history.replaceState(null, "", shownAddress);
}

/** Makes the next visit load the methods again, since actors come and go. */
export function leave() {
  catalogLogin = -1;
}

/** @param {import("./dashboard-page.js").Context} context */
export function show({ route, login }) {
  const wanted = { target: route.query.get("target") ?? "", method: route.query.get("method") ?? "" };
  if (login !== shownLogin) {
    shownLogin = login;
    catalog = readCatalog({});
    running?.abort();
    running = null;
    cancelButton.hidden = true;
    answerText.textContent = "";
    answerTitle.textContent = "Answer";
    tell(answerNote, "The answer appears here.");
  }
  if (login !== catalogLogin) {
    catalogLogin = login;
    noCatalog = "Loading the methods…";
    loadCatalog(request("openapi.json").then(readCatalog), (loaded) => {
      catalog = loaded;
      noCatalog = "";
      showTargets();
      showMethods(methodName());
    }, (reason) => {
      noCatalog = `The methods could not be loaded: ${reason}`;
      showMethods(methodName());
    });
  }
  if (address("call", wanted) !== shownAddress) {
    shownAddress = address("call", wanted);
    targetField.value = wanted.target;
    showMethods(wanted.method);
  }
}

// ---- sending

/** @param {unknown} payload */
function asText(payload) {
  if (!(payload instanceof Uint8Array)) return typeof payload === "string" ? payload : pretty(payload ?? {});
  const start = [...payload.subarray(0, 4096)].map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
  return `${payload.length} bytes\n${start}${payload.length > 4096 ? " …" : ""}`;
}

/**
 * Sends the message, shows what comes back, and returns a summary of that.
 * @param {import("hardtack").Client} client
 * @param {{ to: string, method: string, kind: string, payload: object | string }} message @param {AbortSignal} signal
 */
async function exchange(client, { to, method, kind, payload }, signal) {
  // Without a key, the client does not repeat a call that may have crashed an entity's host.
  const options = to.startsWith("group:") ? { signal } : { signal, key: /** @type {false} */ (false) };
  if (kind === "cast") {
    await client.cast(to, method, payload, options);
    return "The cast was accepted";
  }
  if (kind === "call") {
    answerText.textContent = asText(await client.call(to, method, payload, options));
    return "Answered";
  }
  let count = 0;
  for await (const item of client.stream(to, method, payload, options)) {
    answerText.append(`${asText(item)}\n`);
    if (++count === ITEMS_MAX) return `The form has stopped the stream at ${count} items`;
  }
  return `The stream has ended with ${count} ${count === 1 ? "item" : "items"}`;
}

/** @param {any} error It is a HardtackError, unless the client could not be loaded. */
function explain(error) {
  if (!error.code) return reasonOf(error);
  return `${error.code}: ${error.reason}${error.cause?.reason ? ` (${error.cause.reason})` : ""}` +
    (error.maybeDone ? "\nThe call may have had an effect." : "");
}

/** Returns the request, or throws an error for the user. */
function readPayload() {
  let payload;
  try {
    payload = parseRequest(requestField.value.trim() ? requestField.value : "{}");
  } catch (error) {
    throw new Error(`The request is not JSON: ${reasonOf(error)}`, { cause: error });
  }
  if (typeof payload === "string" || (payload && typeof payload === "object" && !Array.isArray(payload))) return payload;
  throw new Error("The request must be a JSON object, or a text in quotes.");
}

async function send() {
  const mine = running = new AbortController();
  let client;
  answerText.textContent = "";
  answerTitle.textContent = `Answer of ${target()} ${methodName()}`;
  cancelButton.hidden = false;
  tell(answerNote, "Waiting for the answer…");
  try {
    const message = { to: target(), method: methodName(), kind: described()?.kind ?? kindField.value, payload: readPayload() };
    /** @type {typeof import("hardtack")} */
    const { connect } = await import(new URL("dashboard-client.js", import.meta.url).href);
    const token = sessionStorage.getItem(TOKEN);
    const began = performance.now();
    client = connect(undefined, token ? { token } : {});
    const summary = await exchange(client, message, mine.signal);
    if (running === mine) tell(answerNote, `${summary} after ${Math.round(performance.now() - began)} ms.`, "good");
  } catch (error) {
    if (running === mine) tell(answerNote, explain(error), "bad");
  } finally {
    client?.close();
  }
  if (running !== mine) return;
  running = null;
  cancelButton.hidden = true;
  answerNote.scrollIntoView({ block: "nearest" });
}

targetField.addEventListener("input", () => {
  const offers = methodsOf(catalog, target());
  const keeps = offers.length === 0 || offers.some(({ name }) => name === methodField.value);
  showMethods(!keeps ? "" : methodField.value === OTHER ? nameField.value : offers.length ? methodField.value : "");
  remember();
});
methodField.addEventListener("change", () => {
  showRequest();
  remember();
});
nameField.addEventListener("input", remember);
cancelButton.addEventListener("click", () => running?.abort());
requestField.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) form.requestSubmit();
});
form.addEventListener("submit", (event) => {
  event.preventDefault();
  if (!running) send();
});
