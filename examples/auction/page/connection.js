// SPDX-License-Identifier: Apache-2.0
// Calls to entities over a WebSocket to any of several gateways.  A call is repeated until it has an
// answer.  Its key stays the same, so it changes its entity only once.

const FINAL = ["HT_EARGS", "HT_EAUTH", "HT_EDENIED", "HT_EFAILED"];
const PAUSE_MS = 300;
const SILENCE_MS = 3000;

export class Connection {
  calls = new Map(); // by their keys
  tries = 0;

  // groups maps each group to a function, which runs when something is sent to the group.
  constructor(hosts, groups, onStatus) {
    Object.assign(this, { hosts, groups, onStatus });
    this.connect();
    setInterval(() => this.checkLife(), SILENCE_MS);
  }

  call(to, method, payload = {}) {
    const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
    return new Promise((resolve, reject) => {
      this.calls.set(key, { message: { to, method, payload, key }, resolve, reject });
      this.sendCall(key);
    });
  }

  // Each try has a new msg_id, because the gateway would repeat its error for the old one.
  sendCall(key) {
    if (this.calls.has(key)) this.send({ ...this.calls.get(key).message, msg_id: `${key} ${++this.tries}` });
  }

  send(message) {
    if (this.socket.readyState === WebSocket.OPEN) this.socket.send(JSON.stringify(message));
  }

  connect() {
    this.heard = true;
    this.socket = new WebSocket(`${location.protocol.replace("http", "ws")}//${this.hosts[0]}/ws`);
    this.socket.onmessage = (event) => this.receive(JSON.parse(event.data));
    this.socket.onclose = () => this.tryNext();
    this.socket.onopen = () => {
      this.send({ type: "hello" });
      for (const to of this.groups.keys()) this.send({ type: "subscribe", to });
      for (const key of this.calls.keys()) this.sendCall(key);
    };
  }

  tryNext() {
    this.heard = true;
    this.socket.onclose = null;
    this.socket.close();
    this.onStatus("looking for a node");
    this.hosts.push(this.hosts.shift());
    setTimeout(() => this.connect(), PAUSE_MS);
  }

  // A frozen node does not close its connections.
  checkLife() {
    if (!this.heard) return this.tryNext();
    this.heard = false;
    this.send({ type: "ping" });
  }

  receive(message) {
    this.heard = true;
    if (message.type === "welcome") this.onStatus(`connected to ${message.node}`);
    else if (message.type === "message") this.groups.get(message.to)?.();
    else if (message.msg_id) this.settle(message.msg_id.split(" ")[0], message);
  }

  settle(key, answer) {
    if (answer.type === "reply") this.calls.get(key)?.resolve(answer.payload);
    else if (FINAL.includes(answer.code)) this.calls.get(key)?.reject(new Error(answer.reason));
    else return setTimeout(() => this.sendCall(key), PAUSE_MS);
    this.calls.delete(key);
  }
}
