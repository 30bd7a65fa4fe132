// Turns the events of the timeline into spans of health. It does not depend on the DOM.
//
// A span is {from, to, status, why}, with times in ms. Its status is a health status, "absent" (not registered) or
// "unknown". It is "conflict" while a healthy instance claims an exclusive tag without having it. A whole service can
// also be "impaired".

import { conflictsOf } from "./conflicts.js";
import { healthOf, healthyOf, rewordFlaky } from "./health.js";

// subjectKey identifies an instance, or a node if id is empty.
export function subjectKey(node, id) { return JSON.stringify([node.toLowerCase(), id]); }

// rowsOf returns {node, id, service, status, spans} for each instance or node that is registered now or has events.
// present lists those that are registered, as {node, id, service, status, contested}; see conflictsOf for the last.
// The spans cover from..to without holes.
export function rowsOf(history, present, from, to) {
  const rows = new Map(present.map((p) => [subjectKey(p.node, p.id), { ...p, events: [] }]));
  const shared = []; // gaps that may concern several rows
  for (const [order, event] of history.Events.entries()) {
    const e = { ...event, order, at: Date.parse(event.Time) }, id = e.Kind === "instance" ? e.Name ?? "" : "";
    if (e.Node && (e.Kind === "node" || id)) {
      const key = subjectKey(e.Node, id);
      if (!rows.has(key)) rows.set(key, { node: e.Node, id, service: e.Service ?? "", status: "absent", events: [] });
      rows.get(key).events.push(e);
    } else if (e.Action === "gap") shared.push(e);
  }
  const begins = Date.parse(history.Begins), ends = Date.parse(history.Ends);
  return [...rows.values()].map(({ events, ...row }) => {
    const all = [...events, ...shared.filter((gap) => concerns(gap, row))].sort((a, b) => a.order - b.order);
    const unknown = [[-Infinity, begins], [ends, Infinity], ...all.filter((e) => e.Action === "gap").map((gap) => [startOf(gap), gap.at])];
    const known = conflictsOf(all, row.contested).reduce(paintConflict, spansOf(all, row.status, from, to));
    return { ...row, spans: unknown.reduce((spans, [a, b]) => paint(spans, a, b, "unknown"), known) };
  });
}

// paintConflict covers only healthy spans, because an instance that fails or is in maintenance is nobody's rival.
function paintConflict(spans, { from, to, tag }) {
  const why = `claims the tag "${tag}" without having it`;
  const isHealthy = ({ status }) => status === "passing" || status === "warning";
  return spans.flatMap((span) => (isHealthy(span) ? paint([span], from, to, "conflict", why) : span));
}

function startOf(gap) { return gap.From ? Date.parse(gap.From) : -Infinity; }

function concerns(gap, row) {
  const names = (wanted, name) => !wanted || wanted.toLowerCase() === name.toLowerCase();
  return gap.Kind === "cluster" || gap.Kind === (row.id ? "instance" : "node") && names(gap.Node, row.node) && names(gap.Service, row.service);
}

// spansOf reads the status between two events from either of them. Before a gap with a start, later events tell it too,
// because the server records the net changes after such a gap.
function spansOf(events, present, from, to) {
  const spans = [];
  let at = from, status = "unknown", why = ""; // what the previous event left
  const add = (until) => {
    until = Math.min(until, to);
    if (until > at) spans.push({ from: at, to: at = until, status, why });
  };
  for (const e of events) {
    if (e.From && status === "unknown") continue;
    if (e.Action !== "gap") [status, why] = [e.Was?.Status ?? "absent", e.Was?.Why ?? ""];
    add(e.at);
    [status, why] = e.Action === "gap" ? ["unknown", ""] : [e.Status || "absent", e.Status === "passing" ? "" : rewordFlaky(e.Detail)];
  }
  if (status === "unknown") status = present;
  add(to);
  return spans;
}

// paint returns the spans with another status between from and to. It joins neighbours that are alike.
function paint(spans, from, to, status, why = "") {
  const out = [];
  const add = (span) => {
    if (span.to <= span.from) return;
    const last = out.at(-1);
    if (last?.status === span.status && last.why === span.why) last.to = span.to;
    else out.push(span);
  };
  for (const s of spans) {
    add({ ...s, to: Math.min(s.to, from) });
    add({ from: Math.max(s.from, from), to: Math.min(s.to, to), status, why });
    add({ ...s, from: Math.max(s.from, from, to) });
  }
  return out;
}

// serviceSpans sums up the rows of one service. It rates each moment as the page's heading rates the present.
export function serviceSpans(history, rows, from, to) {
  const outages = history.Events.filter((e) => e.Kind === "service" && e.Action === "no healthy instance")
    .map((e) => ({ from: Date.parse(e.Time), to: Date.parse(e.Until ?? history.Ends), status: "outage" }));
  const changes = [...rows.flatMap((r) => r.spans), ...outages]
    .flatMap((s) => [{ at: s.from, status: s.status, by: 1 }, { at: s.to, status: s.status, by: -1 }])
    .sort((a, b) => a.at - b.at);

  const counts = { passing: 0, warning: 0, critical: 0, conflict: 0, maintenance: 0, absent: 0, unknown: 0, outage: 0 };
  const spans = [];
  const extend = (until) => {
    const last = spans.at(-1);
    const start = last?.to ?? from;
    if (until <= start) return;

    const status = serviceStatus(counts);
    if (last?.status === status) last.to = until;
    else spans.push({ from: start, to: until, status, why: "" });
  };

  for (const change of changes) {
    extend(Math.min(change.at, to));
    counts[change.status] += change.by;
  }
  extend(to);
  return spans;
}

// serviceStatus rates one moment by the number of rows in each status. counts.outage is above 0 if the servers have
// recorded that no instance was healthy. They also record that while all instances are in maintenance.
function serviceStatus(counts) {
  // A conflict outranks "impaired", because the heading calls such a service critical.
  if (counts.conflict > 0) return counts.outage > 0 ? "critical" : "conflict";

  const inMaintenance = counts.maintenance > 0 && healthyOf(counts) + counts.critical + counts.unknown === 0;
  if (inMaintenance) return "maintenance";
  if (counts.outage > 0) return "critical";
  if (healthyOf(counts) > 0) return healthOf(counts);
  if (counts.unknown > 0) return "unknown";
  if (counts.critical > 0) return "critical";
  return counts.absent > 0 ? "absent" : "unknown";
}

// totals returns the time in ms that the spans spend in each status.
export function totals(spans) {
  const sums = { critical: 0, conflict: 0, impaired: 0, maintenance: 0, warning: 0, passing: 0, absent: 0, unknown: 0 };
  for (const s of spans) sums[s.status] += s.to - s.from;
  return sums;
}
