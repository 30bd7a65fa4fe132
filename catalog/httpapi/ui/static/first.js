// The hint that is shown while no service is registered.

import { access } from "./api.js";
import { h } from "./dom.js";

// firstService explains how to register a service, if only the servers' own service exists. If even that is missing,
// the token lacks permissions.
export function firstService(services) {
  if (access.hidden || services.size !== 1 || !services.has("consul")) return "";
  return h("div", { class: "card" }, h("h2", null, "No services yet"),
    h("p", null, "Register one on the node where it runs:"),
    h("pre", null, "muster services register -name web -port 8080"),
    h("p", null, "Or write it to a file in the agent's configuration directory, with a check, and run ", h("code", null, "muster reload"), ":"),
    h("pre", null, '{"service": {"name": "web", "port": 8080,\n  "check": {"tcp": "127.0.0.1:8080", "interval": "5s"}}}'));
}
