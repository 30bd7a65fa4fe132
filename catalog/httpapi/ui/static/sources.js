// Where services come from: files, the HTTP API, containers, a running Consul, Kubernetes.

import { find, path } from "./api.js";
import { datacenter } from "./datacenter.js";
import { badge, table, time } from "./dom.js";

// sourceOf asks the agent for the source of an instance, which only the agent of its node knows.
export async function sourceOf(app, node, id) {
  if (!app.catalog.hasAgent(node) && !app.here(node)) return "catalog";

  const self = await app.self();
  if (datacenter || self.Config.NodeName.toLowerCase() !== node.toLowerCase()) return "agent";
  return (await find(path("/v1/agent/service/", id)))?.Source;
}

const texts = { file: "a config file", http: "the HTTP API", agent: "registered at its node's agent", catalog: "registered in the catalog" };

export function sourceText(source) {
  return texts[source] ?? source ?? "";
}

// sourceTable has a column for failures only if a source has one.
export function sourceTable(sources) {
  const hasFailure = sources.some((s) => s.Error);
  const titles = ["Source", "State", ["In this state", "wide"], ["Services", "wide"]];
  if (hasFailure) titles.push(["Last failure", "wide"]);

  return table("Sources", titles, sources.map((s) => [
    texts[s.Kind] ?? (s.Name && s.Name !== s.Kind ? `${s.Kind} (${s.Name})` : s.Kind),
    badge(s.Current ? "passing" : "critical", s.Current ? "current" : "not current"),
    time(s.Since, "for"),
    String(s.Services),
    ...(hasFailure ? [s.Error] : []),
  ]));
}
