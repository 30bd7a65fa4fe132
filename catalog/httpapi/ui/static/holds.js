// The holds, which keep selections of instances in maintenance.

import { access, follow, request } from "./api.js";
import { confirm, h, notice, redraw, table } from "./dom.js";
import { narrow } from "./list.js";

// Holds lists the holds, each with a button that lifts it. Its element is empty while there are none. On a phone
// the list starts closed, because it would leave room for only one failing service.
export class Holds {
  element = h("div", { hidden: true });
  #stop = new AbortController();

  constructor(app) {
    // Only servers have the holds. The page already says when they are missing.
    follow("/v1/holds?stale", this.#stop.signal, (holds) => this.#show(holds ?? []), (error) => app.showError("holds", app.freshness.stale ? null : error));
  }

  #show(holds) {
    this.element.hidden = holds.length === 0;
    redraw(this.element, holds.length > 0 && h("details", { class: "history holds", open: !narrow.matches },
      h("summary", null, `${holds.length} maintenance ${holds.length === 1 ? "hold" : "holds"}`),
      table("Holds", ["Hold on", ["Reason", "wide"], ["Until", "wide"], "Action"], holds.map((hold) => [hold.ID, hold.Reason, hold.Until ? new Date(hold.Until).toLocaleString() : "no end",
        h("button", { type: "button", class: "write", disabled: !access.writable, click: () => lift(hold) }, "Lift")]))));
  }

  close() { this.#stop.abort(); }
}

async function lift(hold) {
  if (!await confirm("Lift this hold?", `The healthy instances with ${hold.ID} return to DNS answers.`, "Lift")) return;
  try {
    await request("/v1/holds/lift", { method: "PUT", body: JSON.stringify(hold.Selection) });
    notice("hold", "");
  } catch (error) { notice("hold", `The hold was not lifted: ${error.message}`); }
}
