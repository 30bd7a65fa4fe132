// The DNS name of a service, ready to copy.

import { copyable } from "./copy.js";
import { h } from "./dom.js";
import { hostName } from "./host-name.js";

/**
 * @param {string} fullName with or without its final dot
 * @returns {HTMLElement}
 */
export function dnsNameLine(fullName) {
  return h("p", { class: "dns-name" }, copyable("DNS name", hostName(fullName.replace(/\.$/, ""))));
}
