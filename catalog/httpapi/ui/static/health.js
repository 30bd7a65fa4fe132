// Health and formatting logic that does not depend on the DOM.

const ranks = ["passing", "warning", "critical", "maintenance"];

// statusOf returns a check's status. Maintenance is a critical check with a reserved ID.
export function statusOf(check) {
  const maintenance = check.CheckID === "_node_maintenance" || check.CheckID.startsWith("_service_maintenance:");
  return maintenance ? "maintenance" : check.Status;
}

// worst returns the worst of the statuses, or "passing" if there are none.
export function worst(statuses) {
  return statuses.reduce((a, b) => (ranks.indexOf(b) > ranks.indexOf(a) ? b : a), "passing");
}

// worse returns the check with the worse status, or the first if they are equal. Either may be missing.
export function worse(a, b) {
  if (!a || !b) return a ?? b;
  return ranks.indexOf(statusOf(b)) > ranks.indexOf(statusOf(a)) ? b : a;
}

// answersOf returns the number of instances in DNS answers: those that pass or warn.
export function answersOf(counts) { return counts.passing + counts.warning; }

// healthOf rates a service by its DNS answers. It is critical if they have no instance, and a warning if some instance
// is critical or warns.
export function healthOf(counts) {
  if (answersOf(counts) === 0 && counts.critical + counts.maintenance > 0) return "critical";
  if (counts.critical + counts.warning > 0) return "warning";
  return counts.maintenance > 0 ? "maintenance" : "passing";
}

const urgency = ["passing", "maintenance", "warning", "critical"];

// byAnswers sorts services without DNS answers first, then those with partial answers.
export function byAnswers(a, b) {
  return urgency.indexOf(b.status) - urgency.indexOf(a.status) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
}

// memberStatus returns the status of a member of gossip as a word.
export function memberStatus(member) { return ["none", "alive", "leaving", "left", "failed"][member.Status] ?? "unknown"; }

// hotspots returns up to three [node, count] of the nodes that have three or more of the critical instances, and at least a
// tenth of them. It also returns the number of all critical instances.
export function hotspots(instances) {
  const critical = instances.filter((i) => i.status === "critical"), counts = new Map();
  for (const { node } of critical) counts.set(node, (counts.get(node) ?? 0) + 1);
  return [[...counts].filter(([, n]) => n >= Math.max(3, critical.length / 10)).sort((a, b) => b[1] - a[1]).slice(0, 3), critical.length];
}

// ago formats the time between two moments.
export function ago(then, now) {
  const seconds = Math.max(0, Math.round((now - then) / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

// order sorts by status, worst first, and then by name.
export function order(a, b) {
  return ranks.indexOf(b.status) - ranks.indexOf(a.status) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
}

// address joins a host and a port. Port 0 is omitted.
export function address(host, port) {
  if (!port) return host;
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

// matches reports whether every word occurs in one of the texts.
export function matches(words, texts) {
  const all = texts.map((t) => t.toLowerCase());
  return words.toLowerCase().split(/\s+/).every((w) => all.some((t) => t.includes(w)));
}

// roundTrip estimates the time between two coordinates in seconds, as the agents do.
export function roundTrip(a, b) {
  if (!a || !b || a.Vec.length !== b.Vec.length) return null;
  const distance = Math.hypot(...a.Vec.map((v, i) => v - b.Vec[i])) + a.Height + b.Height;
  const adjusted = distance + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : distance;
}

// milliseconds formats a number of seconds as milliseconds.
export function milliseconds(seconds) {
  return seconds === null ? "" : `${(seconds * 1000).toFixed(seconds < 0.01 ? 2 : 1)} ms`;
}
