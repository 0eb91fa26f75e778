// SPDX-License-Identifier: Apache-2.0
// Checks that a page which is full of content cuts nothing off, on any screen.
"use strict";
const assert = require("node:assert");

const SCREENS = {
  "small-phone": { width: 320, height: 568 },
  "phone": { width: 375, height: 667 },
  "turned-phone": { width: 780, height: 390 },
  "tablet": { width: 820, height: 1100 },
  "laptop": { width: 1280, height: 650 },
  "large": { width: 2560, height: 1400 },
};

// This runs in the page.  It lists what sticks out sideways, unless a box scrolls it or ends it with an ellipsis.
function stickingOut() {
  const isHandled = (e) => e !== null && e !== document.body &&
    (getComputedStyle(e).overflowX === "auto" && e.matches(".wide, .side, .views") || getComputedStyle(e).textOverflow === "ellipsis" || isHandled(e.parentElement));
  const shown = [...document.body.querySelectorAll("*")].filter((e) => e instanceof HTMLElement && e.checkVisibility({ visibilityProperty: true }));
  const wide = shown.filter((e) => e.clientWidth > 1 && e.scrollWidth > e.clientWidth + 1 && !e.matches("input, textarea, select") && !isHandled(e));
  if (document.documentElement.scrollWidth > innerWidth) wide.push(document.documentElement);
  return wide.slice(-5).map((e) => `${e.localName}#${e.id}.${e.className} is too wide`);
}

// This runs in the page.  A person sees an element if its middle is in the window, and nothing covers or clips it there.
function hiddenAmong(selectors) {
  return selectors.filter((selector) => {
    const element = document.querySelector(selector);
    const { left, right, top, bottom } = element.getBoundingClientRect();
    return !element.contains(document.elementFromPoint((left + right) / 2, Math.max((top + bottom) / 2, bottom - 12)));
  }).map((selector) => `${selector} is out of view`);
}

/**
 * Shows a page on each screen, and leaves a screenshot of each.  Nothing may stick out, and the elements `inView` must be visible
 * without scrolling.  more(screen) may return further faults.
 */
async function fitsEveryScreen(scene, page, name, { inView = [], more = () => [] } = {}) {
  const faults = [];
  for (const [screen, viewport] of Object.entries(SCREENS)) {
    await page.setViewportSize(viewport);
    // The page may react to its new size in the next frame, and may slide a panel away.
    await page.evaluate(async () => {
      await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
      await Promise.allSettled(document.getAnimations().map((animation) => animation.finished));
    });
    const found = [...await page.evaluate(stickingOut), ...await page.evaluate(hiddenAmong, inView), ...await more(screen)];
    faults.push(...found.map((fault) => `${name} on the ${screen}: ${fault}`));
    await scene.shot(page, `full-${name}-${screen}`);
  }
  assert.deepStrictEqual(faults, []);
}

/** Repeats the first element that matches, so that a list has far more items than fit. */
const repeat = (page, selector, count) => page.$eval(selector, (first, n) =>
  first.after(...Array.from({ length: n }, () => first.cloneNode(true))), count);

module.exports = { fitsEveryScreen, hiddenAmong, repeat };
