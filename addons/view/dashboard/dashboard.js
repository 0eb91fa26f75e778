// SPDX-License-Identifier: Apache-2.0
// The dashboard: asks the actor hardtack.dashboard for one view after the other, over
// a WebSocket of this gateway, and draws it.  The files dashboard-*.js have the parts that make
// requests of their own.
"use strict";

const $ = (selector) => document.querySelector(selector);
const POINTS = 300;
const COLOURS = 8;
// The modules dashboard-*.js.  start() loads them.
let page, callForm, inspector, posts, crashes, jobs, tree;

// ---- numbers in words

const number = (value) => Number(value || 0);

function short(value) {
  const units = ["", "k", "M", "G", "T"];
  let v = number(value);
  let unit = 0;
  while (v >= 10000 && unit < units.length - 1) { v /= 1000; unit++; }
  return (unit || v % 1 ? v.toFixed(v < 10 ? 1 : 0) : String(v)) + units[unit];
}

function bytes(value) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let v = number(value);
  let unit = 0;
  while (v >= 1024 && unit < units.length - 1) { v /= 1024; unit++; }
  return `${v < 10 && unit ? v.toFixed(1) : Math.round(v)} ${units[unit]}`;
}

function micros(value) {
  const v = number(value);
  if (!v) return "< 1 µs";
  if (v < 1000) return `${v} µs`;
  return v < 1e6 ? `${(v / 1000).toFixed(v < 10000 ? 2 : 1)} ms` : `${(v / 1e6).toFixed(1)} s`;
}

const seconds = (value) => (value ? micros(Math.round(1e6 * value)) : "–");

function lasting(ms) {
  const s = Math.floor(number(ms) / 1000);
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 172800) return `${Math.floor(s / 3600)} h`;
  return `${Math.floor(s / 86400)} d`;
}

// ---- the document

function element(name, attributes = {}, ...children) {
  const made = document.createElementNS(
    attributes.svg ? "http://www.w3.org/2000/svg" : "http://www.w3.org/1999/xhtml", name);
  for (const [key, value] of Object.entries(attributes)) if (key !== "svg") made.setAttribute(key, value);
  made.append(...children);
  return made;
}
const svg = (name, attributes, ...children) => element(name, { svg: true, ...attributes }, ...children);

// Replaces the children of a parent.  Children with the same key stay, and with them a selection
// or the focus.
function keyed(parent, items, keyOf, make, update) {
  const old = new Map([...parent.children].map((child) => [child.dataset.key, child]));
  let at = parent.firstElementChild;
  for (const item of items) {
    const key = keyOf(item);
    let child = old.get(key);
    old.delete(key);
    if (!child) {
      child = make(item);
      child.dataset.key = key;
    }
    if (child === at) at = at.nextElementSibling;
    else parent.insertBefore(child, at);
    update(child, item);
  }
  for (const child of old.values()) child.remove();
}

function put(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

// A cell is text, or [text, class, title, link], or a function that makes a button for
// operators; it is called once for each row.
function table(id, items, keyOf, cellsOf) {
  const columns = document.querySelectorAll(`#${id} th`);
  keyed($(`#${id} tbody`), items, keyOf, () => element("tr"), (row, item) => {
    cellsOf(item).forEach((cell, i) => {
      const [text, kind, title, href] = Array.isArray(cell) ? cell : [cell, "", ""];
      const td = row.children[i] || row.appendChild(element("td", { "data-column": columns[i].textContent }));
      if (typeof text === "function") {
        if (!td.childNodes.length) td.append(text());
        td.hidden = !operator;
        return;
      }
      if (!href && td.firstElementChild) td.replaceChildren();
      if (href && !td.firstElementChild) td.replaceChildren(element("a"));
      if (href) td.firstElementChild.setAttribute("href", href);
      put(td.firstElementChild || td, text);
      if (td.className !== (kind || "")) td.className = kind || "";
      if ((td.title || "") !== (title || "")) td.title = title || "";
    });
  });
  const none = $(`#${id} .none`);
  if (none) {
    none.hidden = items.length > 0;
    $(`#${id} .wide`).hidden = items.length === 0;
  }
}

// ---- what is shown

let view = null;
let route = null;
let login = 0; // counts the changes of the token
let clients = null; // of the node that is chosen
let askingClients = false;
let operator = false;
const series = new Map(); // node -> { handled_rate: [...], ... }
const events = [];

function colourOf(name) {
  return "c" + [...series.keys()].indexOf(name) % COLOURS;
}

function remember(reply, fresh) {
  for (const node of reply.nodes || []) node.links = (node.links || []).map((l) => ({ ...l.end, ...l, peer: l.end.name }));
  for (const list of ["by_mailbox", "by_handled", "by_busy", "program_by_mailbox", "program_by_handled", "program_by_busy"]) {
    reply[list] = (reply[list] || []).map((a) => ({ ...a.actor, ...a }));
  }
  if (fresh) {
    series.clear();
    events.length = 0;
    $("#happened ol").replaceChildren(); // a gateway that has restarted numbers its events from 1 again
  }
  const named = new Set((reply.series || []).map((s) => s.node));
  for (const name of [...series.keys()]) if (!named.has(name)) series.delete(name);
  for (const s of reply.series || []) {
    const kept = series.get(s.node) || {};
    for (const what of ["handled_rate", "bytes_rate", "queued", "clients"]) {
      kept[what] = [...(kept[what] || []), ...(s[what] || [])].slice(-POINTS);
    }
    series.set(s.node, kept);
  }
  events.push(...(reply.events || []));
  events.splice(0, events.length - 100);
}

const linksOf = (node) => node.links;
// A sender that waits for room is refused too, so this figure is never marked as a warning.
const refusedBy = (link) => number(link.full_refused) + number(link.outbox_refused);
// The value of a node's metric, by name and, if given, labels.  Metrics that are 0 may be missing.
const metric = (node, name, labels) => (node.metrics || []).find((m) => m.name === name &&
  (labels === undefined || m.labels === labels)) || { value: 0, rate: 0 };
const count = (node, name) => metric(node, `hardtack_${name}`).value || 0;
const rate = (node, name) => metric(node, `hardtack_${name}`).rate || 0;
const handledRate = (node) => rate(node, "messages_handled_total");
const ready = (link) => link.state === "ready";
// Not Math.max(...list): each item would be an argument, and many overflow the stack.
const highest = (list, least = 0) => list.reduce((most, value) => Math.max(most, value), least);
const total = (list, valueOf) => list.reduce((sum, item) => sum + valueOf(item), 0);

// A histogram comes as a metric for each percentile, whose last label is `quantile`.
const CALLS = "hardtack_call_duration_seconds";
const REQUESTS = "hardtack_gateway_request_duration_seconds";
const COMMITS = "hardtack_store_commit_duration_seconds";
const WRITES = "hardtack_entity_write_duration_seconds";
const DURATIONS = new Map([[CALLS, "calls"], [REQUESTS, "gateway requests"], [COMMITS, "store commits"], [WRITES, "entity writes"]]);

// The highest such percentile of a node, among the histograms whose other labels end like this.
const percentile = (node, name, part, labels = "") => highest((node.metrics || [])
  .filter((m) => m.name === name && (m.labels || "").endsWith(`${labels}quantile="${part}"`)).map((m) => m.value || 0));

const counted = (n, one, many) => `${short(n)} ${number(n) === 1 ? one : many}`;

const percent = (value) => `${Math.round(number(value))}%`;

// The kinds of concerns about an actor, with their words and a function for their details.
const TROUBLES = new Map([
  ["gave_up", ["has given up", (n) => `${counted(n, "time", "times")} in the last hour`]],
  ["restarts", ["restarts children", (n) => `${counted(n, "time", "times")} in the last minute`]],
  ["held_back", ["holds children back", (n) => `${short(n)} held back`]],
  ["waiting", ["cannot start children", (n) => `${short(n)} waiting`]],
  ["overload", ["is overloaded", (n) => `${counted(n, "call", "calls")} refused`]],
  ["backlog", ["has a backlog", (n) => counted(n, "message", "messages")]],
  ["busy", ["uses a core", (n) => `${percent(n)} busy`]],
]);

// Returns the words of a Concern of dashboard.proto, their details, and the address that it leads to.
function concernParts({ kind, node = "", subject = "", count: n, ref = "", child = "", text = "", trouble = "", error = "" }) {
  if (kind === "queues") {
    return [text, number(n) ? counted(n, "job", "jobs") : error, page.address("jobs", subject ? { queue: subject } : { trouble })];
  }
  if (kind === "fault") return [`${subject} on ${node}`, "", page.address(subject.startsWith("the store") ? "store" : "entities")];
  if (TROUBLES.has(kind)) {
    const [words, details] = TROUBLES.get(kind);
    return [`${subject} on ${node} ${words}`, (child && `${child}: `) + details(n), page.address("tree", { node, actor: ref })];
  }
  if (kind === "posts") {
    return [`${subject} has ${counted(n, "stuck post", "stuck posts")}`, "", page.address("entities", { type: subject, posts: "1" })];
  }
  if (kind === "crashes") {
    return [`${subject} has crashed on ${node}`, `${counted(n, "crash", "crashes")} in all`, page.address("subprocesses", { node })];
  }
  return [`${node} is ${kind === "unready" ? "not ready" : kind}`, subject, page.address("nodes", { node })];
}

function showConcerns() {
  const items = (view.concerns || []).map(concernParts);
  if (view.more_concerns) items.push(["and more", "", page.address(TROUBLES.has(view.concerns?.at(-1)?.kind) ? "actors" : "nodes")]);
  $("#concerns").hidden = items.length === 0;
  // The list may scroll, so say how long it is.
  put($("#concerns h2 span"), `(${(view.concerns || []).length}${view.more_concerns ? "+" : ""})`);
  keyed($("#concerns ul"), items.map((item, i) => [...item, i]), ([, , href, i]) => `${i} ${href}`,
    ([, , href]) => element("li", {}, element("a", { href }), " ", element("span", { class: "weak" })), (li, [words, details]) => {
      put(li.firstElementChild, words);
      put(li.lastElementChild, details);
    });
}

// Each number is [label, value, the view that has its details, class].
function showNumbers(nodes) {
  const up = nodes.filter((n) => n.state !== "down" && n.state !== "silent").length;
  const all = nodes.length + number(view.nodes_left_out);
  const links = nodes.flatMap(linksOf);
  const crashed = total(nodes, crashCount);
  const restarts = total(nodes.flatMap((n) => n.metrics || []), (m) => (m.name === "hardtack_supervisor_restarts_total" && m.value) || 0);
  const items = [
    ["nodes up", up < all ? `${up} of ${all}` : up, "nodes", up < nodes.length ? "bad" : ""],
    ["links ready", edges(nodes).filter((e) => e.ready).length, "nodes", "minor"], // each has two ends
    ["actors", short(total(nodes, (n) => count(n, "actors"))), "actors"],
    ["messages/s", short(Math.round(total(nodes, handledRate))), "actors"],
    ["calls, 99th", seconds(highest(nodes.map((n) => percentile(n, CALLS, "0.99") || percentile(n, REQUESTS, "0.99")))), "latency"],
    ["between nodes", bytes(total(links, (l) => l.sent_bytes_rate || 0)) + "/s", "nodes", "minor"],
    ["queued", short(total(nodes, (n) => count(n, "mailbox_messages"))), "actors"],
    ["dropped", short(total(nodes, (n) => count(n, "messages_dropped_total"))), "nodes"],
    ["refused", short(total(links, refusedBy)), "nodes", "minor"],
    ["clients", short(total(nodes, (n) => count(n, "gateway_websockets"))), "clients", "minor"],
    ["restarts", short(restarts), "tree"],
    ["crashes", short(crashed), "subprocesses", crashed ? "bad" : ""],
  ];
  keyed($("#numbers"), items, (i) => i[0],
    (i) => element("a", { href: page.address(i[2]) }, element("b"), element("span", {}, i[0])), (a, i) => {
      put(a.firstElementChild, String(i[1]));
      a.className = i[3] || "";
    });
}

// A row for each histogram of seconds that has counted something, including those of the program.
function showLatency(nodes) {
  const rank = (name) => [...DURATIONS.keys(), name].indexOf(name);
  const rows = nodes.flatMap((n) => (n.metrics || []).filter((m) => m.name.endsWith("_seconds_count") && m.value)
    .map((m) => ({ n, m, name: m.name.slice(0, -"_count".length), labels: m.labels || "" })));
  rows.sort((a, b) => rank(a.name) - rank(b.name) || a.name.localeCompare(b.name) || a.labels.localeCompare(b.labels));
  table("latency", rows, ({ n, name, labels }) => `${name} ${labels} ${n.name}`, ({ n, m, name, labels }) => [
    [(DURATIONS.get(name) || name) + (labels && `: ${labels.replaceAll('"', "")}`), "long", name], [n.name, "weak"],
    [short(m.value), "n"], [short(Math.round(m.rate || 0)), "n"],
    ...["0.5", "0.9", "0.99"].map((part) => [seconds(metric(n, name, `${labels}${labels && ","}quantile="${part}"`).value), "n"]),
  ]);
}

// The lines between nodes.  Both ends of a link report it, so join what they say.
function edges(nodes) {
  const found = new Map();
  for (const node of nodes) {
    for (const link of linksOf(node)) {
      const ends = [node.name, link.peer].sort();
      const edge = found.get(ends.join()) || { ends, ready: false, rtt: 0, rate: 0, plain: false };
      edge.ready = edge.ready || ready(link);
      edge.plain = edge.plain || (ready(link) && link.encryption === "none");
      edge.rtt = edge.rtt || number(link.rtt_us);
      edge.rate = Math.max(edge.rate, (link.sent_bytes_rate || 0) + (link.received_bytes_rate || 0));
      found.set(ends.join(), edge);
    }
  }
  return [...found.values()];
}

// Puts the nodes on an ellipse as wide as the page.
function places(nodes, wide) {
  const names = nodes.map((n) => n.name);
  const [rx, ry] = names.length > 1 ? (wide ? [230, 120] : [120, 110]) : [0, 0];
  return new Map(names.map((name, i) => {
    const angle = (i / names.length) * 2 * Math.PI - Math.PI / 2;
    return [name, [rx * Math.cos(angle), ry * Math.sin(angle)]];
  }));
}

// The boxes of the texts so far, as [left, top, right, bottom].
class Room {
  taken = [];
  // Whether a text of that many letters fits there.  If so, reserves the place.
  take(x, y, letters, always) {
    const half = 3.5 * letters + 4;
    const box = [x - half, y - 12, x + half, y + 4];
    const free = this.taken.every((b) => box[0] > b[2] || box[2] < b[0] || box[1] > b[3] || box[3] < b[1]);
    if (free || always) this.taken.push(box);
    return free;
  }
}

// A free place for a text beside a link, away from the middle, where links cross.
function labelled(room, [x1, y1], [x2, y2], text) {
  const side = Math.abs(y1 - y2) < 40 ? [0, -8] : [3.5 * text.length + 6, 4];
  for (const part of [0.5, 0.35, 0.65, 0.25, 0.75]) {
    const x = x1 + part * (x2 - x1) + side[0];
    const y = y1 + part * (y2 - y1) + side[1];
    if (room.take(x, y, text.length)) return [svg("text", { x, y, class: "small badge" }, text)];
  }
  return []; // its title says it
}

// Shortens a text in the middle, because names often differ only at their end.
const cut = (text, letters) => (text.length > letters ? `${text.slice(0, Math.ceil(letters / 2) - 1)}…${text.slice(-Math.floor(letters / 2))}` : text);

// Nodes may differ on either side of the @, so each side keeps its end.
function cutNodeName(name, letters) {
  const at = Math.max(0, name.indexOf("@"));
  const host = cut(name.slice(at), Math.max(letters - at, Math.floor(letters / 2)));
  return cut(name.slice(0, at), letters - host.length) + host;
}

// The size of the drawing, with room for the names.
function frame(at, wide) {
  const xs = [...at.values()].map(([x]) => x);
  const ys = [...at.values()].map(([, y]) => y);
  const half = highest(xs.map((x) => Math.abs(x) + 60), wide ? 320 : 190);
  const top = -highest(ys.map((y) => -y)) - 30;
  return [-half, top, 2 * half, highest(ys) - top + 60];
}

function showPicture(nodes) {
  const picture = $("#picture svg");
  const wide = picture.parentElement.clientWidth > 480;
  const at = places(nodes, wide);
  const drawn = edges(nodes).filter((e) => e.ends.every((name) => at.has(name)));
  const room = new Room();
  const labels = [];
  const radius = nodes.length > 16 ? 10 : 18;
  picture.setAttribute("viewBox", frame(at, wide).join(" "));
  picture.replaceChildren();
  for (const [x, y] of at.values()) {
    for (const below of [0, 8, radius + 16, radius + 31]) room.take(x, y + below, wide ? 20 : 14, true);
  }
  for (const edge of drawn) {
    const [from, to] = edge.ends.map((name) => at.get(name));
    const [[x1, y1], [x2, y2]] = [from, to];
    const line = svg("line", { x1, y1, x2, y2, "stroke-width": 1.5 + Math.min(6, Math.log10(1 + edge.rate)),
      class: edge.ready ? (edge.plain ? "plain" : "") : "half" });
    line.append(svg("title", {}, `${edge.ends.join(" – ")}: ` +
      (edge.ready ? `${bytes(edge.rate)}/s, ${micros(edge.rtt)}` : "not ready")));
    picture.append(line);
    if (edge.ready && edge.rtt) labels.push(...labelled(room, from, to, micros(edge.rtt)));
  }
  for (const label of labels) picture.append(label);
  for (const node of nodes) {
    const [x, y] = at.get(node.name);
    const group = svg("g", { class: `${node.state}${node.name === view.node ? " own" : ""}`, "data-node": node.name },
      svg("circle", { cx: x, cy: y, r: radius }),
      svg("text", { x, y: y + radius + 16, class: "badge" }, cutNodeName(node.name, wide ? 30 : 18)));
    if (nodes.length <= 16) {
      const words = node.state === "up" ? `${short(Math.round(handledRate(node)))} messages/s` : node.state;
      group.append(svg("text", { x, y: y + radius + 31, class: "small badge" }, words));
    }
    group.append(svg("title", {}, `${node.name}: ${node.state} ${node.reason || ""}`));
    picture.append(group);
  }
}

const KINDS = {
  up: ["up", "is up"], down: ["down", "is down"], restarted: ["odd", "was restarted"], silent: ["odd", "does not answer"],
  answers: ["up", "answers again"], link_up: ["up", "linked to"], link_down: ["down", "lost the link to"],
};

function showEvents() {
  const list = [...events].reverse();
  keyed($("#happened ol"), list, (e) => String(e.number), (e) => {
    const [kind, words] = KINDS[e.kind] || ["", e.kind];
    const time = new Date(number(e.at_ms));
    const said = element("span", {}, element("b", {}, e.node), ` ${words} `, element("b", {}, e.peer || ""));
    if (e.reason) said.append(element("span", { class: "weak" }, ` ${e.reason}`));
    return element("li", { class: kind },
      element("time", { datetime: time.toISOString() }, time.toLocaleTimeString([], { hour12: false })), said);
  }, () => {});
}

// The time axis, from the oldest point that fits until now.
function timeAxis() {
  const minutes = (POINTS * view.interval_ms) / 60000;
  return element("div", { class: "axis" }, ...[1, 0.5, 0].map((part) =>
    element("span", {}, part ? `${+(part * minutes).toFixed(1)} min ago` : "now")));
}

const PLOTS = [
  ["handled_rate", "messages/s", short], ["bytes_rate", "link bytes/s", bytes],
  ["queued", "messages queued", short], ["clients", "clients", short],
];

function showPlots() {
  keyed($("#plots .legend"), [...series.keys()], (n) => n, (n) => element("li", {}, element("span", {}, n)),
    (li, n) => { li.className = colourOf(n); });
  keyed($("#plots .plots"), PLOTS, (p) => p[0], (p) => element("figure", {},
    element("figcaption", {}, element("span", {}, p[1]), element("span")),
    svg("svg", { viewBox: `0 0 ${POINTS - 1} 100`, preserveAspectRatio: "none", role: "img", "aria-label": p[1] }),
    timeAxis()),
  (figure, [what, , words]) => {
    const lines = [...series].map(([name, s]) => [name, s[what]]);
    const most = highest(lines.map(([, values]) => highest(values)));
    const scale = 94 / Math.max(1, most);
    put(figure.firstElementChild.lastElementChild, most ? `at most ${words(most)}` : "none");
    figure.querySelector("svg").replaceChildren(...lines.map(([name, values]) => svg("polyline", {
      class: colourOf(name),
      points: values.map((v, i) => `${POINTS - values.length + i},${(98 - scale * v).toFixed(1)}`).join(" "),
    })));
  });
}

const STATES = { up: "good", silent: "warn", ractor: "", erlang: "", down: "bad" };

const hasGateway = (node) => count(node, "gateway_info") > 0;

const subprocessMetrics = (node, name = "") => (node.metrics || []).filter((m) => m.name.startsWith(`hardtack_subprocess_${name}`));
const crashCount = (node) => total(subprocessMetrics(node, "crashes_total"), (m) => m.value || 0);
const labelValue = (labels) => /="(.*?)"/.exec(labels || "")?.[1] ?? "";

function subprocessCell(node) {
  const words = [...new Set(subprocessMetrics(node).map((m) => labelValue(m.labels)))].map((name) => {
    const value = (what) => subprocessMetrics(node, what).find((m) => labelValue(m.labels) === name)?.value || 0;
    const crashed = value("crashes_total");
    const notes = [value("up") ? "" : "down", crashed ? `${crashed} ${crashed > 1 ? "crashes" : "crash"}` : ""].filter(Boolean);
    return name + (notes.length ? ` (${notes.join(", ")})` : "");
  }).join(", ");
  return words && [words, crashCount(node) ? "long bad" : "long", words, page.address("subprocesses", { node: node.name })];
}

function showNodes(nodes) {
  table("nodes", nodes, (n) => n.name, (n) => {
    const asked = n.state === "up";
    const unready = asked && n.reason;
    const g = asked && hasGateway(n);
    const away = count(n, "gateway_sessions_detached");
    const dropped = count(n, "messages_dropped_total");
    return [
      [n.name + (asked && n.via ? ` (through ${n.via})` : ""), n.name === route.query.get("node") ? "chosen" : ""],
      [(unready ? "not ready" : n.state) + (n.reason ? `: ${n.reason}` : ""), (unready ? "bad" : STATES[n.state]) + " long", n.reason],
      [asked ? lasting(n.uptime_ms) : "", "n"], [asked ? short(count(n, "actors")) : "", "n"],
      [asked ? short(Math.round(handledRate(n))) : "", "n"], [asked ? short(count(n, "mailbox_messages")) : "", "n"],
      [asked ? short(dropped) : "", dropped ? "n warn" : "n"], [asked ? short(count(n, "calls_in_flight")) : "", "n"],
      [g ? short(count(n, "gateway_websockets")) + (away ? ` + ${short(away)} away` : "") : "", "n"],
      [g ? bytes(count(n, "gateway_queued_bytes")) : "", "n"],
      asked ? subprocessCell(n) : "", [n.version || "", "weak"],
    ];
  });
}

// The metrics of a subprocess have its name as their label.
function showProcesses(nodes) {
  const rows = nodes.flatMap((n) => (n.metrics || []).filter((m) => m.name === "process_resident_memory_bytes").map((memory) => ({ n, memory })));
  table("processes", rows, ({ n, memory }) => `${n.name} ${memory.labels}`, ({ n, memory }) => {
    const cpu = n.metrics.find((m) => m.name === "process_cpu_seconds_total" && m.labels === memory.labels);
    return [n.name, labelValue(memory.labels), [percent(100 * number(cpu?.rate)), "n"], [bytes(memory.value), "n"]];
  });
}

function act(label, question, method, payload) {
  const button = element("button", { type: "button" }, label);
  button.addEventListener("click", async () => {
    if (await sure(question)) deed(method, payload);
  });
  return button;
}

function showLinks(nodes) {
  const rows = nodes.flatMap((n) => linksOf(n).map((l) => ({ n, l })));
  table("links", rows, ({ n, l }) => `${n.name} ${l.peer} ${l.address}`, ({ n, l }) => [
    n.name, l.peer || l.address,
    [l.condition === "ready" ? `ready ${lasting(l.since_ms)}` : l.condition + (l.last_error ? `: ${l.last_error}` : ""),
      (l.condition === "ready" ? "good" : ready(l) ? "warn" : "bad") + " long", l.last_error],
    [ready(l) ? l.encryption + (l.auth === "hardtack" ? "" : `, ${l.auth}`) : "", l.encryption === "none" ? "warn" : ""],
    [ready(l) && number(l.rtt_us) ? micros(l.rtt_us) : "–", "n"], [bytes(l.sent_bytes_rate), "n"], [bytes(l.received_bytes_rate), "n"],
    [short(Math.round((l.sent_frames_rate || 0) + (l.received_frames_rate || 0))), "n"],
    [bytes(l.outbox_bytes), "n"], [short(l.calls_in_flight), "n"],
    [short(refusedBy(l)), "n"], [short(l.dropped), "n"],
    () => act("disconnect", `Let ${n.name} disconnect from ${l.peer}, and dial it no more?`, "Disconnect",
      { node: n.name, peer: l.peer }),
  ]);
  $("#links thead .operator").hidden = !operator;
}

// An actor without a name or a label is shown by its groups, and by its ref, which commands accept.
function actorName(a) {
  if (a.label) return a.name ? `${a.name} (${a.label})` : a.label;
  const groups = (view.groups || []).filter((g) => (g.members || []).includes(a.ref)).map((g) => g.group);
  return a.name || [...groups.slice(0, 2), a.ref].join(" ");
}

// The type of an entity's row; "" for an actor.
function entityType(a, types) {
  const [type, id] = (a.name || "").split("/");
  return id !== undefined && types.includes(type) ? type : "";
}

// An actor's name leads to its details.  An entity's leads to its state if the user may see that, and otherwise to the form that calls it.
function nameCell(a, types) {
  const type = entityType(a, types);
  const href = !type ? page.address("tree", { node: a.node, actor: a.ref, system: a.system ? "1" : "" })
    : operator ? page.address("entities", { type, id: a.name.slice(type.length + 1) }) : page.address("call", { target: a.name });
  return [actorName(a), "long", `${a.ref} on ${a.node}` + (a.subprocess ? `, in ${a.subprocess}` : ""), href];
}

const actorKey = (a) => `${a.node} ${a.ref} ${a.name}`;
const handledCells = (a) => [[short(a.handled), "n"], [short(Math.round(a.handled_rate || 0)), "n"], [short(a.mailbox_messages), "n"]];

function showActors(id, actors, cells) {
  const types = entityTypes();
  table(id, actors, actorKey, (a) => [
    nameCell(a, types), [a.node, "weak"], ...cells(a),
    () => (a.system || (a.name || "").startsWith("hardtack.") || entityType(a, types) ? ""
      : act("stop", `Stop the actor ${actorName(a)} of ${a.node}?`, "Stop", { node: a.node, ref: a.ref })),
  ]);
  $(`#${id} thead .operator`).hidden = !operator;
}

// Those with waiting messages come first, and then those that are busy at present.
function showBusiest() {
  const types = entityTypes();
  const actors = [...new Map([...view.program_by_mailbox, ...view.program_by_busy, ...view.program_by_handled].map((a) => [actorKey(a), a])).values()];
  actors.sort((a, b) => number(b.mailbox_messages) - number(a.mailbox_messages) || number(b.busy_percent) - number(a.busy_percent) ||
    number(b.handled_rate) - number(a.handled_rate));
  table("busiest", actors.slice(0, 5), actorKey, (a) => {
    const [name, ...rest] = nameCell(a, types);
    return [[cut(name, 56), ...rest], ...handledCells(a), [percent(a.busy_percent), "n"]];
  });
}

let loadingSubprocesses = false;

async function showSubprocesses(nodes) {
  if (loadingSubprocesses) return;
  loadingSubprocesses = true;
  const only = route.query.get("node");
  const { subprocesses, errors } =
    await crashes.load(only ? [only] : nodes.filter((n) => subprocessMetrics(n).length).map((n) => n.name));
  loadingSubprocesses = false;
  $("#subprocesses .head a").hidden = !only;
  page.tell($("#subprocesses .note"), errors.join("\n"), "bad");
  table("subprocesses", subprocesses, (s) => `${s.node} ${s.name}`, (s) => [
    [s.name, "", s.path], [s.node, "weak"], [s.state, { running: "good", restarting: "bad" }[s.state] || "warn"],
    [number(s.pid) ? String(s.pid) : "–", "n"], [lasting(s.uptime_ms), "n"],
    [bytes(s.memory) + (number(s.memory_max) ? ` of ${bytes(s.memory_max)}` : ""), "n"],
    [short(s.crashes), number(s.crashes) ? "n bad" : "n"], [short(s.upgrades), "n"],
    [short(s.rollbacks), number(s.rollbacks) ? "n warn" : "n"], [(s.code || "").slice(0, 12), "weak", s.code],
  ]);
  crashes.show(subprocesses);
  if (errors.length) $("#subprocesses .none").hidden = $("#crashes .none").hidden = true;
}

// Removes the rows, which would be out of date at the next visit.
function leaveSubprocesses() {
  $("#subprocesses tbody").replaceChildren();
  $("#subprocesses .none").hidden = true;
}

function showGroups(groups, all) {
  put($("#groups h2"), all > groups.length ? `Groups: the first ${groups.length} of ${all}` : "Groups");
  table("groups", groups, (g) => `${g.scope} ${g.group}`, (g) => {
    const members = g.members || [];
    const names = members.join(" ") + (number(g.count) > members.length ? " …" : "");
    return [g.group, [g.scope === "__default_scope__" ? "" : g.scope, "weak"], [short(g.count), "n"],
      [names, "long weak", names]];
  });
}

function storeRole(n) {
  if (!count(n, "store_up")) return ["down", "bad"];
  if (count(n, "store_disk_full")) return ["disk full", "bad"];
  if (count(n, "store_is_leader")) return ["leader", "good"];
  return count(n, "store_has_leader") ? ["follower", ""] : ["no leader", "bad"];
}

// Only the leader knows how far behind a member is.
function showStores(nodes) {
  const members = nodes.filter((n) => count(n, "store_info"));
  const lag = (member) => highest(members.map((n) =>
    metric(n, "hardtack_store_member_lag_entries", `member="${member.name}"`).value || 0));
  const took = (n, name) => micros(Math.round(1e6 * count(n, name)));
  table("stores", members, (n) => n.name, (n) => [
    n.name, storeRole(n), [short(count(n, "store_term")), "n"], [String(count(n, "store_commit_index")), "n"],
    [String(count(n, "store_applied_index")), "n"], [short(lag(n)), "n"], [short(count(n, "store_keys")), "n"],
    [bytes(count(n, "store_bytes")), "n"], [short(Math.round(rate(n, "store_writes_total"))), "n"],
    [took(n, "store_commit_seconds"), "n"], [seconds(percentile(n, COMMITS, "0.5")), "n"],
    [seconds(percentile(n, COMMITS, "0.99") || count(n, "store_commit_p99_seconds")), "n"],
    [short(Math.round(rate(n, "store_fsyncs_total"))), "n"], [took(n, "store_fsync_seconds"), "n"],
  ]);
  const users = nodes.filter((n) => (n.metrics || []).some((m) => m.name.startsWith("hardtack_store_postgres_")));
  table("postgres", users, (n) => n.name, (n) => [
    n.name, count(n, "store_postgres_up") ? ["up", "good"] : ["down", "bad"], [String(count(n, "store_postgres_applied_index")), "n"],
    [short(count(n, "store_keys")), "n"], [bytes(count(n, "store_bytes")), "n"],
    [short(Math.round(rate(n, "store_postgres_appends_total"))), "n"], [short(count(n, "store_postgres_failures_total")), "n"],
  ]);
  $("#postgres").hidden = users.length === 0;
  $("#stores").hidden = users.length > 0 && members.length === 0;
}

const typeOf = (m) => m.name.startsWith("hardtack_entity_") && m.value && /\btype="([^"]*)"/.exec(m.labels)?.[1];
const entityTypes = () => [...new Set((view.nodes || []).flatMap((n) => (n.metrics || []).map(typeOf)))].filter(Boolean).sort();

// A row for each type on each node that has counted something of it.
function showEntities(nodes) {
  const rows = nodes.flatMap((n) => [...new Set((n.metrics || []).map(typeOf))].filter(Boolean).map((type) => ({ n, type })));
  rows.sort((a, b) => a.type.localeCompare(b.type));
  table("entities", rows, ({ n, type }) => `${type} ${n.name}`, ({ n, type }) => {
    const cell = (name, field, kind = "n") => {
      const sum = total(n.metrics.filter((m) => m.name === `hardtack_entity_${name}` && typeOf(m) === type), (m) => m[field] || 0);
      return [short(Math.round(sum)), sum ? kind : "n"];
    };
    const withList = ([text, kind]) => [text, kind, "", operator && text !== "0" && page.address("entities", { type, posts: "1" })];
    return [
      [type, "", "", operator && page.address("entities", { type })], n.name, cell("shards", "value"), cell("awake", "value"),
      cell("calls_total", "rate"), cell("changes_total", "rate"),
      ...["0.5", "0.99"].map((part) => [seconds(percentile(n, WRITES, part, `type="${type}",`)), "n"]),
      cell("wakes_total", "rate"), cell("moves_total", "value"), cell("posts_due", "value"),
      withList(cell("posts_failed_total", "value", "n warn")), withList(cell("posts_stuck", "value", "n bad")),
      cell("refused_total", "value", "n warn"),
    ];
  });
}

// Offers nodes in a select, and chooses the one that the URL names, or else the gateway's own.
function chooseNode(select, nodes) {
  const chosen = route.query.get("node") || view.node;
  keyed(select, [...new Set([...nodes.map((n) => n.name), chosen])], (name) => name, (name) => element("option", {}, name), () => {});
  if (select.value !== chosen) select.value = chosen;
}

// All metrics of the chosen node.  The next view is requested with its name.
function showMetrics(nodes) {
  chooseNode($("#metrics select"), nodes.filter((n) => n.state === "up"));
  const node = nodes.find((n) => n.name === $("#metrics select").value);
  const filter = route.query.get("filter") || "";
  if (document.activeElement !== $("#metrics input")) $("#metrics input").value = filter;
  const matches = (m) => `${m.name} ${m.labels || ""}`.toLowerCase().includes(filter.trim().toLowerCase());
  put($("#metrics .none"), node?.state === "up" ? "No metric matches." : "That node is not up.");
  table("metrics", ((node && node.metrics) || []).filter(matches), (m) => `${m.name} ${m.labels}`, (m) => [
    [m.name + (m.labels ? ` {${m.labels}}` : ""), "", m.help], [String(m.value || 0), "n"],
    [m.counter ? short(m.rate) : "", "n"], [m.help || "", "weak long"],
  ]);
}

// The newest clients of a node.  Only operators see who they are.
function showClients(nodes) {
  const gateways = nodes.filter((n) => n.state === "up" && hasGateway(n));
  chooseNode($("#clients select"), gateways);
  const list = (clients && clients.clients) || [];
  const all = number(clients && clients.total);
  put($("#clients form span"), clients && clients.reason ? clients.reason
    : (list.length < all ? `the newest ${list.length} of ${all}` : "") +
      (clients && clients.loops_silent ? ", some of its loops did not answer" : ""));
  table("clients", list, (c) => c.key, (c) => [
    [c.name || "HTTP", c.name ? "" : "weak"], [operator ? c.user || "nobody" : "", c.user ? "long" : "long weak"],
    [operator ? (c.away ? "" : c.address || "") : "", ""], [c.encoding + (c.away ? ", away" : ""), c.away ? "warn" : "weak"],
    [lasting(c.age_ms), "n"], [short(c.messages_in), "n"], [short(c.messages_out), "n"], [bytes(c.queued_bytes), "n"],
  ]);
  if (!clients || clients.reason) $("#clients .none").hidden = true;
  for (const cell of document.querySelectorAll("#clients :is(th, td):is(:nth-child(2), :nth-child(3))")) cell.hidden = !operator;
}

// Requests the clients after each view.  HTTP clients have no name, so their rows have numbers.
async function askClients() {
  const node = $("#clients select").value;
  const mine = socket;
  if (!node || mine?.readyState !== WebSocket.OPEN || route.name !== "clients") return;
  askingClients = true;
  const answer = await ask(operator ? "hardtack.operator" : "hardtack.dashboard", "Clients", { node });
  if (socket !== mine) return;
  askingClients = false;
  if (!view || route.name !== "clients" || $("#clients select").value !== node) return; // another is asked already
  clients = answer.type === "reply" ? answer.payload : { reason: answer.reason };
  (clients.clients || []).forEach((c, i) => { c.key = c.name || `http ${i}`; });
  showClients(view.nodes || []);
}

const context = () => ({ route, operator, login, types: entityTypes() });

// What each view of the page draws.
const VIEWS = {
  overview(nodes) {
    showConcerns();
    showNumbers(nodes);
    showBusiest();
    showEvents();
    showPlots();
    showPicture(nodes);
  },
  nodes(nodes) {
    showNodes(nodes);
    showProcesses(nodes);
    showLinks(nodes);
    showEvents();
    $("#connect").hidden = !operator;
    keyed($("#connect select"), nodes.filter((n) => n.state === "up"), (n) => n.name,
      (n) => element("option", {}, n.name), () => {});
  },
  actors() {
    const system = $("#system input").checked = route.query.has("system");
    showActors("handled", system ? view.by_handled : view.program_by_handled, handledCells);
    showActors("busy", system ? view.by_busy : view.program_by_busy, (a) => [[percent(a.busy_percent), "n"], ...handledCells(a).slice(1)]);
    showActors("mailboxes", system ? view.by_mailbox : view.program_by_mailbox, (a) => [[short(a.mailbox_messages), "n"],
      [bytes(a.mailbox_bytes), "n"], [short(a.dropped), number(a.dropped) ? "n warn" : "n"]]);
    showGroups(view.groups || [], number(view.groups_total));
  },
  tree(nodes) {
    chooseNode($("#tree select"), nodes.filter((n) => n.state === "up"));
    tree.show(context(), $("#tree select").value);
  },
  entities(nodes) {
    showEntities(nodes);
    posts.show(context());
    inspector.show(context());
  },
  jobs: (nodes) => jobs.show(context(), { table, short, lasting },
    nodes.some((n) => (n.cut_metrics || []).includes("hardtack_jobs_workers"))),
  subprocesses: showSubprocesses,
  store: showStores,
  clients: showClients,
  latency: showLatency,
  metrics: showMetrics,
  // The form changes its address while the user types, which causes no navigation.
  call: () => callForm.show({ ...context(), route: page.currentRoute() }),
  unknown() {},
};

// Returns the words for what the view lacks.  Only the view Metrics uses the metrics of job queues.
function gaps(nodes) {
  const cut = nodes.filter((n) => (n.cut_metrics || []).some((name) => route.name === "metrics" || !name.startsWith("hardtack_jobs_")));
  return [
    number(view.nodes_left_out) && `at least ${counted(view.nodes_left_out, "node", "nodes")} left out`,
    number(view.links_left_out) && `${counted(view.links_left_out, "link", "links")} left out`,
    cut.length && `some metrics of ${cut.length > 1 ? `${cut.length} nodes` : cut[0].name} left out`,
    view.is_counting_queues && "still counting the job queues",
  ].filter(Boolean);
}

function show() {
  const nodes = view.nodes || [];
  const missing = gaps(nodes);
  lock(false);
  put($("#where"), [`seen from ${view.node}`, ...missing].join(", "));
  $("#where").className = missing.length ? "partial" : "";
  VIEWS[route.name](nodes);
}

// ---- asking

// A view is due every 2 s, and a round of polling can take 3 s more.
const ANSWER_MS = 6000;
// A connection that is silent for this long may be half-open, so it is replaced.
const GIVE_UP_MS = 20000;
// The key in the session's storage of the reason why the page was loaded again.
const WHY = "hardtack.why";

let socket = null;
let asked = 0;
let patience = 500;
let silence = []; // the timers that run while an answer is awaited
let shownAt = null; // when the last view arrived
let notTaken = sessionStorage.getItem(WHY) || ""; // why the last token was dropped
const waiting = new Map(); // msg_id -> function of the answer

sessionStorage.removeItem(WHY);

function live(words, on) {
  document.body.classList.toggle("stale", !on);
  put($("#live"), words);
  $("#live").className = on ? "" : "off";
  $("#old").hidden = on || !shownAt || $("main").hidden;
  if (shownAt) put($("#old"), `This page is out of date.  It shows the cluster as it was at ${shownAt.toLocaleTimeString([], { hourCycle: "h23" })}.`);
}

function stopWaiting() {
  for (const timer of silence) clearTimeout(timer);
}

// Starts the time within which the gateway must send the next view.  A frozen node does not close its connections.
function awaitView() {
  stopWaiting();
  silence = [setTimeout(() => live("no answer", false), ANSWER_MS), setTimeout(() => { hangUp(); connect(); }, GIVE_UP_MS)];
}

function send(message) {
  return new Promise((resolve) => {
    if (socket?.readyState !== WebSocket.OPEN) return resolve({ type: "error", reason: "The gateway is not connected." });
    const msg_id = String(++asked);
    waiting.set(msg_id, resolve);
    socket.send(JSON.stringify({ ...message, msg_id }));
  });
}

const ask = (to, method, payload) => send({ to, method, payload, timeout_ms: 15000 });

// Drops the connection, and fails the requests that await an answer.
function hangUp() {
  stopWaiting();
  socket?.close();
  socket = null;
  for (const answered of waiting.values()) answered({ type: "error", reason: "The connection was lost before the gateway answered." });
  waiting.clear();
}

function tryAgain(words) {
  hangUp();
  live(words, false);
  silence = [setTimeout(connect, patience)];
  patience = Math.min(2 * patience, 8000);
}

// Requests one view after the other.
async function watch(mine) {
  let fresh = true;
  while (socket === mine) {
    awaitView();
    const answer = await ask("hardtack.dashboard", "View", {
      after: fresh ? 0 : number(view.tick), metrics_of: route.name === "metrics" ? $("#metrics select").value : "" });
    if (socket !== mine) return;
    if (answer.type !== "reply") {
      refused(answer);
      return;
    }
    view = answer.payload;
    patience = 500;
    // An error would end this loop, and leave an old picture that is called live.
    try {
      remember(view, fresh);
      show();
      shownAt = new Date();
      live("live", true);
    } catch (error) {
      live(`cannot show this: ${error.message}`, false);
    }
    if (fresh && notTaken) logIn(notTaken); // this cluster may be seen without a token
    fresh = false;
    if (!askingClients) askClients();
  }
}

// Hides the cluster from a user who may not see it.
function lock(locked) {
  $("main").hidden = $("nav").hidden = locked;
  $("#locked").hidden = !locked;
  if (locked) view = null;
}

// Drops the token.  If the page has shown anything, it is loaded again, so that no part of it keeps what the token revealed.
function logOut(why) {
  sessionStorage.removeItem(page.TOKEN);
  notTaken = why;
  if (!shownAt) {
    reconnect();
    return;
  }
  hangUp();
  sessionStorage.setItem(WHY, why);
  document.body.replaceChildren(); // the gateway may be slow to send the page
  location.reload();
}

function refused(answer) {
  if (!["HT_EAUTH", "HT_EDENIED"].includes(answer.code)) {
    tryAgain(answer.reason || answer.code);
  } else if (sessionStorage.getItem(page.TOKEN)) {
    logOut(answer.code === "HT_EDENIED" ? "This token may not see the dashboard." : `The token is not taken: ${answer.reason}.`);
  } else if (shownAt) {
    logOut("");
  } else {
    stopWaiting();
    lock(true);
    live("not logged in", false);
    logIn(notTaken);
  }
}

async function opened(mine) {
  const token = sessionStorage.getItem(page.TOKEN);
  operator = false;
  view = null;
  clients = null;
  askingClients = false;
  put($("#login"), token ? "Log out" : "Log in");
  if (token) {
    const answer = await send({ type: "login", token });
    if (socket !== mine) return;
    if (answer.type === "error") {
      logOut(`The token is not taken: ${answer.reason}.`);
      return;
    }
    operator = (await ask("hardtack.operator", "May", {})).type === "reply";
  }
  watch(mine);
}

function connect() {
  const mine = new WebSocket(new URL("ws", location.href).href.replace(/^http/, "ws"), "hardtack.json.v1");
  socket = mine;
  awaitView();
  mine.onopen = () => opened(mine);
  mine.onmessage = (event) => {
    const message = JSON.parse(event.data);
    const answered = waiting.get(message.msg_id);
    if (answered) {
      waiting.delete(message.msg_id);
      answered(message);
    } else if (message.type === "drain") {
      say(`${view ? view.node : "This node"} is about to stop.`);
    }
  };
  mine.onclose = () => {
    if (socket === mine) tryAgain("connection lost, trying again");
  };
}

// The token has changed.
function reconnect() {
  login++;
  hangUp();
  connect();
}

// ---- operators

function say(words) {
  const said = $("#said");
  put(said, words);
  said.hidden = false;
  clearTimeout(say.timer);
  say.timer = setTimeout(() => { said.hidden = true; }, 6000);
}

function sure(question) {
  const dialog = $("#sure");
  put(dialog.querySelector("p"), question);
  dialog.returnValue = "cancel";
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener("close", () => resolve(dialog.returnValue === "ok"), { once: true });
  });
}

async function deed(method, payload) {
  const answer = await ask("hardtack.operator", method, payload);
  say(answer.type === "reply" ? answer.payload.what : answer.reason);
}

function logIn(why) {
  const dialog = $("#token");
  put($("#why"), why);
  dialog.returnValue = "cancel";
  if (!dialog.open) dialog.showModal();
}

$("#token button[type=button]").addEventListener("click", () => $("#token").close("cancel"));

$("#token").addEventListener("close", () => {
  const token = $("#token input").value.trim();
  $("#token form").reset();
  notTaken = "";
  if ($("#token").returnValue === "ok" && token) {
    sessionStorage.setItem(page.TOKEN, token);
    reconnect();
  }
});

$("#login").addEventListener("click", () => {
  if (sessionStorage.getItem(page.TOKEN)) logOut("");
  else logIn("");
});

$("#clients select").addEventListener("change", (event) => {
  location.hash = page.address("clients", { node: event.target.value });
});

$("#system input").addEventListener("change", (event) => {
  location.hash = page.address("actors", { system: event.target.checked ? "1" : "" });
});

$("#metrics form").addEventListener("submit", (event) => event.preventDefault());
$("#metrics form").addEventListener("input", (event) => {
  const to = page.address("metrics", { node: $("#metrics select").value, filter: $("#metrics input").value });
  if (event.target === $("#metrics select")) location.hash = to;
  else location.replace(to); // typing must not fill the history
});

$("#connect").addEventListener("submit", async (event) => {
  event.preventDefault();
  const form = event.target;
  const payload = { node: form.elements.node.value, address: form.elements.address.value.trim() };
  if (await sure(`Let ${payload.node} dial ${payload.address}?`)) {
    form.reset();
    deed("Connect", payload);
  }
});

// ---- navigating

function navigate() {
  const before = route;
  route = page.currentRoute();
  const tabs = [...document.querySelectorAll("nav a")];
  const tab = tabs.find((a) => a.getAttribute("href") === page.address(route.name));
  if (!tab) route.name = "unknown";
  for (const a of tabs) a.ariaCurrent = a === tab ? "page" : null;
  for (const part of document.querySelectorAll("[data-views]")) {
    part.classList.toggle("away", !part.dataset.views.split(" ").includes(route.name));
  }
  document.body.dataset.view = route.name;
  document.title = tab ? `${tab.textContent} · Hardtack` : "Hardtack";
  if (route.name !== before?.name) {
    inspector.leave();
    posts.leave();
    callForm.leave();
    tree.leave();
    jobs.leave();
    leaveSubprocesses();
    scrollTo(0, 0);
    // The link that has led here may have gone with its view.
    if (before && !document.activeElement.closest("header")) $("main").focus({ preventScroll: true });
  }
  clients = null;
  if (!view) return;
  show();
  askClients();
}

async function start() {
  [page, callForm, inspector, posts, crashes, jobs, tree] =
    await Promise.all(["page", "call", "entities", "posts", "crashes", "jobs", "tree"].map((name) => import(`./dashboard-${name}.js`)));
  addEventListener("hashchange", navigate);
  navigate();
  connect();
}

start().catch((error) => live(`cannot load the page: ${error.message}`, false));
