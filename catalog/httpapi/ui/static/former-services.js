// Finds the services that have no instance now, but a history.

import { request } from "./api.js";
import { h, redraw } from "./dom.js";
import { matches } from "./health.js";

const maxShown = 10;
const maxAgeMs = 10000; // of the names, while the user types

export class FormerServices {
  element = h("p", { class: "dim", hidden: true });
  #names = [];
  #loadedAt = 0;
  #words = "";
  #present = new Map();

  constructor(app) { this.app = app; }

  /**
   * show links to the former services that match a filter. Without a filter, it shows and requests nothing.
   *
   * @param {string} words
   * @param {Map<string, object>} present the services of the catalog, by lower-case name
   */
  show(words, present) {
    if (words && words !== this.#words && Date.now() - this.#loadedAt > maxAgeMs) this.#load();
    this.#words = words;
    this.#present = present;

    const found = words ? this.#names.filter((name) => !present.has(name) && matches(words, [name])) : [];
    this.element.hidden = found.length === 0;
    redraw(this.element, "Without instances now:",
      found.slice(0, maxShown).map((name) => [" ", h("a", { href: `${this.app.link("services", name)}?range=7d` }, name)]));
  }

  async #load() {
    this.#loadedAt = Date.now();
    try {
      const response = await request("/v1/history?since=168h&limit=5000", { mayBePartial: true }); // it also has keys and tokens
      const { Events } = await response.json();
      const names = (Events ?? []).filter((event) => event.Service).map((event) => event.Service.toLowerCase());
      this.#names = [...new Set(names)].sort();
      this.show(this.#words, this.#present);
    } catch (error) {
      if (this.element.isConnected && !this.app.freshness.stale) this.app.showError("history", error);
    }
  }
}
