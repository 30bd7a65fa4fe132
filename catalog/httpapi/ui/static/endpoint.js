// How pages show an address with its port.

import { h } from "./dom.js";
import { address } from "./health.js";

/**
 * endpoint keeps the port in one line, because half of it looks like another port.
 *
 * @param {string} host
 * @param {number} port 0 for none
 * @returns {HTMLElement | string}
 */
export function endpoint(host, port) {
  if (!port) return host;

  const text = address(host, port);
  const colon = text.lastIndexOf(":");
  return h("span", { title: text }, text.slice(0, colon), h("span", { class: "port" }, text.slice(colon)));
}
