// SPDX-License-Identifier: Apache-2.0
// Reads a stream from a gateway, over an open WebSocket:
//
//   for await (const item of stream(socket, { to, method, payload })) ...
//
// The gateway sends at most `ahead` items that the loop has not taken.  Leaving the loop cancels the stream.
// An error of the stream is thrown, with its `code`; so is the end of the connection.

let streams = 0;

export async function* stream(socket, call, ahead = 64) {
  const msg_id = `stream-${++streams}`;
  const closed = { type: "error", code: "HT_ENOCONN", reason: "the connection has ended", msg_id };
  const listening = new AbortController();
  const inbox = [];
  let wake = () => {};

  const receive = (message) => {
    if (message.msg_id !== msg_id) return;
    inbox.push(message);
    wake();
  };
  const send = (message) => {
    if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify({ ...message, msg_id }));
    else receive(closed);
  };
  socket.addEventListener("message", (event) => receive(JSON.parse(event.data)), { signal: listening.signal });
  socket.addEventListener("close", () => receive(closed), { signal: listening.signal });

  try {
    send({ ...call, demand: ahead });
    for (let taken = 1; ; taken++) {
      if (inbox.length === 0) await new Promise((resolve) => { wake = resolve; });
      const message = inbox.shift();
      if (message.type === "ok") return;
      if (message.type !== "item") throw Object.assign(new Error(message.reason), { code: message.code });
      yield message.payload ?? message.bytes;
      if (taken % Math.ceil(ahead / 2) === 0) send({ type: "more", demand: taken + ahead });
    }
  } finally {
    listening.abort();
    send({ type: "cancel" });
  }
}
