// The cluster's servers, and the agent that serves this page.

import { retryDelay, get, sleep } from "./api.js";
import { datacenter } from "./datacenter.js";
import { badge, h, redraw, table, time } from "./dom.js";
import { duration, memberStatus, notReporting } from "./health.js";
import { hostName, nodeLink } from "./host-name.js";
import { sourceTable } from "./sources.js";
import { agentFacts, agentProblems } from "./this-agent.js";

const pollMs = 3000; // ms between two polls; these values have no blocking query
const patienceMs = 2000;
const noAnswer = "No server has answered yet.";

export function clusterPage(app) {
  const stop = new AbortController();
  const body = h("div");
  let drawn = "", failure = noAnswer;

  const ask = (path) => get(path, stop.signal).catch((error) => {
    if (error.byToken) throw error;
    return { failure: error.message };
  });

  async function poll() {
    const [self, members, sources] = await Promise.all(["/v1/agent/self", "/v1/agent/members", "/v1/agent/sources"].map((path) => get(path, stop.signal)));
    const local = datacenter ? [] : members;
    // A request for dead servers takes seconds to fail. Meanwhile the page shows what this agent knows by itself.
    const slow = setTimeout(() => {
      drawn = "";
      redraw(body, show(app, self, { failure }, {}, local, sources));
    }, patienceMs);
    const raft = await ask("/v1/operator/raft/configuration?stale").finally(() => clearTimeout(slow));
    failure = raft.failure ?? noAnswer;
    const health = raft.Servers?.some((s) => s.Leader) ? await ask("/v1/operator/autopilot/state") : {};
    const fingerprint = JSON.stringify([self.Stats.raft, self.Stats.catalog, self.Datacenters, raft, health, local, sources]);
    if (fingerprint !== drawn) redraw(body, show(app, self, raft, health, local, sources));
    drawn = fingerprint;
  }
  (async () => {
    while (!stop.signal.aborted) {
      const error = document.hidden ? null : await poll().catch((reason) => reason);
      if (!stop.signal.aborted) app.showError("cluster", error);
      await sleep(retryDelay(error, pollMs), stop.signal);
    }
  })();
  return { title: "Cluster", element: h("section", null, h("h1", null, "Cluster"),
    h("p", null, h("a", { href: "docs/fix/runbook.md", target: "_blank" }, "Runbook: symptoms and fixes")), body), close: () => stop.abort(), update() {} };
}

// histories groups the live servers by the history of their data, as `muster members` does.
function histories(members) {
  const groups = new Map();
  for (const m of members) {
    if (m.Tags.history && memberStatus(m) === "alive") groups.set(m.Tags.history, [...groups.get(m.Tags.history) ?? [], m.Name]);
  }
  return [...groups].map(([id, names]) => `${names.sort().join(", ")} (${id})`).sort();
}

// serversOf returns the raft peers, or the servers in gossip if no server has answered. Each has its gossip status, and
// what the leader knows about it.
function serversOf(raft, health, members) {
  const peers = raft.Servers ?? members.filter((m) => m.Tags.role === "consul" && memberStatus(m) !== "left").map((m) => ({ Node: m.Name, Address: m.Addr }));
  return peers.map((s) => {
    const member = members.find((m) => m.Tags.id === s.ID || m.Name === s.Node), byLeader = health.Servers?.[s.ID];
    return { ...s, byLeader, status: member ? memberStatus(member) : byLeader?.NodeStatus ?? "unknown", index: byLeader?.LastIndex || s.LastIndex, version: byLeader?.MusterVersion ?? member?.Tags.muster };
  }).sort((a, b) => a.Node.localeCompare(b.Node));
}

function healthBadge({ byLeader, status }) {
  if (!byLeader || status === "failed" || status === "left") return badge(status);
  return byLeader.Healthy ? badge("passing", "healthy") : badge("critical", "unhealthy");
}

// roleOf calls a server a follower only while a leader confirms that it follows.
function roleOf({ Leader, Voter, byLeader, status }) {
  if (Leader) return "leader";
  if (Voter === undefined) return "unknown";
  if (!Voter) return "non-voter";
  return byLeader?.Healthy && status !== "failed" ? "follower" : "voter";
}

function show(app, self, raft, health, members, sources) {
  const { catalog = {}, serf_lan: lan = {} } = self.Stats;
  const others = Object.entries(self.Datacenters ?? {}).sort();
  const servers = serversOf(raft, health, members), leader = servers.find((s) => s.Leader), groups = histories(members);
  const top = Math.max(...servers.map((s) => s.index ?? 0));
  return [
    groups.length > 1 && h("p", { role: "alert" }, badge("critical", "different data"), ` Servers hold different data: ${groups.join("; ")}. Run "muster doctor", or see the runbook.`),
    agentProblems(self),
    h("div", { class: "cards" },
      leader ? card("Leader", hostName(leader.Node), leader.Address, "passing") : card("Leader", raft.failure ? "unknown" : "none", raft.failure ?? "The cluster refuses writes", "critical"),
      serverCard(servers, health),
      !datacenter && card("Catalog age", duration(catalog.age), "since this agent's catalog was last current", catalog.ready === "true" && !app.freshness.stale ? "passing" : "warning"),
      !datacenter && memberCard(lan, notReporting(members))),
    h("h2", null, "Raft peers"),
    table("Raft peers", ["Node", "Health", "Role", ["Address", "wide"], ["Last contact", "wide"], ["Log", "wide"], ["Version", "wide"]], servers.map((s) => [
      nodeLink(app, s.Node), healthBadge(s), roleOf(s), s.Address, duration(s.byLeader?.LastContact),
      leader && s.index ? lagText(top - s.index) : "", s.version ?? ""])),
    others.length > 0 && h("h2", null, "Other datacenters"),
    others.length > 0 && table("Other datacenters", ["Datacenter", "State", ["Age of the local copy", "wide"], ["Servers alive", "wide"]], others.map(([name, at]) => [
      name, at.LostSince ? [badge("critical", "unreachable"), " ", time(at.LostSince, "for")] : badge("passing", "reachable"),
      duration(at.CopyAge) || "no copy", at.Servers ? `${at.Alive} of ${at.Servers}` : ""])),
    h("h2", null, "Sources of this agent's services"),
    sourceTable(sources),
    h("h2", null, "This agent"),
    agentFacts(app, self, servers),
  ];
}

// memberCard counts the members, and names the first few of those that reach no server.
function memberCard({ alive, failed, left }, silent) {
  const names = silent.slice(0, 3).join(", ") + (silent.length > 3 ? ", …" : "");
  const remarks = [
    silent.length > 0 && `${silent.length} not reporting (${names})`,
    Number(failed) > 0 && `${failed} failed`,
    Number(left) > 0 && `${left} left`,
  ].filter(Boolean);

  const text = remarks.length > 0 ? `alive; ${remarks.join(", ")}` : "alive";
  if (failed !== "0") return card("Members", alive, text, "critical");
  return card("Members", alive, text, silent.length > 0 ? "warning" : "passing");
}

// lagText says how many entries of the raft log a server lacks.
function lagText(entries) {
  if (entries === 0) return "up to date";
  return `${entries} ${entries === 1 ? "entry" : "entries"} behind`;
}

// serverCard shows how many servers are alive, and what that means for writes.
function serverCard(servers, health) {
  const alive = servers.filter((s) => s.status === "alive").length, [text, status] = faultTolerance(servers, health);
  if (alive === servers.length || servers.some((s) => s.status === "unknown")) return card("Servers", servers.length || "unknown", text, status);
  return card("Servers", `${alive} of ${servers.length}`, `alive; ${text}`, status);
}

// faultTolerance describes how many servers can fail before writes stop.
function faultTolerance(servers, { failure, Healthy, FailureTolerance }) {
  const voters = servers.filter((s) => s.Voter).length;
  if (!servers.some((s) => s.Leader)) return [voters ? `an election needs ${Math.floor(voters / 2) + 1} of ${voters} voters` : "none answers", "critical"];
  if (failure) return [failure, "warning"];
  if (!FailureTolerance) return ["no spare server: one failure stops writes", "warning"];
  return [`${FailureTolerance} can fail`, Healthy ? "passing" : "warning"];
}

function card(title, value, text, status) {
  return h("div", { class: "card" }, h("h2", null, title), h("p", { class: "value" }, status && badge(status, ""), value ?? "–"), h("p", { class: "dim" }, text));
}
