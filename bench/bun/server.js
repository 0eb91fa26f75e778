// SPDX-License-Identifier: Apache-2.0
// Answers the messages of bench/websocket.c with Bun's server, which is uWebSockets.  It has no sessions, rights or limits.
// It prints its port.

/** @typedef {{ data: { name: string }, send(text: string): void, subscribe(topic: string): void }} Socket */
/** @typedef {{ port: number, upgrade(request: Request, options: object): void, publish(topic: string, text: string): void }} Server */
/** @type {{ serve(options: object): Server }} */
const bun = Reflect.get(globalThis, "Bun");
let clients = 0;

/** @param {Socket} socket @param {string} text */
function message(socket, text) {
  const { type, to, method, payload, msg_id } = JSON.parse(text);
  if (type === "hello") {
    socket.send(JSON.stringify({ type: "welcome", client: socket.data.name }));
  } else if (type === "subscribe") {
    socket.subscribe(to);
    socket.send(JSON.stringify({ type: "ok", from: to, msg_id }));
  } else if (type === "cast") {
    server.publish(to, JSON.stringify({ type: "message", to, from: socket.data.name, method, payload }));
  } else if (type === "call") {
    const [a, b] = method === "Add" ? [payload.a, payload.b] : payload.text.split("+").map(Number);
    socket.send(JSON.stringify({ type: "reply", from: to, msg_id, payload: { value: a + b } }));
  }
}

const server = bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  /** @param {Request} request */
  fetch: (request) => server.upgrade(request, { data: { name: `client-${String(++clients).padStart(16, "0")}` } }),
  websocket: { message, idleTimeout: 0 },
});
console.log(`port=${server.port}`);
