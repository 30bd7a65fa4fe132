// The DNS name of a service, ready to copy.

import { h, notice } from "./dom.js";

const copiedMs = 1500; // how long the button confirms

/**
 * dnsNameLine shows a name that one click selects. Browsers offer the clipboard only over HTTPS and on loopback.
 *
 * @param {string} fullName with or without its final dot
 * @returns {HTMLElement}
 */
export function dnsNameLine(fullName) {
  const name = fullName.replace(/\.$/, "");

  async function copy({ currentTarget: button }) {
    try {
      await navigator.clipboard.writeText(name);
    } catch (error) {
      notice("copy", `Not copied: ${error.message}`);
      return;
    }

    button.textContent = "Copied";
    setTimeout(() => { button.textContent = "Copy"; }, copiedMs);
  }

  return h("p", { class: "line dns-name" },
    h("code", null, name),
    navigator.clipboard && h("button", { type: "button", title: "Copy the DNS name", click: copy }, "Copy"));
}
