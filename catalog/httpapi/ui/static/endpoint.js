// How pages show an address with its port.

import { h } from "./dom.js";
import { address } from "./health.js";
import { hostName } from "./host-name.js";

/**
 * endpoint keeps the port in one line, because half of it looks like another port.
 *
 * @param {string} host
 * @param {number} port 0 for none
 * @returns {HTMLElement | string}
 */
export function endpoint(host, port) {
  const isIPv6 = host.includes(":"); // it has no dots, so it may wrap anywhere
  if (!port) return isIPv6 || !host ? host : hostName(host);

  const text = address(host, port);
  const colon = text.lastIndexOf(":");
  const start = isIPv6 ? text.slice(0, colon) : hostName(host);
  return h("span", { title: text }, start, h("span", { class: "port" }, text.slice(colon)));
}
