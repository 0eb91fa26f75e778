// SPDX-License-Identifier: Apache-2.0
// Each room is a Durable Object with SQLite storage.  It does not hibernate, just as an entity with streams does not sleep.
import { open } from "./room.js";

/** @param {Request} request */
const queryOf = (request) => Object.fromEntries(new URL(request.url).searchParams);

export class Rooms {
  /** @param {{ storage: { sql: { exec(text: string, ...values: unknown[]): { toArray(): object[] } } } }} state */
  constructor({ storage }) {
    /** @type {Set<WebSocket>} */
    this.subscribers = new Set();
    /** @type {import("./room.js").Host} */
    this.host = {
      sql: (text, ...values) => storage.sql.exec(text, ...values).toArray(),
      // The runtime commits the writes of one event together, and holds its messages back until then.
      transaction: (work) => work(),
      publish: (item) => this.subscribers.forEach((socket) => socket.send(item)),
    };
    /** @type {ReturnType<typeof open> | null} */
    this.handle = null;
  }

  /** @param {Request} request */
  fetch(request) {
    const { room, user } = queryOf(request);
    const { 0: client, 1: socket } = new (Reflect.get(globalThis, "WebSocketPair"))();
    const handle = this.handle ??= open(room, this.host);
    /** @type {import("./room.js").Tab} */
    const tab = { user, send: (answer) => socket.send(answer), subscribe: () => this.subscribers.add(socket) };
    socket.accept();
    socket.addEventListener("message", (/** @type {MessageEvent} */ event) => handle(tab, event.data));
    return new Response(null, /** @type {ResponseInit} */ ({ status: 101, webSocket: client }));
  }
}

export default {
  /** @param {Request} request @param {{ ROOMS: { getByName(name: string): Rooms } }} env */
  fetch: (request, env) => env.ROOMS.getByName(queryOf(request).room).fetch(request),
};
