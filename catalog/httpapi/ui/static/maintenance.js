// Maintenance mode, which removes a node or an instance from DNS answers.

import { access, request, path } from "./api.js";
import { h, notice, question } from "./dom.js";
import { hostName } from "./host-name.js";

const plain = /^[\w.:@%+,/-]+$/;

// quoted quotes any string as one shell word.
export function quoted(word) {
  return plain.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

// command returns the equivalent CLI command. id is an instance ID, or "" for the node.
export function command(id, on) {
  return `muster maint ${on ? "-disable" : "-enable -reason 'why'"}${id ? ` -service ${quoted(id)}` : ""}`;
}

// maintenance returns a button that toggles maintenance on the agent that serves this page. For other agents it shows
// the CLI command. A button for another target or action is a new one, without the focus.
// ownChecks is the result of checkStates. It comes before the catalog, which cannot change without a leader.
export function maintenance(app, node, id, ownChecks) {
  const checks = ownChecks ?? app.catalog.nodes.get(node.toLowerCase()).checks;
  const on = checks.has(id ? `_service_maintenance:${id}` : "_node_maintenance");
  const key = `${node}/${id}/${on}`;
  if (app.here(node)) return h("button", { key, type: "button", class: "write", disabled: !access.writable, click: () => setMaintenance(id, !on) }, on ? "End maintenance" : "Start maintenance");
  if (!app.catalog.hasAgent(node)) return "";
  return h("details", { key, class: "history" }, h("summary", null, on ? "End maintenance" : "Start maintenance"), h("p", { class: "dim" }, "Run this on ", hostName(node), ":"), h("pre", null, command(id, on)));
}

async function setMaintenance(id, on) {
  const what = id ? `Instance ${id}` : "This node";
  let reason = "";
  if (on) {
    reason = await question("Start maintenance?", `${what} leaves all DNS answers until maintenance ends.`, "Reason", "Start maintenance");
    if (reason === null) return;
  }
  try {
    await request(`${id ? path("/v1/agent/service/maintenance/", id) : "/v1/agent/maintenance"}?enable=${on}&reason=${encodeURIComponent(reason)}`, { method: "PUT" });
    notice("maintenance", "");
  } catch (error) { notice("maintenance", `Maintenance did not ${on ? "start" : "end"}: ${error.message}`); }
}
