// Tests that the statuses of the timeline are calm, and easy to tell apart.

import assert from "node:assert/strict";
import { visit } from "./pages.mjs";
import { answerWith, change } from "./timeline.mjs";

/** @typedef {[number, number, number]} Colour red, green and blue, from 0 to 1 */

/**
 * styleOf runs in the page. A canvas turns each notation of a colour into numbers.
 *
 * @param {Element} element
 * @returns {{colour: Colour, pattern: string, height: number}}
 */
function styleOf(element) {
  const style = getComputedStyle(element);
  const canvas = new OffscreenCanvas(1, 1).getContext("2d");
  canvas.fillStyle = style.backgroundColor;
  canvas.fillRect(0, 0, 1, 1);

  const [red, green, blue] = canvas.getImageData(0, 0, 1, 1).data;
  return { colour: [red / 255, green / 255, blue / 255], pattern: style.backgroundImage, height: element.offsetHeight };
}

/**
 * hue returns an angle in degrees: 0 for red, and 60 for yellow.
 *
 * @param {Colour} colour
 */
function hue([red, green, blue]) {
  return Math.atan2(Math.sqrt(3) * (green - blue), 2 * red - green - blue) * 180 / Math.PI;
}

/** @param {Colour} colour */
function luminance(colour) {
  const [red, green, blue] = colour.map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4));
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

/**
 * contrast returns the ratio of WCAG, which asks for 3 in graphics.
 *
 * @param {Colour[]} pair
 */
function contrast(...pair) {
  const levels = pair.map((colour) => luminance(colour) + 0.05);
  return Math.max(...levels) / Math.min(...levels);
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "the timeline has no hatching, and impaired is not red"({ view, agent, look }) {
    await answerWith(view, 45, (ago) => [
      change(ago(40), "checkout-1", "passing", "warning", "changed"),
      change(ago(35), "checkout-1", "warning", "maintenance", "left DNS"),
      change(ago(28), "checkout-1", "maintenance", "passing", "entered DNS"),
      change(ago(20), "checkout-2", "passing", "critical", "left DNS"),
    ]);
    await visit(view, agent.base, "#/services/checkout");
    await view.locator(".rows .strip .impaired").first().waitFor();

    for (const colorScheme of ["light", "dark"]) {
      await view.emulateMedia({ colorScheme });
      const panel = await view.locator(".timeline .rows").evaluate(styleOf);

      const styles = {};
      for (const status of ["passing", "warning", "impaired", "critical", "maintenance", "unknown"]) {
        styles[status] = await view.locator(`.legend .${status}`).evaluate(styleOf);
        assert.equal(styles[status].pattern, "none", `${status} is hatched`);
      }

      const { passing, warning, impaired, critical, unknown } = styles;
      assert.ok(hue(impaired.colour) - hue(critical.colour) > 30, `impaired looks like critical in ${colorScheme}`);
      assert.ok(contrast(impaired.colour, panel.colour) >= 3, `impaired is too faint in ${colorScheme}`);
      assert.ok(contrast(unknown.colour, panel.colour) < 1.2, `unknown is too loud in ${colorScheme}`);

      const heights = [passing, warning, impaired, critical].map(({ height }) => height);
      assert.ok(heights.every((height, i) => i === 0 || height >= heights[i - 1] + 3), `a worse status must be higher: ${heights}`);
      await look(`timeline-${colorScheme}`);
    }
  },
};
