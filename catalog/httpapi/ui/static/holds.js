// The holds, which keep selections of instances in maintenance.

import { access, follow, request } from "./api.js";
import { confirm, h, notice, redraw, table } from "./dom.js";
import { narrow } from "./list.js";

// Holds lists the holds, each with a button that lifts it. Its element is empty while there are none. On a phone
// the list starts closed, because it would leave room for only one failing service.
export class Holds {
  element = h("div", { hidden: true });
  #stop = null; // set while the holds are followed
  #app;
  #path;

  /**
   * @param {object} app
   * @param {{service: string} | {node: string} | {}} subject the holds must concern it
   */
  constructor(app, subject = {}) {
    this.#app = app;
    this.#path = `/v1/holds?${new URLSearchParams({ ...subject, stale: "" })}`;
  }

  follow() {
    if (this.#stop) return;

    // Only servers have the holds. The page already says when they are missing.
    const fail = (error) => this.#app.showError("holds", this.#app.freshness.stale ? null : error);
    this.#stop = new AbortController();
    follow(this.#path, this.#stop.signal, (holds) => this.#show(holds ?? []), fail);
  }

  /**
   * followFor follows the holds only while they can matter to a page with these instances, because a browser allows few
   * connections. Without instances, a hold may be waiting for the next one.
   *
   * @param {{node: string, id: string}[]} instances
   */
  followFor(instances) {
    if (instances.length === 0 || instances.some((i) => isHeld(this.#app.catalog, i))) return this.follow();
    if (!this.#stop) return;

    this.close();
    this.#show([]);
    this.#app.showError("holds", null);
  }

  #show(holds) {
    this.element.hidden = holds.length === 0;
    redraw(this.element, holds.length > 0 && h("details", { class: "history holds", open: !narrow.matches },
      h("summary", null, `${holds.length} maintenance ${holds.length === 1 ? "hold" : "holds"}`),
      table("Holds", ["Hold on", ["Reason", "wide"], ["Until", "wide"], "Action"], holds.map((hold) => [hold.ID, hold.Reason, hold.Until ? new Date(hold.Until).toLocaleString() : "no end",
        h("button", { type: "button", class: "write", disabled: !access.writable, click: () => lift(hold) }, "Lift")]))));
  }

  close() {
    this.#stop?.abort();
    this.#stop = null;
  }
}

// isHeld reports whether the catalog has an instance on hold.
function isHeld(catalog, { node, id }) {
  return catalog.nodes.get(node.toLowerCase())?.checks.has(`_service_maintenance:_hold:${id}`) ?? false;
}

async function lift(hold) {
  if (!await confirm("Lift this hold?", `The healthy instances with ${hold.ID} return to DNS answers.`, "Lift")) return;
  try {
    await request("/v1/holds/lift", { method: "PUT", body: JSON.stringify(hold.Selection) });
    notice("hold", "");
  } catch (error) { notice("hold", `The hold was not lifted: ${error.message}`); }
}
