// SPDX-License-Identifier: Apache-2.0
import fs from "node:fs";

/** Returns the program of docs/javascript.md whose first line names this file. */
export function program(name) {
  const page = fs.readFileSync(new URL("../../docs/javascript.md", import.meta.url), "utf8");
  const found = [...page.matchAll(/^```\w+\n(\S+ (\S+).*\n[^]*?)^```$/gm)].find((block) => block[2] === name);
  if (!found) throw new Error(`the manual has no program ${name}`);
  return found[1];
}
