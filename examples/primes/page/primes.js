// SPDX-License-Identifier: Apache-2.0
// Asks for two hundred million primes, and takes a hundred for each click.
import { connect } from "/hardtack.js";

const list = document.querySelector("#primes");
const button = document.querySelector("button");
let shown = 0;

try {
  for await (const prime of connect().stream("primes", "List", { below: 2 ** 32 - 1 })) {
    list.append(`${prime.value} `);
    if (++shown % 100 === 0) await new Promise((resolve) => { button.onclick = resolve; });
  }
} catch (error) {
  button.replaceWith(`The stream has ended: ${error.reason}`);
}
