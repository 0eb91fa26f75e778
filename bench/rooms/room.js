// SPDX-License-Identifier: Apache-2.0
// The room of examples/room and the match of this folder, for workerd and Bun.  They have only what bench/tabs.c uses, so nobody leaves.

/**
 * @typedef {object} Host is what a server provides for one room.
 * @property {(text: string, ...values: unknown[]) => Record<string, any>[]} sql runs a statement, and returns its rows
 * @property {(work: () => void) => void} transaction
 * @property {(text: string) => void} publish sends to all tabs that have subscribed
 */
/** @typedef {{ user: string, send(text: string): void, subscribe(): void }} Tab */

const LINES_MAX = 100;

/** @param {string} from @param {object} payload */
const item = (from, payload) => JSON.stringify({ type: "item", from, msg_id: "join", payload });

class Room {
  /** @param {string} name @param {Host} host */
  constructor(name, host) {
    this.name = name;
    this.host = host;
    host.sql("CREATE TABLE IF NOT EXISTS guests (room TEXT, place INTEGER, user TEXT, PRIMARY KEY (room, place)) WITHOUT ROWID");
    host.sql("CREATE TABLE IF NOT EXISTS lines (room TEXT, number INTEGER, user TEXT, text TEXT, PRIMARY KEY (room, number)) WITHOUT ROWID");
    this.guests = host.sql("SELECT user FROM guests WHERE room = ? ORDER BY place", name).map((row) => row.user);
    this.number = Number(host.sql("SELECT max(number) AS number FROM lines WHERE room = ?", name)[0].number);
    this.present = new Set();
  }

  /** @param {object[]} lines */
  news(lines) {
    return item(this.name, { owner: this.guests[0], present: [...this.present], lines, node: "a@test" });
  }

  /** @param {string} user */
  invite(user) {
    if (!this.guests.includes(user)) this.host.sql("INSERT INTO guests VALUES (?, ?, ?)", this.name, this.guests.push(user), user);
  }

  /** @param {Tab} tab */
  join(tab) {
    if (!this.present.has(tab.user)) {
      this.present.add(tab.user);
      this.host.publish(this.news([]));
    }
    tab.subscribe();
    tab.send(this.news(this.host.sql("SELECT number, user, text FROM lines WHERE room = ? ORDER BY number", this.name)));
  }

  /** @param {string} user @param {string} text */
  say(user, text) {
    const number = ++this.number;
    this.host.transaction(() => {
      this.host.sql("INSERT INTO lines VALUES (?, ?, ?, ?)", this.name, number, user, text);
      this.host.sql("DELETE FROM lines WHERE room = ? AND number = ?", this.name, number - LINES_MAX);
    });
    this.host.publish(this.news([{ number, user, text }]));
  }

  /** @param {Tab} tab @param {string} method @param {{ user: string, text: string }} payload */
  handle(tab, method, payload) {
    if (this.guests.length === 0) this.invite(tab.user);
    if (!this.guests.includes(tab.user)) throw new Error("you are not invited");
    if (method === "Join") this.join(tab);
    else if (method === "Invite") this.invite(payload.user);
    else this.say(tab.user, payload.text);
  }
}

class Match {
  /** @param {string} name @param {Host} host */
  constructor(name, host) {
    this.name = name;
    this.host = host;
    this.moves = 0;
  }

  /** @param {Tab} tab @param {string} method @param {object} payload */
  handle(tab, method, payload) {
    if (method === "Join") {
      tab.subscribe();
      tab.send(item(this.name, {}));
    } else {
      this.host.publish(item(this.name, { number: ++this.moves, user: tab.user, ...payload }));
    }
  }
}

/**
 * Returns the function that handles the messages to room/ID or match/ID.
 * @param {string} name
 * @param {Host} host
 * @returns {(tab: Tab, text: string) => void}
 */
export function open(name, host) {
  const room = name.startsWith("match/") ? new Match(name, host) : new Room(name, host);
  return (tab, text) => {
    const { method, payload, msg_id } = JSON.parse(text);
    room.handle(tab, method, payload);
    if (method !== "Join") tab.send(JSON.stringify({ type: "reply", from: name, msg_id, payload: {} }));
  };
}
