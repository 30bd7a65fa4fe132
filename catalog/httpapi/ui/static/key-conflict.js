// Shows the user's version of a key beside the stored one, until the user chooses.

import { focusBox, h, preformatted } from "./dom.js";
import { hexOf, textOf } from "./value.js";

const whole = (bytes) => textOf(bytes) ?? hexOf(bytes, bytes.length);

export class Conflict {
  element = h("div", { class: "conflict", role: "alert" });
  #mine = preformatted("");

  /**
   * @param {object} choice
   * @param {string} choice.title
   * @param {Uint8Array | null} choice.theirs null if the key has been deleted
   * @param {() => void} choice.overwrite
   * @param {() => void} choice.keep
   */
  open({ title, theirs, overwrite, keep }) {
    const heading = h("h2", null, title);
    this.element.replaceChildren(heading, h("p", null, "Nothing was saved. Choose which version to keep."),
      h("div", { class: "versions" },
        h("div", null, h("h3", null, "Yours"), this.#mine,
          h("button", { type: "button", class: "danger write", click: overwrite }, "Overwrite with mine")),
        h("div", null, h("h3", null, theirs ? "Stored now" : "Deleted"),
          theirs ? preformatted(whole(theirs)) : h("p", { class: "empty" }, "The key no longer exists."),
          h("button", { type: "button", click: keep }, "Keep the stored one"))));

    // A button must not get the focus, because a second Enter would press it.
    focusBox(heading);
    heading.scrollIntoView({ block: "nearest" });
  }

  /**
   * showMine keeps the user's side equal to what "Overwrite with mine" would store.
   *
   * @param {import("./value-box.js").ValueBox} value
   */
  showMine(value) {
    if (!this.#mine.isConnected) return;
    try {
      this.#mine.textContent = whole(value.bytes());
    } catch (error) {
      this.#mine.textContent = error.message;
    }
  }

  close() { this.element.replaceChildren(); }
}
