// The list of nodes and the page of one node.

import { Answers } from "./answers.js";
import { access, follow, get, noResults, shownOf } from "./api.js";
import { causesOn } from "./catalog.js";
import { claimMark, claimReasons } from "./claims.js";
import { datacenter } from "./datacenter.js";
import { detailsSection, indexesOf } from "./details.js";
import { badge, facts, h, metadata, redraw, table, coalesce, wrapped } from "./dom.js";
import { endpoint } from "./endpoint.js";
import { byUrgency, matches, memberStatus, milliseconds, roundTrip, statusOf, worse } from "./health.js";
import { checkIDs, checkList, checkStates } from "./checks.js";
import { Holds } from "./holds.js";
import { hostName, nodeLink } from "./host-name.js";
import { maintenance } from "./maintenance.js";
import { List } from "./list.js";
import { nodeHealth, troublesOf } from "./node-health.js";
import { Timeline } from "./timeline.js";
import { toolbar } from "./toolbar.js";
import { firstLine } from "./trouble.js";

// Peers tracks the datacenter's agents and their round-trip times from the agent that serves this page.
class Peers {
  members = new Map(); // by lower-case name
  #notReporting = new Set(); // lower-case names
  #where = new Map();
  #self = "";

  constructor(app, changed) {
    this.#stop = new AbortController();
    this.#app = app;
    this.refresh = coalesce(300, async () => {
      try {
        const silent = await get("/v1/health/not-reporting?stale", this.#stop.signal);
        this.#notReporting = new Set(silent?.map((name) => name.toLowerCase()));
        this.#self = (await app.self()).Config.NodeName.toLowerCase();
        this.members = new Map((await get("/v1/agent/members", this.#stop.signal)).map((m) => [m.Name.toLowerCase(), m]));
        app.showError("members", null);
        changed();
      } catch (error) { if (!this.#stop.signal.aborted) app.showError("members", error); }
    });
    if (datacenter) return; // members and coordinates are known only for the agent's own datacenter
    this.refresh();
    follow("/v1/coordinate/nodes?stale", this.#stop.signal, (all) => {
      this.#where = new Map((all ?? []).map((e) => [e.Node.toLowerCase(), e.Coord]));
      changed();
    }, (error) => app.showError("coordinates", error));
  }

  #stop;
  #app;
  close() { this.#stop.abort(); this.refresh.stop(); }

  // state returns the gossip status of a node's agent, "not reporting", "no agent" or "unknown".
  state(node) {
    const member = this.members.get(node.toLowerCase()), { catalog, freshness } = this.#app;
    if (!freshness.stale && this.isNotReporting(node)) return "not reporting";
    if (member) return memberStatus(member);
    if (!catalog.hasAgent(node)) return "no agent";
    if (!datacenter || freshness.stale) return "unknown";
    return catalog.nodes.get(node.toLowerCase()).checks.get("serfHealth").Status === "passing" ? "alive" : "failed";
  }

  rtt(node) {
    const key = node.toLowerCase();
    return key === this.#self ? null : roundTrip(this.#where.get(this.#self), this.#where.get(key));
  }

  // isNotReporting reports whether a node's agent is alive, and reaches no server.
  isNotReporting(node) { return this.#notReporting.has(node.toLowerCase()); }

  isSelf(node) { return node.toLowerCase() === this.#self; }
}

// instanceCount shows the number of a node's instances, and their most urgent trouble. The tooltip has all troubles.
function instanceCount(node) {
  const troubles = troublesOf(node);
  if (troubles.length === 0) return String(node.instances);

  const texts = troubles.map(({ count, state }) => `${count} of ${node.instances} ${state}`);
  return h("span", { class: troubles[0].look, title: texts.join(", ") }, texts[0]);
}

// instanceStatus shows the status of an instance's checks, and says if DNS leaves it out in spite of them.
function instanceStatus({ status, whyOut, claims }) {
  return [badge(status), whyOut && h("span", { class: "bad out" }, " not in DNS"), claimMark(claims)];
}

/**
 * instanceCause gives the output of an instance's worst check, and the reason why DNS leaves the instance out.
 *
 * @param {{cause?: object, whyOut?: string}} instance
 * @returns {string}
 */
function instanceCause({ cause, whyOut }) {
  const output = cause && firstLine(cause).slice(0, 200);
  return [output, whyOut].filter(Boolean).join(" · ");
}

// detailsAndMetadata counts the keys that every agent sets for Consul's clients as details.
function detailsAndMetadata(row, checks) {
  const meta = Object.entries(row.Meta ?? {});
  const isBuiltIn = ([key]) => key.startsWith("consul-");

  return [
    detailsSection([["Node name", row.Node], ["Node ID", row.ID], ...checkIDs(checks), ...meta.filter(isBuiltIn), ...indexesOf(row)]),
    metadata("h2", Object.fromEntries(meta.filter((pair) => !isBuiltIn(pair)))),
  ];
}

const agentBadge = (state) => badge(state === "not reporting" ? "warning" : state, state);

const lostInstances = (node) => node.failing + node.out;

const byFailures = (a, b) => (a.status === b.status && lostInstances(b) - lostInstances(a)) || byUrgency(a, b);

export function nodesPage(app, route) {
  const list = new List({
    label: "Nodes", empty: "No node matches.", key: (n) => n.name,
    columns: [{ title: "Node", class: "node-name" }, { title: "Agent", class: "status wide" }, { title: "Address", class: "wide" }, { title: "Round trip", class: "number wide" }, { title: "Instances", class: "number instances" }],
    cells: (n) => [h("span", { class: "marked" }, badge(n.status, ""), nodeLink(app, n.name)), agentBadge(n.state),
      endpoint(n.address, 0), n.self ? "this agent" : milliseconds(n.rtt), instanceCount(n)],
  });
  const tools = toolbar(app, route, { placeholder: "name or address", failing: "Failing only", change: () => show() },
    h("label", null, "Sort by ", h("select", { id: "sort", change: () => show() }, h("option", { value: "status" }, "status"), h("option", { value: "rtt" }, "round trip"))));
  const sort = tools.element.querySelector("#sort");
  const peers = new Peers(app, () => show());
  const answers = new Answers(app, () => show());
  function show() {
    const all = [...app.catalog.nodes.values()].map((n) => ({
      name: n.row.Node, address: n.row.Address, ...nodeHealth(n, answers, peers.state(n.row.Node)), instances: n.instances.size,
      state: peers.state(n.row.Node), rtt: peers.rtt(n.row.Node), self: peers.isSelf(n.row.Node),
    }));
    const near = (n) => (n.self ? -1 : n.rtt ?? Infinity);
    const wanted = all.filter((n) => (!tools.failing || n.status !== "passing") && matches(tools.words, [n.name, n.address]))
      .sort(sort.value === "rtt" ? (a, b) => (near(a) === near(b) ? byUrgency(a, b) : near(a) - near(b)) : byFailures);
    const partlyHeld = all.filter((n) => n.partlyHeld).length;
    const held = all.filter((n) => n.status === "maintenance").length - partlyHeld;
    const failing = all.filter((n) => n.status !== "passing").length - held - partlyHeld;
    const counts = [shownOf(wanted.length, all.length, "nodes"), failing && `${failing} with failures`, held && `${held} in maintenance`,
      partlyHeld && `${partlyHeld} with instances in maintenance`];
    tools.setCount(counts.filter(Boolean).join(", "));
    list.set(wanted);
  }
  show();
  return {
    title: "Nodes", list, element: h("section", { class: "fill" }, h("h1", null, "Nodes"), tools.element, list.element),
    close: () => { list.close(); peers.close(); answers.close(); },
    update: (detail) => { show(); if (detail.all || detail.nodes.size) peers.refresh(); },
  };
}

export function nodePage(app, route) {
  const [name] = route.parts;
  const body = h("div");
  const peers = new Peers(app, () => show());
  const answers = new Answers(app, () => {
    show();
    timeline.refresh();
  });
  const timeline = new Timeline(app, route, { node: name }, () => [app.catalog.nodes.get(name.toLowerCase())].flatMap((node) => (node ? app.catalog.registered(node) : [])), answers);
  const holds = new Holds(app, { node: name });
  let drawn = "", known = null;
  const load = coalesce(200, () => checkStates(app, name).then((k) => { known = k; app.showError("checks", null); show(); }, (error) => app.showError("checks", error)));
  function show() {
    const node = app.catalog.nodes.get(name.toLowerCase());
    const checks = app.catalog.checksOf(name, ""), member = peers.members.get(name.toLowerCase());
    const reasons = [...node?.instances.values() ?? []].map((i) => [answers.whyOut(i), answers.claimsOf(i)]);
    const fingerprint = JSON.stringify([node?.row, reasons, answers.unobservedOn(name), node && [...node.instances.values(), ...node.checks.values()], member, peers.state(name), peers.rtt(name), [...known?.values() ?? []].map((k) => [k.CheckID, k.Status, k.Output, k.Since])]);
    if (fingerprint === drawn) return;
    drawn = fingerprint;
    holds.followFor([...node?.instances.values() ?? []]);
    const causes = causesOn(node?.checks.values() ?? []), health = node && nodeHealth(node, answers, peers.state(name));
    const instances = [...node?.instances.values() ?? []].map((i) => {
      const cause = worse(causes.get(""), causes.get(i.id));
      const status = cause ? statusOf(cause) : "passing";
      const healthy = status === "passing" || status === "warning";
      const whyOut = healthy ? answers.whyOut(i) : undefined;
      return { ...i, name: i.id, cause, status, whyOut, rating: whyOut ? "critical" : status, claims: answers.claimsOf(i) };
    }).sort(byUrgency);
    redraw(body,
      h("div", { class: "head" }, h("h1", null, h("a", { href: app.link("nodes") }, "Nodes"), h("span", { class: "dim" }, " / "), hostName(node?.row.Node ?? name)), node && badge(health.status, health.partlyHeld ? "partly in maintenance" : null),
        node && troublesOf(health).map(({ count, state, look }) => h("span", { class: look }, `${count} of ${instances.length} instances are ${state}`))),
      !node && h("p", { class: "empty" }, noResults(`Node ${name} does not exist, or no longer.`)),
      node && [
        facts([["Address", endpoint(node.row.Address, 0)], ["Agent", agentBadge(peers.state(name))], ["Round trip", peers.isSelf(name) ? "this agent" : milliseconds(peers.rtt(name))],
          ["Kind", member && (member.Tags.role === "consul" ? "server" : "client")], ["Version", member?.Tags.muster]]),
        detailsAndMetadata(node.row, checks),
        h("h2", null, "Node checks"), checkList(app, checks, known, answers.unobservedOn(name)),
        maintenance(app, node.row.Node, "", known),
        h("h2", null, `Instances${access.hidden ? " that you may see" : ""} (${instances.length})`),
        table("Instances", ["Status", "Instance", ["Service", "wide"], ["Address", "wide"], ["Why", "wide cause"]], instances.slice(0, 500).map((i) => [instanceStatus(i),
          h("a", { href: app.link("services", i.service, i.node, i.id) }, i.id), wrapped(i.service),
          wrapped(endpoint(i.address || node.row.Address, i.port)),
          [instanceCause(i) || (answers.isUnobserved(i) && "no agent probes it"), claimReasons(i.claims)]])),
        instances.length > 500 && h("p", { class: "dim" }, `${instances.length - 500} more are not shown.`),
      ]);
  }
  show();
  return {
    title: name, up: app.link("nodes"), element: h("section", null, body, holds.element, timeline.element),
    close: () => { holds.close(); peers.close(); answers.close(); load.stop(); timeline.close(); },
    update(detail) {
      if (!detail.all && !detail.nodes.has(name.toLowerCase())) return;
      show();
      peers.refresh();
      timeline.refresh();
      load();
    },
  };
}
