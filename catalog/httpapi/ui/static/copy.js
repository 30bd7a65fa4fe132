// A value with a button that copies it.

import { h, notice } from "./dom.js";

const copiedMs = 1500; // how long the button confirms

/**
 * copyable shows a value that one click selects, and a button that copies it.
 *
 * @param {string} name what the value is, which tells several buttons apart for a screen reader
 * @param {string | HTMLElement} value
 * @returns {HTMLElement}
 */
export function copyable(name, value) {
  return h("span", { class: "copyable" },
    h("code", null, value),
    h("button", { type: "button", title: `Copy: ${name}`, click: copy }, "Copy"));
}

/** @param {MouseEvent} event */
async function copy({ currentTarget: button }) {
  try {
    await toClipboard(button.previousElementSibling);
  } catch (error) {
    notice("copy", `Not copied: ${error.message}`);
    return;
  }

  notice("copy", "");
  button.textContent = "Copied";
  setTimeout(() => { button.textContent = "Copy"; }, copiedMs);
}

/**
 * toClipboard copies the text of an element. Browsers offer navigator.clipboard only over HTTPS and on loopback.
 * On any other page, the older command still copies a selection.
 *
 * @param {HTMLElement} element
 */
async function toClipboard(element) {
  if (navigator.clipboard) {
    await navigator.clipboard.writeText(element.textContent);
    return;
  }

  getSelection().selectAllChildren(element);
  if (!document.execCommand("copy")) throw new Error("the browser does not allow it. The text is selected, so copy it by hand.");
}
