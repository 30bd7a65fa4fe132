// Checks one state of a page on a desktop and on a phone.

import assert from "node:assert/strict";
import { assertAccessible } from "./axe.mjs";

const sizes = [{ width: 360, height: 740 }, { width: 1280, height: 800 }];

/** overflow runs in the page. It returns by how many pixels the content is wider than the window. */
function overflow() {
  const widths = [document.documentElement, document.querySelector("main")].map((element) => element.scrollWidth);
  return Math.max(...widths) - window.innerWidth;
}

/**
 * inspect asserts that what the page shows now fits the window and is accessible, at both sizes and in both themes.
 * It leaves a picture of each in out/, and ends with the usual size and the light theme.
 *
 * @param {import("./run.mjs").Context} context
 * @param {string} name
 */
export async function inspect({ view, look }, name) {
  for (const size of sizes) {
    await view.setViewportSize(size);
    for (const colorScheme of ["dark", "light"]) {
      await view.emulateMedia({ colorScheme });
      await look(`${name}-${size.width}-${colorScheme}`);
    }

    await assertAccessible(view, `${name} at ${size.width} px`);
    assert.ok(await view.evaluate(overflow) <= 0, `${name} is too wide for ${size.width} px`);
  }
}
