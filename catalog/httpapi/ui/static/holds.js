// The holds, which keep selections of instances in maintenance.

import { access, follow, request } from "./api.js";
import { confirm, h, notice, redraw, table } from "./dom.js";
import { narrow } from "./list.js";

// Holds lists the holds, each with a button that lifts it. Its element is empty while there are none. On a phone
// the list starts closed, because it would leave room for only one failing service.
export class Holds {
  element = h("div", { hidden: true });
  #stop = new AbortController();
  #all = [];
  #concerns;

  // concerns reports whether a hold belongs on the page.
  constructor(app, concerns = () => true) {
    this.#concerns = concerns;
    const update = (holds) => {
      this.#all = holds ?? [];
      this.show();
    };
    // Only servers have the holds. The page already says when they are missing.
    follow("/v1/holds?stale", this.#stop.signal, update, (error) => app.showError("holds", app.freshness.stale ? null : error));
  }

  show() {
    const holds = this.#all.filter(this.#concerns);
    this.element.hidden = holds.length === 0;
    redraw(this.element, holds.length > 0 && h("details", { class: "history holds", open: !narrow.matches },
      h("summary", null, `${holds.length} maintenance ${holds.length === 1 ? "hold" : "holds"}`),
      table("Holds", ["Hold on", ["Reason", "wide"], ["Until", "wide"], "Action"], holds.map((hold) => [hold.ID, hold.Reason, hold.Until ? new Date(hold.Until).toLocaleString() : "no end",
        h("button", { type: "button", class: "write", disabled: !access.writable, click: () => lift(hold) }, "Lift")]))));
  }

  close() { this.#stop.abort(); }
}

// isHeld reports whether the catalog has an instance on hold.
export function isHeld(catalog, { node, id }) {
  return catalog.nodes.get(node.toLowerCase())?.checks.has(`_service_maintenance:_hold:${id}`) ?? false;
}

/**
 * mayHold reports whether a hold names the subject of a page, or may be the reason why one of its instances is held.
 * The page does not know the zones of instances, so it can list a hold too many.
 *
 * @param {{Selection: {Service?: string, Node?: string}}} hold
 * @param {{service?: string, node?: string}} subject
 * @param {{service: string, node: string}[]} held
 * @returns {boolean}
 */
export function mayHold({ Selection: { Service, Node } }, { service, node }, held) {
  const same = (a, b) => Boolean(a) && a.toLowerCase() === b?.toLowerCase();
  if (same(Service, service) || same(Node, node)) return true;

  return held.some((i) => (!Service || same(Service, i.service)) && (!Node || same(Node, i.node)));
}

async function lift(hold) {
  if (!await confirm("Lift this hold?", `The healthy instances with ${hold.ID} return to DNS answers.`, "Lift")) return;
  try {
    await request("/v1/holds/lift", { method: "PUT", body: JSON.stringify(hold.Selection) });
    notice("hold", "");
  } catch (error) { notice("hold", `The hold was not lifted: ${error.message}`); }
}
