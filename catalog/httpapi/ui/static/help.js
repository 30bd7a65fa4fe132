// Keyboard shortcuts.

import { access } from "./api.js";
import { h } from "./dom.js";

const keys = [["/", "filter, or the DNS name"], ["j k", "next and previous row"], ["Enter", "open the row"], ["u", "one level up"], ["1 … 6", "services, nodes, key/value, sessions, DNS, cluster"], ["7", "access"], ["Esc", "leave a field or a dialog"], ["?", "this help"]];

export function helpDialog() {
  const box = h("dialog", { "aria-labelledby": "help-title" }, h("h2", { id: "help-title" }, "Keyboard shortcuts"),
    h("dl", { class: "keys" }, keys.filter(([key]) => access.acl || key !== "7").map(([key, text]) => h("div", null, h("dt", null, key.split(" ").map((k) => (k === "…" ? " … " : h("kbd", null, k)))), h("dd", null, text)))),
    h("p", null, h("a", { href: "docs/fix/runbook.md", target: "_blank" }, "Runbook: symptoms and fixes")),
    h("div", { class: "actions" }, h("button", { type: "button", autofocus: true, click: () => box.close() }, "Close")));
  box.addEventListener("close", () => box.remove());
  document.body.append(box);
  box.showModal();
}
