// Checks the page in a browser with axe-core.

import assert from "node:assert/strict";
import axe from "axe-core";

// The best practices include the order of headings, and headers of tables that are empty.
const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "best-practice"];

/**
 * violations runs in the page.
 *
 * @param {string[]} values the tags of the rules to run
 * @returns {Promise<string[]>} a line for each element that breaks a rule
 */
async function violations(values) {
  // With preload, axe would request the style sheets, which the content security policy may forbid.
  const results = await window.axe.run({ runOnly: { type: "tag", values }, resultTypes: ["violations"], preload: false });

  return results.violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.target}: ${node.failureSummary}`));
}

/**
 * assertAccessible checks what the page shows now, in the light and in the dark theme.
 *
 * @param {import("playwright-core").Page} view
 * @param {string} name of the page or its state, for the message
 */
export async function assertAccessible(view, name) {
  // A script element would need a weaker content security policy. What the test evaluates is exempt from it.
  if (!await view.evaluate(() => "axe" in window)) await view.evaluate(axe.source);

  const found = [];
  for (const colorScheme of ["dark", "light"]) {
    await view.emulateMedia({ colorScheme });
    const lines = await view.evaluate(violations, tags);
    found.push(...lines.map((line) => `${colorScheme}: ${line}`));
  }

  assert.ok(found.length === 0, `${name} is not accessible:\n${found.slice(0, 12).join("\n")}`);
}
