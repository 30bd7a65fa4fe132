// The mark at the top, and the line below it, which say whether the page shows the present.

import { datacenter } from "./datacenter.js";
import { clock, h, notice } from "./dom.js";

// stateOf returns the state of the mark, its text, and the parts of an explanation if something is wrong.
function stateOf(catalog, freshness) {
  if (catalog.refusal) return ["lost", "not live", [catalog.refusal]];
  if (catalog.state === "lost") {
    const lacking = catalog.failure ? "No update" : "No contact with the agent";
    return ["lost", "not live", catalog.loaded && [`${lacking} since ${clock(catalog.heard)}. This data is old. ${catalog.failure}`]];
  }
  if (catalog.state === "wait" || freshness.state === "wait") return ["wait", "connecting"];
  if (freshness.state === "current") return ["live", "live"];
  if (freshness.state === "unknown") return ["stale", "not live", ["The agent does not say whether its data is current."]];
  const leaderless = freshness.state === "leaderless";
  const cause = leaderless ? `This agent knows no leader${datacenter && ` in ${datacenter}`}, so writes fail.` : "The agent's copy of the catalog is out of date.";
  return ["stale", leaderless ? "no leader" : "not live", [`${cause} The data is from ${clock(freshness.since)}. `,
    h("a", { href: "#/cluster" }, "Cluster"), " · ", h("a", { href: `docs/fix/runbook.md#${leaderless ? "musternoleader" : "musterstale"}`, target: "_blank" }, "Runbook")]];
}

// showLive keeps the mark and the line up to date.
export function showLive(mark, catalog, freshness) {
  let shown = "";
  const update = () => {
    const [state, text, why] = stateOf(catalog, freshness), fingerprint = JSON.stringify([state, text, why?.[0]]);
    if (fingerprint === shown) return; // a line that the user has closed stays closed
    shown = fingerprint;
    mark.dataset.state = state;
    mark.textContent = text;
    mark.title = state === "live" ? "Changes appear at once." : why?.[0] ?? "";
    notice("live", why && h("span", null, why));
    document.body.classList.toggle("old", state === "lost");
  };
  catalog.addEventListener("state", update);
  freshness.addEventListener("poll", update);
}
