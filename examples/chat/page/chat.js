// SPDX-License-Identifier: Apache-2.0
// What the chat does, on top of the gateway's client.
//
//   const chat = new Chat({ places: ["host:port"], token, user });
//   chat.on("message", (m, old) => ...)   somebody spoke; old: before we came
//   chat.on("state", (state, words) => ...)   "connecting", "online", "out"
//   chat.on("paused", (paused) => ...)   too few nodes run to store messages
//   chat.on("attached"), ("missed", { gap }), ("people", count, people), ("failed", key, reason)
//   chat.say("normal", "hello"), chat.say("@bob", "psst")
//
// Each message is given once, whatever happens to connections and nodes.  What is said is sent again, with the same
// key, until there is an answer; the chat ignores it if it has it already.
import { connect } from "/hardtack.js";

const urlOf = (place) => `${location.protocol}//${place}/`;

// The store begins its reasons with a word for programs.
const inWords = (reason) => /^(no_leader|unknown)\b/.test(reason) ? "Too few of the chat's nodes are running." : reason;

export class Chat {
  constructor({ places, token, user }) {
    Object.assign(this, { places, token, user, last: "0", guild: "" });
    this.handlers = {};
    this.outbox = new Map(); // key -> what is being said
    this.number = 0;
    this.session = null; // of the gateway: { attached }
    this.stamp = Math.random().toString(36).slice(2, 10);
  }

  on(event, fn) { this.handlers[event] = fn; return this; }
  emit(event, ...args) { this.handlers[event]?.(...args); }

  state(name, words = "") { this.now = name; this.emit("state", name, words); }

  // ---- being there

  connect() {
    this.state("connecting");
    this.ht = connect(this.places.map(urlOf), { token: this.token });
    this.ht.onstatus = (status) => this.changed(status);
    this.ht.handle("Message", (m) => {
      this.last = m.id;
      this.give(m, false);
    });
    this.ht.handle("Missed", (missed) => {
      for (const m of missed.messages) this.give(m, true);
      this.last = missed.last;
      this.emit("missed", missed);
    });
    this.ht.handle("Online", ({ gateways, count, people, paused }) => {
      this.places = [...new Set([this.place, ...gateways, ...this.places])].slice(0, 64);
      this.ht.urls = this.places.map(urlOf);
      this.emit("people", count, people);
      this.emit("paused", Boolean(paused));
    });
    this.ht.handle("Kicked", ({ reason }) => this.out(reason));
  }

  changed({ state, url, resumed, error }) {
    if (this.now === "out") return;
    if (state === "closed") this.out(error.reason);
    else if (error?.code === "HT_EAUTH") this.out("log in again: " + error.reason);
    else if (state !== "online") this.state("connecting");
    else {
      this.place = new URL(url).host;
      if (!resumed) this.attach(this.session = { attached: false });
      else if (this.session.attached) this.online();
    }
  }

  // The chat's actor sends to a session only after this call.
  async attach(session) {
    if (session !== this.session) return;
    try {
      const { user } = await this.ht.call("chat", "Attach", { last: this.last, guild: this.guild });
      if (session !== this.session) return;
      this.user = user;
      session.attached = true;
      this.online();
      this.emit("attached");
    } catch (e) {
      if (session !== this.session) return;
      if (e.code === "HT_EAUTH" || e.code === "HT_EDENIED") this.out(e.reason);
      else setTimeout(() => this.attach(session), 300 + 300 * Math.random());
    }
  }

  online() {
    this.state("online", this.place);
    for (const what of this.outbox.values()) if (!what.failed) this.sendOne(what);
  }

  out(why) {
    this.session = null;
    this.state("out", why);
    this.ht.close();
  }

  // After a Kicked.
  comeBack() { this.connect(); }

  async joinGuild(guild) {
    await this.ht.call("chat", "JoinGuild", { guild });
    this.guild = guild;
  }

  give(m, old) {
    if (m.from === this.user) this.outbox.delete(m.key);
    this.emit("message", m, old);
  }

  // ---- saying

  // Returns its key, by which "message", "failed" and again() know it.
  say(channel, text) {
    const key = `${this.stamp}-${++this.number}`;
    const what = { channel, text, key };
    this.outbox.set(key, what);
    this.sendOne(what);
    return key;
  }

  again(key) {
    const what = this.outbox.get(key);
    if (what) this.sendOne(what);
  }

  // The client must not repeat this call in a new session, because Attach has to come first there.
  async sendOne(what) {
    const { session } = this;
    what.failed = false;
    if (this.now !== "online" || what.sentIn === session) return; // online() sends it
    what.sentIn = session;
    try {
      await this.ht.call("chat", "Say", { channel: what.channel, text: what.text, key: what.key });
      this.outbox.delete(what.key);
    } catch (e) {
      if (what.sentIn === session) what.sentIn = null;
      if (this.now !== "online" || session !== this.session || !this.outbox.has(what.key)) return;
      what.failed = true;
      this.emit("failed", what.key, inWords(e.reason));
    }
  }
}

// A token for a name and a password.
export async function login(user, password) {
  const answer = await fetch("/call/chat-login/Login", { method: "POST", body: JSON.stringify({ user, password }) });
  const body = await answer.json();
  if (!answer.ok) throw new Error(inWords(body.error.reason));
  return body.token;
}
