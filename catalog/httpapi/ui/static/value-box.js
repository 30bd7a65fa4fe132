// The box in which the value of a key is edited, as text or as Base64.

import { h, preformatted } from "./dom.js";
import { base64Of, bytesOf, bytesOfText, hexOf, lineEndOf, textOf } from "./value.js";

export class ValueBox {
  #shown = "text";
  #lineEnd = "\n"; // a text box has only line feeds, whatever it is given
  #hex = preformatted("", { class: "hex", hidden: true, role: "group", "aria-label": "Bytes" });
  #text;
  #mode;

  /**
   * @param {() => void} edited is called when the user has changed the value
   * @param {(why: string) => void} refused is called when the value cannot be shown in the mode that the user chose
   */
  constructor(edited, refused) {
    this.#text = h("textarea", { id: "value", rows: "12", spellcheck: "false", input: edited });
    this.#mode = h("select", { id: "mode", change: () => this.#switchMode(refused) },
      h("option", { value: "text" }, "Text"), h("option", { value: "base64" }, "Base64"));
    this.elements = [h("div", { class: "line" }, h("label", { for: "value" }, "Value"), h("label", null, "as ", this.#mode)), this.#text, this.#hex];
  }

  /**
   * describe returns the size of a value. It says if the value is not text, or has line ends that the box does not show.
   *
   * @param {Uint8Array} bytes
   * @returns {string}
   */
  static describe(bytes) {
    const size = `${bytes.length} ${bytes.length === 1 ? "byte" : "bytes"}`;
    const text = textOf(bytes);
    if (text === null) return `${size}, not text`;
    return lineEndOf(text) === "\r\n" ? `${size}, with CRLF line ends, which a save keeps` : size;
  }

  /** @param {boolean} on */
  set readOnly(on) { this.#text.readOnly = on; }

  /** @param {Uint8Array} bytes */
  set(bytes) {
    const isText = textOf(bytes) !== null;
    this.#show(bytes, isText ? "text" : "base64");
    this.#mode.options[0].disabled = !isText;
    this.#hex.hidden = isText;
    this.#hex.textContent = isText ? "" : hexOf(bytes);
  }

  /**
   * bytes returns the value. It throws for invalid Base64.
   *
   * @returns {Uint8Array}
   */
  bytes() {
    if (this.#shown === "text") return bytesOfText(this.#text.value, this.#lineEnd);
    try {
      return bytesOf(this.#text.value);
    } catch {
      throw new Error("The value is not valid Base64.");
    }
  }

  #show(bytes, mode) {
    const text = mode === "text" ? textOf(bytes) : base64Of(bytes);
    if (text === null) throw new Error("These bytes cannot be edited as text without changing them.");

    this.#lineEnd = lineEndOf(text);
    this.#text.value = text;
    this.#shown = mode;
    this.#mode.value = mode;
  }

  #switchMode(refused) {
    try {
      this.#show(this.bytes(), this.#mode.value);
    } catch (error) {
      this.#mode.value = this.#shown;
      refused(error.message);
    }
  }
}
