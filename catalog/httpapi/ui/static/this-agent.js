// What the page Cluster says about the agent that serves it.

import { detailsSection } from "./details.js";
import { facts, h } from "./dom.js";
import { duration } from "./health.js";
import { nodeLink } from "./host-name.js";

/**
 * agentProblems returns a line for each fault of this server's raft log, and usually none.
 *
 * @param {{Config: object, Stats: object}} self the reply of /v1/agent/self
 * @returns {HTMLElement[]}
 */
export function agentProblems({ Stats: { raft = {} } }) {
  const problems = [
    raft.disk_stalled === "true" && "A write to this server's disk is overdue, so it has disconnected from the other servers.",
    raft.disk_full && `This server's disk is full: ${raft.disk_full}`,
    raft.failure && `Raft has failed on this server: ${raft.failure}`,
  ];

  return problems.filter(Boolean).map((text) => h("p", { class: "hotspot problem", role: "alert", key: text }, text));
}

/**
 * agentFacts describes the agent. Its section "Details" also has the IDs and indexes of all servers.
 *
 * @param {object} app
 * @param {{Config: object, Stats: object}} self
 * @param {{Node: string, ID?: string, index?: number}[]} servers
 * @returns {HTMLElement[]}
 */
export function agentFacts(app, { Config, Stats }, servers) {
  const { catalog = {}, raft = {}, runtime = {} } = Stats;

  return [
    facts([
      ["Node", nodeLink(app, Config.NodeName)],
      ["Datacenter", Config.Datacenter],
      ["Role", Config.Server ? "server" : "client"],
      ["Version", Config.MusterVersion],
      ["Running for", duration(runtime.uptime)],
    ]),
    detailsSection([
      ["Node ID", Config.NodeID],
      ["Catalog index", catalog.index],
      ["Raft state", raft.state],
      ["Raft term", raft.term],
      ["Commit index", raft.commit_index],
      ["Applied index", raft.applied_index],
      ["Snapshot index", raft.last_snapshot_index === "0" ? "" : raft.last_snapshot_index],
      ["Go version", runtime.version],
      ...servers.flatMap((s) => [[`Raft ID of ${s.Node}`, s.ID], [`Last index of ${s.Node}`, s.index || ""]]),
    ]),
  ];
}
