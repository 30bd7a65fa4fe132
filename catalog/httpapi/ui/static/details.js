// The folded section of a page that has its IDs and raft indexes.

import { copyable } from "./copy.js";
import { facts, h } from "./dom.js";

/**
 * detailsSection shows values that commands and bug reports need, but that say nothing at a glance.
 *
 * @param {[string, string | number | undefined][]} pairs labels and values. Empty values are left out.
 * @returns {HTMLElement}
 */
export function detailsSection(pairs) {
  const known = pairs.filter(([, value]) => value !== undefined && value !== null && value !== "");

  return h("details", { class: "details", key: "details" },
    h("summary", null, "Details"),
    facts(known.map(([name, value]) => [name, copyable(name, String(value))])));
}

/**
 * indexesOf returns the raft indexes of a stored object, for detailsSection. It names them as the API does.
 *
 * @param {{CreateIndex?: number, ModifyIndex?: number}} row
 * @returns {[string, number | undefined][]}
 */
export function indexesOf({ CreateIndex, ModifyIndex }) {
  // Built-in objects, such as the anonymous token, have the index 0.
  return [["Create index", CreateIndex || undefined], ["Modify index", ModifyIndex || undefined]];
}
