// Checks with their outputs and their history.

import { find, get, path } from "./api.js";
import { datacenter } from "./datacenter.js";
import { badge, h, preformatted, redraw, time } from "./dom.js";
import { order, rewordFlaky, statusOf } from "./health.js";

const maxTransitions = 20;

// checkStates returns the agent's own state of its checks by ID, or null for another node. Outputs reach the
// catalog later than statuses do.
export async function checkStates(app, node) {
  const self = await app.self();
  if (datacenter || self.Config.NodeName.toLowerCase() !== node.toLowerCase()) return null;
  return new Map((await get("/v1/agent/checks/standing")).map((s) => [s.CheckID, s]));
}

// checkList shows checks, worst first. known is the result of checkStates, and unobserved that of Answers.unobservedOn.
export function checkList(app, checks, known, unobserved) {
  if (checks.length === 0) return h("p", { class: "empty" }, "No checks. DNS always includes it.");
  const rows = checks.map((c) => ({ check: c, status: statusOf(c), name: c.Name || c.CheckID })).sort(order);
  return h("ul", { class: "checks" }, rows.map(({ check, status, name }) => {
    const now = known?.get(check.CheckID), output = now?.Status === check.Status ? now.Output : check.Output;
    return h("li", { class: `check ${status}`, key: `${check.Node}/${check.CheckID}` },
      h("p", { class: "line" }, badge(status), h("strong", null, name),
        h("span", { class: "dim" }, [check.Type, check.Interval && `every ${check.Interval}`, check.ServiceID ? "" : "node check"].filter(Boolean).join(" · "))),
      unobservedLine(unobserved.find((c) => c.CheckID === check.CheckID)),
      output && preformatted(rewordFlaky(output)),
      check.Notes && h("p", { class: "dim" }, check.Notes),
      now && stateLine(app, check, now),
      history(app, check));
  }));
}

// checkIDs returns the IDs of checks with their labels, for detailsSection.
export function checkIDs(checks) {
  const registered = checks.filter((check) => check.CheckID !== "serfHealth");
  return registered.map((check) => [`ID of the check "${check.Name || check.CheckID}"`, check.CheckID]);
}

function unobservedLine(check) {
  return check && h("p", { class: "bad" }, `No agent probes this check, so it keeps its status: ${check.Why}.`);
}

// tagCheckList shows the checks of an instance's tag rules, as the agent's explanation of a name has them.
export function tagCheckList(tagChecks) {
  return h("ul", { class: "checks tag-checks" }, tagChecks.map(({ Tag, Check }) =>
    h("li", { class: "check", key: Tag },
      h("p", { class: "line" }, badge(Check.Status), h("strong", null, `tag ${Tag}`)),
      Check.Output && preformatted(rewordFlaky(Check.Output)),
      h("p", { class: "dim" }, `${Check.Status} `, time(Check.Since, Check.OrBefore ? "atLeast" : "for"),
        ". This check decides only about the tag."))));
}

// stateLine says what a check's own agent knows. The line stays while the two statuses differ briefly, so the page does not jump.
function stateLine(app, check, now) {
  const agrees = now.Status === check.Status;
  if (!agrees && app.freshness.stale) return h("p", null, "On its agent this check is ", badge(now.Status), ". The catalog does not have that yet.");
  return h("p", { class: "dim" }, `${statusOf(check)} `, agrees && time(now.Since, now.OrBefore ? "atLeast" : "for"));
}

// history loads a check's status changes while it is open.
function history(app, check) {
  async function load({ currentTarget: box }) {
    if (!box.open) return;
    redraw(box.lastChild, await transitionsOf(app, check).then(([transitions, none]) => show(transitions, none), (error) => error.message));
  }
  return h("details", { class: "history", toggle: load, redraw: load }, h("summary", null, "History"), h("div"));
}

// transitionsOf returns a check's last status changes, newest first, and the message to show if there are none. The
// agent has the history of its own checks. For others, only the changes that this page has seen are known.
async function transitionsOf(app, check) {
  const self = await app.self();
  if (!datacenter && self.Config.NodeName.toLowerCase() === check.Node.toLowerCase() && check.CheckID !== "serfHealth") {
    const known = await find(`${path("/v1/agent/check/", check.CheckID)}/history`);
    if (known) return [known.reverse(), "No change since the agent started."];
  }
  const seen = app.catalog.seen.filter((s) => s.node === check.Node && s.id === check.CheckID);
  return [seen, `No change since this page was opened. For more, open the UI of the agent on ${check.Node}.`];
}

function show(transitions, none) {
  if (transitions.length === 0) return h("p", { class: "dim" }, none);
  return h("ol", { class: "turns" }, transitions.slice(0, maxTransitions).map((t) => h("li", null, time(t.At), " ", badge(t.From), " → ", badge(t.To), " ", h("span", { class: "dim" }, rewordFlaky(t.Reason)))));
}
