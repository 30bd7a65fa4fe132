// The form that takes the place of the services and nodes while the page needs a token to show any.

import { access, request } from "./api.js";
import { h } from "./dom.js";
import { hasToken, submitToken, tokenCommand } from "./token.js";

const timeoutMs = 5000;

/**
 * isLocked reports whether the page has no token, and ACLs hide the whole catalog from it.
 *
 * An empty catalog does not prove that: a new cluster has no nodes until it has a leader. So the agent is asked.
 * If it does not say, the usual pages appear, and they report what is wrong.
 *
 * @param {import("./catalog.js").Catalog} catalog
 * @returns {Promise<boolean>}
 */
export async function isLocked(catalog) {
  if (hasToken || catalog.nodes.size > 0) return false;

  const body = JSON.stringify([{ Resource: "node", Access: "read", Segment: "" }]);
  try {
    const response = await request("/v1/internal/acl/authorize", { method: "POST", body, signal: AbortSignal.timeout(timeoutMs) });
    const [{ Allow }] = await response.json();
    return !Allow && catalog.nodes.size === 0;
  } catch (error) {
    // The question is a POST, which allow_write_http_from refuses. The catalog's own replies then tell of ACLs.
    return error.status === 403 && access.hidden && catalog.nodes.size === 0;
  }
}

/**
 * signInPage asks for a token. The address stays, so a link still leads to its page afterwards.
 *
 * @returns {{title: string, element: HTMLElement, focus: () => void, update: () => void, close: () => void}}
 */
export function signInPage() {
  const secret = h("input", { type: "password", id: "sign-in-secret", autocomplete: "off", spellcheck: "false", required: true });
  const problem = h("p", { class: "bad", role: "alert" });

  /** @param {SubmitEvent} event */
  function submit(event) {
    event.preventDefault();
    problem.textContent = submitToken(secret.value);
  }

  const form = h("form", { class: "card edit", submit },
    h("h1", null, "Sign in"),
    h("p", null, hasToken ? "This needs another token." : "This cluster shows its services and nodes only with a token."),
    h("label", { for: secret.id }, "Secret ID of your token"),
    secret,
    problem,
    h("button", { type: "submit", class: "primary" }, "Sign in"),
    h("p", { class: "dim" }, "On the first server, this command prints a token as its SecretID:"),
    h("pre", null, tokenCommand),
    h("p", { class: "dim" }, "The token is forgotten when you close this tab."));

  return {
    title: "Sign in",
    element: h("section", { class: "sign-in" }, form),
    focus: () => secret.focus(),
    update() {},
    close() {},
  };
}
