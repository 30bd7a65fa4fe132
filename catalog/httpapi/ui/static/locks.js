// The keys that are locked, for the page Sessions.

import { access, follow, noResults } from "./api.js";
import { h, redraw, table } from "./dom.js";
import { keyLink } from "./key-path.js";
import { lockHolder } from "./lock-holder.js";

const maxShown = 500;
const restMs = 2000; // between two reads of the keys

// Locks follows the keys themselves, because no session changes when a waiter takes over a lock.
export class Locks {
  #prefix = h("input", { id: "lock-prefix", autocomplete: "off", spellcheck: "false", placeholder: "all keys" });
  #body = h("div", { "aria-live": "polite" });
  #stop = new AbortController();
  #held = null; // the locked rows, or null while they are unknown
  #counts = new Map(); // of locked keys, by session ID
  #isComplete = false; // all keys have been searched

  /**
   * @param {object} app
   * @param {() => import("./lock-holder.js").Session[]} sessions returns those that the page knows
   * @param {() => void} changed is called when the locks have been read
   */
  constructor(app, sessions, changed) {
    Object.assign(this, { app, sessions, changed });

    const submit = (event) => {
      event.preventDefault();
      this.#search();
    };
    this.element = h("div", { class: "locks" }, h("h2", null, "Locks"),
      h("form", { class: "tools", submit },
        h("label", { for: "lock-prefix" }, "Under prefix"), this.#prefix, h("button", { type: "submit" }, "Search")),
      this.#body);
    this.#search();
  }

  close() { this.#stop.abort(); }

  /**
   * heldBy tells the holder of a lock from a session that waits for it. It is empty if that is not known.
   *
   * @param {string} id
   * @returns {string}
   */
  heldBy(id) {
    const count = this.#counts.get(id);
    if (count) return count === 1 ? "holds a lock" : `holds ${count} locks`;
    return this.#isComplete ? "holds no lock" : "";
  }

  show() {
    if (!this.#held) return;
    if (this.#held.length === 0) return redraw(this.#body, h("p", { class: "empty" }, noResults("No key is locked.")));

    const byID = new Map(this.sessions().map((s) => [s.ID, s]));
    redraw(this.#body, table("Locked keys", ["Key", "Held by"], this.#held.slice(0, maxShown).map((row) => [
      h("a", { href: keyLink(this.app, row.Key) }, row.Key), lockHolder(this.app, row.Session, byID.get(row.Session))])));
  }

  #search() {
    this.#stop.abort();
    this.#stop = new AbortController();

    const prefix = this.#prefix.value;
    follow(`/v1/kv/${encodeURIComponent(prefix)}?recurse&locked`, this.#stop.signal, (rows) => this.#set(rows, prefix),
      (error) => this.app.showError("locks", error), restMs);
  }

  // A server of 0.10.0 sends all keys, which is too much to read again and again.
  #giveUp() {
    this.#stop.abort();
    this.#held = null;
    this.#counts = new Map();
    this.#isComplete = false;
    redraw(this.#body, h("p", { class: "empty" }, "The servers must be upgraded before they can list the locks."));
    this.changed();
  }

  #set(rows, prefix) {
    this.#held = (rows ?? []).filter((row) => row.Session);
    if (this.#held.length < (rows ?? []).length) return this.#giveUp();

    this.#isComplete = prefix === "" && !access.hidden;
    this.#counts = new Map([...Map.groupBy(this.#held, (row) => row.Session)].map(([id, keys]) => [id, keys.length]));
    this.show();
    this.changed();
  }
}
