// SPDX-License-Identifier: Apache-2.0
// Serves all rooms from one SQLite file, which is synced for each line.  It prints its port.
//
//   bun bun.js FILE
// @ts-expect-error: The types of Bun are not installed.
import { Database } from "bun:sqlite";
import { open } from "./room.js";

/** @typedef {{ data: { room: string, user: string }, send(text: string): void, subscribe(topic: string): void }} Socket */

const database = new Database(process.argv[2]);
database.run("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
const transaction = database.transaction((/** @type {() => void} */ work) => work());
/** @type {import("./room.js").Host["sql"]} */
const sql = (text, ...values) => database.query(text).all(...values);
const rooms = new Map();

/** @param {Socket} socket @param {string} text */
function message(socket, text) {
  const { room, user } = socket.data;
  /** @type {import("./room.js").Tab} */
  const tab = { user, send: (answer) => socket.send(answer), subscribe: () => socket.subscribe(room) };
  if (!rooms.has(room)) rooms.set(room, open(room, { sql, transaction, publish: (item) => server.publish(room, item) }));
  rooms.get(room)(tab, text);
}

const server = Reflect.get(globalThis, "Bun").serve({
  hostname: "127.0.0.1",
  port: 0,
  /** @param {Request} request */
  fetch(request) {
    server.upgrade(request, { data: Object.fromEntries(new URL(request.url).searchParams) });
  },
  websocket: { message, idleTimeout: 0 },
});
console.log(`port=${server.port}`);
