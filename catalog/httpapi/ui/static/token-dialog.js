// The dialog that sets the token and shows which one is in use.

import { get } from "./api.js";
import { h } from "./dom.js";
import { hasToken, storeToken, submitToken, tokenSource } from "./token.js";

// mayReload is asked before the token changes, because that reloads the page.
export function tokenDialog(mayReload) {
  const secret = h("input", { type: "password", id: "secret", autocomplete: "off", spellcheck: "false", required: true, autofocus: true });
  const whose = h("p", { class: "dim", role: "status" }, hasToken ? "" : "This page has no token. It shows what anyone may see.");
  const use = (event) => {
    event.preventDefault();
    whose.textContent = submitToken(secret.value, mayReload);
  };
  const box = h("dialog", { "aria-labelledby": "token-title" }, h("h2", { id: "token-title" }, "Token"), whose,
    h("form", { class: "edit", submit: use }, h("label", { for: "secret" }, "Secret ID"), secret,
      h("p", { class: "dim" }, `${tokenSource} The token is forgotten when you close this tab.`),
      h("div", { class: "actions" },
        hasToken && h("button", { type: "button", class: "danger", click: () => mayReload() && storeToken("") }, "Remove token"),
        h("button", { type: "button", click: () => box.close() }, "Cancel"),
        h("button", { type: "submit", class: "primary" }, "Use"))));
  box.addEventListener("close", () => box.remove());
  document.body.append(box);
  box.showModal();
  if (hasToken) {
    get("/v1/acl/token/self").then((t) => { whose.textContent = `This page uses the token "${t.Description || t.AccessorID}".`; }, (error) => { whose.textContent = error.message; });
  }
}
