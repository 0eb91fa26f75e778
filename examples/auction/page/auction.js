// SPDX-License-Identifier: Apache-2.0
// Shows the rooms and the player's purse.
import { connect } from "/hardtack.js";

const LOTS = {
  galley: ["A barrel of hardtack, hardly bitten", "The cook's copper kettle", "Forty limes", "A cheese that has been round the Horn"],
  cabin: ["Half of a treasure map", "A parrot that knows too much", "The captain's brass spyglass", "The other half of some map"],
  hold: ["A locked chest that ticks", "Nine bales of silk, slightly damp", "A cannon, fired once", "The ship's cat, if it agrees"],
};
const CALLS = ["Who bids more?", "Going once…", "Going twice…"];
const LOOK_MS = 1000;

const $ = (selector, parent = document) => parent.querySelector(selector);
const titleOf = (room, lot = 0) => LOTS[room]?.[lot % LOTS[room].length] ?? `Lot ${lot + 1} of ${room}`;
const complain = (error) => { $("#error").textContent = error.reason; };
let ht, player;

// Looks at an entity whenever it says that it has changed.  It also looks at intervals, because
// that message can be lost with a node.
async function follow(type, id, section, show) {
  let busy = false;
  let again = false;
  async function look() {
    again = busy;
    if (busy) return;
    busy = true;
    const late = setTimeout(() => showHome(section, `${type}/${id} does not answer yet`, true), LOOK_MS);
    await ht.call(`${type}/${id}`, "Look").then((state) => {
      show(state);
      showHome(section, `${type}/${id} lives on ${state.node}`, false);
    }, (error) => showHome(section, `${type}/${id} does not answer: ${error.reason}`, true));
    clearTimeout(late);
    busy = false;
    if (again) look();
  }
  setInterval(look, LOOK_MS);
  for await (const _ of ht.subscribe(`group:${type}-${id}`)) look();
}

function showHome(section, text, late) {
  $(".home", section).textContent = text;
  section.classList.toggle("late", late);
}

function bid(offer) {
  $("#error").textContent = "";
  ht.call(`purse/${player}`, "Bid", offer).catch(complain);
}

function showRoom(section, room, { lot = 0, knocks = 0, best, sold }) {
  const mine = best?.player === player;
  section.classList.toggle("mine", mine);
  $("h2", section).textContent = `The ${room} · lot ${lot + 1}`;
  $("h3", section).textContent = titleOf(room, lot);
  $(".price b", section).textContent = best?.coins ?? 0;
  $(".price span", section).textContent = best ? `from ${mine ? "you" : best.player}` : "so far";
  $("progress", section).value = best ? knocks + 1 : 0;
  $(".call", section).textContent = best ? CALLS[knocks] : "Who bids first?";
  $(".sold", section).textContent = sold ? `Sold to ${sold.player} for ${sold.coins}: ${titleOf(room, sold.lot)}` : "";
  for (const button of section.querySelectorAll("button")) {
    const coins = (best?.coins ?? 0) + Number(button.value);
    Object.assign(button, { textContent: `Bid ${coins}`, disabled: mine, onclick: () => bid({ room, lot, coins }) });
  }
}

function showPurse({ coins = 0, won = [] }) {
  $("#purse h2").textContent = `The purse of ${player}`;
  $("#purse b").textContent = coins;
  $("#purse ul").replaceChildren(...won.map((offer) =>
    Object.assign(document.createElement("li"), { textContent: `${titleOf(offer.room, offer.lot)} · ${offer.coins}` })));
}

function enter(name) {
  player = sessionStorage.player = name;
  const ports = new URLSearchParams(location.search).get("ports")?.match(/\d+/g) ?? [];
  const hosts = new Set([location.host, ...ports.map((port) => `${location.hostname}:${port}`)]);
  // The deadline leaves time for another node to take over the entities of one that has died.
  ht = connect([...hosts].map((host) => `${location.protocol}//${host}`), { timeout: 30000 });
  ht.onstatus = ({ state, node }) => { $("#status").textContent = state === "online" ? `connected to ${node}` : "looking for a node"; };
  for (const room of Object.keys(LOTS)) {
    const section = $("#rooms").appendChild($("template").content.firstElementChild.cloneNode(true));
    section.id = room;
    follow("room", room, section, (sale) => showRoom(section, room, sale)).catch(complain);
  }
  follow("purse", player, $("#purse"), showPurse).catch(complain);
  $("form").hidden = true;
  $("main").hidden = false;
}

$("form").addEventListener("submit", (event) => {
  event.preventDefault();
  enter($("input").value);
});
if (sessionStorage.player) enter(sessionStorage.player);
else $("form").hidden = false;
