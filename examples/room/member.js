// SPDX-License-Identifier: Apache-2.0
/** @typedef {{ kind: string, users: string[], text?: string }} RoomEvent */

/**
 * Stays in the room until the client is closed.  Throws if the user may not be there.
 * @param {import("hardtack").Client} ht
 * @param {(people: Set<string>, event: RoomEvent) => void} show is called for each event
 */
export async function stay(ht, show) {
  let people = new Set();
  while (ht.status.state !== "closed") {
    try {
      for await (const event of ht.stream("room", "Join")) {
        if (event.kind === "present") people = new Set(event.users);
        if (event.kind === "joined") people.add(event.users[0]);
        if (event.kind === "left") people.delete(event.users[0]);
        show(people, event);
      }
    } catch (error) {
      // After any other error, the tab joins again.
      if (/** @type {{ code?: string }} */ (error).code === "HT_EDENIED") throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 500 + 500 * Math.random()));
  }
}
