// How pages show the name of a host.

import { h } from "./dom.js";

const alwaysFits = 12; // characters

/**
 * hostName lets a name wrap only after a dot. Browsers would also wrap it at a hyphen, and half of "db-eu-1" reads like
 * the name of another host. A label that is too long for a line loses its start, because names such as prod-web-01
 * differ at their ends. The tooltip has the whole name.
 *
 * @param {string} name
 * @returns {HTMLElement}
 */
export function hostName(name) {
  const parts = name.split(/(?<=\.)/).map((label, i) => [
    i > 0 && h("wbr"),
    label.length > alwaysFits ? h("span", { class: "long" }, h("bdi", null, label)) : h("span", null, label),
  ]);

  return h("span", { class: "host", title: name }, parts);
}

/**
 * withHostNames applies hostName to each word of a sentence that looks like a name with dots.
 *
 * @param {string} text
 * @returns {(string | HTMLElement)[]}
 */
export function withHostNames(text) {
  const parts = text.split(/(?<![\w.-])([a-z][\w-]*(?:\.[\w-]+)+)/i); // the names are at the odd positions
  return parts.map((part, i) => (i % 2 === 1 ? hostName(part) : part));
}

/**
 * nodeLink leads to the page of a node.
 *
 * @param {{link: (page: string, ...parts: string[]) => string}} app
 * @param {string} node
 * @returns {HTMLElement}
 */
export function nodeLink(app, node) {
  // Without the label, a screen reader would get a space on each side of a long part.
  return h("a", { key: node, href: app.link("nodes", node), "aria-label": node }, hostName(node));
}
