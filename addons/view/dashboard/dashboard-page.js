// SPDX-License-Identifier: Apache-2.0
// What the dashboard's views share: the address of a view, the user's token, and calls over HTTP.
//
// The whole state of a view stands in the fragment of the URL, as in "#/entities?type=cart&id=alice".
// So links, the back button and a reload need no further code, and work below any prefix of a proxy.

/**
 * A view and its parameters.
 * @typedef {{ name: string, query: URLSearchParams }} Route
 */
/**
 * What dashboard.js tells a view.  `login` counts the logins and logouts.
 * @typedef {{ route: Route, operator: boolean, login: number, types: string[] }} Context
 */

export const TOKEN = "hardtack.token";
const REQUEST_MS = 30000;
/** A browser takes many seconds to lay out a longer text. */
const SHOWN_MAX = 200000;

/** @returns {Route} */
export function currentRoute() {
  const [, name = "", query = ""] = /^#\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { name: name || "overview", query: new URLSearchParams(query) };
}

/**
 * Returns the address of a view.  Empty parameters are left out.
 * @param {string} name @param {Record<string, string>} [parameters]
 */
export function address(name, parameters = {}) {
  const query = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)));
  return `#/${name}${query ? "?" : ""}${query.replaceAll("%2F", "/").replaceAll("%40", "@")}`;
}

/**
 * Returns the element that a selector names.  It throws if that is missing or of another class.
 * @template {Element} T @param {string} selector @param {new () => T} type @returns {T}
 */
export function find(selector, type) {
  const found = document.querySelector(selector);
  if (found instanceof type) return found;
  throw new Error(`the page has no ${selector}`);
}

/**
 * Makes an element.  Strings among its children become text, never markup.
 * @param {string} name @param {Record<string, string>} attributes @param {(Node | string)[]} children
 */
export function make(name, attributes, ...children) {
  const made = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.append(...children);
  return made;
}

/**
 * Shows a message in an element, which is hidden if the message is empty.
 * @param {HTMLElement} element @param {string} text @param {"weak" | "good" | "bad"} [kind]
 */
export function tell(element, text, kind = "weak") {
  if (element.textContent !== text) element.textContent = text;
  element.className = `note ${kind}`;
  element.hidden = !text;
}

/** Returns a value as indented JSON, cut if it is very long. @param {unknown} value */
export function pretty(value) {
  const text = JSON.stringify(value, null, 2);
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}\n… and ${text.length - SHOWN_MAX} more characters` : text;
}

/** @param {unknown} error */
export const reasonOf = (error) => (error instanceof Error ? error.message : String(error));

/**
 * Fetches JSON from the gateway with the user's token, and throws the gateway's reason if it refuses.
 * A large answer so does not hold up the WebSocket that brings the snapshots.
 * @param {string} path It is relative to the page. @param {object} [body] With a body, the request is a POST.
 * @returns {Promise<any>}
 */
export async function request(path, body) {
  const token = sessionStorage.getItem(TOKEN);
  const response = await fetch(path, {
    method: body ? "POST" : "GET",
    headers: { ...(token ? { Authorization: `Bearer ${token}` } : {}), ...(body ? { "Content-Type": "application/json" } : {}) },
    body: body && JSON.stringify(body),
    signal: AbortSignal.timeout(REQUEST_MS),
  }).catch(() => { throw new Error("The gateway does not answer."); });
  const answer = await response.json().catch(() => null);
  if (response.ok && answer) return answer;
  throw new Error(answer?.error?.reason || answer?.error?.code || `The gateway has answered with the status ${response.status}.`);
}

/**
 * Returns a function that runs a request and shows its result, unless a later request has been started meanwhile.
 * @returns {<T>(load: Promise<T>, show: (value: T) => void, fail: (reason: string) => void) => Promise<void>}
 */
export function latestOnly() {
  let latest = 0;
  return async (load, show, fail) => {
    const mine = ++latest;
    try {
      const value = await load;
      if (mine === latest) show(value);
    } catch (error) {
      if (mine === latest) fail(reasonOf(error));
    }
  };
}
