// SPDX-License-Identifier: Apache-2.0
// Shows what the devices in C and their analysts in Python publish.
import { connect } from "/hardtack.js";

/** @typedef {{ id: string, count: number, recent: number[], node: string }} Shadow */
/** @typedef {{ id: string, count: number, mean?: number, deviation?: number, outliers?: number, node: string }} Analysis */

/** @type {Map<string, Element>} */
const cards = new Map();

/** @param {string} selector @param {ParentNode} parent */
const $ = (selector, parent = document) => /** @type {Element} */ (parent.querySelector(selector));

/** Returns the card of a device, and makes one for a new device. @param {string} id */
function cardOf(id) {
  let card = cards.get(id);
  if (!card) {
    card = document.importNode($("section", /** @type {HTMLTemplateElement} */ ($("template")).content), true);
    $("h2", card).textContent = id;
    cards.set(id, card);
    $("main").replaceChildren(...[...cards.keys()].sort().map(cardOf));
  }
  return card;
}

/** @param {Shadow} shadow */
function showDevice({ id, count, recent, node }) {
  const card = cardOf(id);
  const top = Math.max(...recent);
  const range = Math.max(top - Math.min(...recent), 4);
  $(".celsius", card).textContent = `${recent[recent.length - 1].toFixed(1)} °C`;
  $("polyline", card).setAttribute("points", recent.map((celsius, x) => `${x},${20 * (top - celsius) / range}`).join(" "));
  $(".device", card).textContent = `${count} stored by C on ${node}`;
}

/** @param {Analysis} analysis */
function showAnalysis({ id, count, mean = 0, deviation = 0, outliers = 0, node }) {
  const card = cardOf(id);
  $(".statistics", card).textContent = `mean ${mean.toFixed(1)} ± ${deviation.toFixed(1)}, outliers: ${outliers}`;
  $(".analyst", card).textContent = `${count} analysed by Python on ${node}`;
}

/** @param {Error} error */
function complain(error) {
  $("#status").textContent = error.message;
}

// The address lists the ports of all gateways, so that the client can move to another one.
const ports = new URLSearchParams(location.search).get("ports")?.match(/\d+/g) ?? [];
const hosts = new Set([location.host, ...ports.map((port) => `${location.hostname}:${port}`)]);
const ht = connect([...hosts].map((host) => `${location.protocol}//${host}`), { timeout: 30000 });
/** @param {import("/hardtack.js").Status} status */
ht.onstatus = ({ state, node }) => {
  $("#status").textContent = state === "online" ? `connected to ${node}` : "looking for a node";
};

for await (const event of ht.subscribe("group:fleet")) {
  if (event.gap) {
    // Publications may have been missed, so the page reads the present state.
    for (const id of cards.keys()) {
      ht.call(`device/${id}`, "Look").then(showDevice, complain);
      ht.call(`analyst/${id}`, "Look").then(showAnalysis, complain);
    }
  } else if (event.method === "Shadow") {
    showDevice(event.payload);
  } else if (event.method === "Analysis") {
    showAnalysis(event.payload);
  }
}
