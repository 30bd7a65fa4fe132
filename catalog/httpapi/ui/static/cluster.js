// The cluster's servers, and the agent that serves this page.

import { retryDelay, get, sleep } from "./api.js";
import { datacenter } from "./datacenter.js";
import { badge, facts, h, redraw, table, time } from "./dom.js";
import { sourceTable } from "./sources.js";

const pollMs = 3000; // ms between two polls; these values have no blocking query

export function clusterPage(app) {
  const stop = new AbortController();
  const body = h("div");
  let drawn = "";

  async function poll() {
    const [self, raft, health, members, sources] = await Promise.all([
      get("/v1/agent/self", stop.signal),
      get("/v1/operator/raft/configuration?stale", stop.signal),
      get("/v1/operator/autopilot/state", stop.signal).catch((error) => ({ failure: error.message })),
      get("/v1/agent/members", stop.signal),
      get("/v1/agent/sources", stop.signal),
    ]);
    const groups = datacenter ? [] : histories(members);
    const fingerprint = JSON.stringify([self.Stats.raft, self.Stats.catalog, self.Stats.serf_lan, self.Datacenters, raft, health, groups, sources]);
    if (fingerprint !== drawn) redraw(body, show(app, self, raft, health, groups, sources));
    drawn = fingerprint;
  }
  (async () => {
    while (!stop.signal.aborted) {
      let failure = null;
      try {
        if (!document.hidden) await poll();
      } catch (error) { failure = error; }
      if (!stop.signal.aborted) app.showError("cluster", failure);
      await sleep(retryDelay(failure, pollMs), stop.signal);
    }
  })();
  return { title: "Cluster", element: h("section", null, h("h1", null, "Cluster"),
    h("p", null, h("a", { href: "docs/runbook.md", target: "_blank" }, "Runbook: symptoms and fixes")), body), close: () => stop.abort(), update() {} };
}

// histories groups the live servers by the history of their data, as `muster members` does.
function histories(members) {
  const groups = new Map();
  for (const m of members) {
    if (m.Tags.history && m.Status === 1) groups.set(m.Tags.history, [...groups.get(m.Tags.history) ?? [], m.Name]);
  }
  return [...groups].map(([id, names]) => `${names.sort().join(", ")} (${id})`).sort();
}

function show(app, self, raft, health, groups, sources) {
  const { catalog = {}, raft: own = {}, consul = {}, serf_lan: lan = {}, runtime = {} } = self.Stats;
  const others = Object.entries(self.Datacenters ?? {}).sort();
  const leader = raft.Servers.find((s) => s.Leader);
  const top = Math.max(...raft.Servers.map((s) => health.Servers?.[s.ID]?.LastIndex ?? s.LastIndex ?? 0));
  return [
    groups.length > 1 && h("p", { role: "alert" }, badge("critical", "different data"), ` Servers hold different data: ${groups.join("; ")}. Run "muster doctor", or see the runbook.`),
    h("div", { class: "cards" },
      card("Leader", leader ? leader.Node : "none", leader ? leader.Address : "The cluster refuses writes", leader ? "passing" : "critical"),
      card("Servers", `${raft.Servers.length}`, ...faultTolerance(health)),
      !datacenter && card("Catalog index", catalog.index, `on this agent, ${self.Config.NodeName}`),
      !datacenter && card("Catalog age", catalog.age, "since this agent's catalog was last current", catalog.ready === "true" ? "passing" : "warning"),
      !datacenter && card("Members", lan.alive, `alive; ${lan.failed} failed, ${lan.left} left`, lan.failed === "0" ? "passing" : "critical")),
    h("h2", null, "Raft peers"),
    table("Raft peers", ["Node", "Health", "Role", ["Address", "wide"], ["Last contact", "wide"], ["Last index", "wide"], "Behind", ["Version", "wide"]], raft.Servers.map((s) => {
      const at = health.Servers?.[s.ID];
      const index = at?.LastIndex ?? s.LastIndex;
      return [h("a", { href: app.link("nodes", s.Node) }, s.Node), at ? badge(at.Healthy ? "passing" : "critical", at.Healthy ? "healthy" : "unhealthy") : "",
        `${s.Leader ? "leader" : "follower"}${s.Voter ? "" : ", non-voter"}`, s.Address, at?.LastContact ?? "", String(index ?? ""), String(top - (index ?? top)), at?.MusterVersion ?? ""];
    })),
    others.length > 0 && h("h2", null, "Other datacenters"),
    others.length > 0 && table("Other datacenters", ["Datacenter", "State", "Unreachable", "Age of the local copy", "Servers alive"], others.map(([name, at]) => [
      name, badge(at.LostSince ? "critical" : "passing", at.LostSince ? "unreachable" : "reachable"), at.LostSince ? time(at.LostSince, "for") : "",
      at.CopyAge || "no copy", at.Servers ? `${at.Alive} of ${at.Servers}` : ""])),
    h("h2", null, "Sources of this agent's services"),
    sourceTable(sources),
    h("h2", null, "This agent"),
    facts([["Node", h("a", { href: app.link("nodes", self.Config.NodeName) }, self.Config.NodeName)], ["Datacenter", self.Config.Datacenter], ["Role", self.Config.Server ? "server" : "client"], ["Version", self.Config.MusterVersion],
      ["Raft state", own.state], ["Term", own.term], ["Commit index", own.commit_index], ["Applied index", own.applied_index], ["Last snapshot", own.last_snapshot_index],
      ["Disk stalled", own.disk_stalled], ["Datacenters", consul.known_datacenters], ["Uptime", runtime.uptime], ["Go", runtime.version]]),
  ];
}

// faultTolerance describes how many servers can fail before writes stop.
function faultTolerance({ failure, Healthy, FailureTolerance }) {
  if (failure) return [failure, "warning"];
  if (!FailureTolerance) return ["No spare server: one failure stops writes", "warning"];
  return [FailureTolerance === 1 ? "1 can fail" : `${FailureTolerance} can fail`, Healthy ? "passing" : "warning"];
}

function card(title, value, text, status) {
  return h("div", { class: "card" }, h("h3", null, title), h("p", { class: "value" }, status && badge(status, ""), value ?? "–"), h("p", { class: "dim" }, text));
}
