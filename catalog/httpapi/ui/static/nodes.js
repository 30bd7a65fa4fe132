// The list of nodes and the page of one node.

import { follow, get, noResults } from "./api.js";
import { datacenter } from "./datacenter.js";
import { badge, facts, h, redraw, table, coalesce } from "./dom.js";
import { address, matches, milliseconds, order, roundTrip, statusOf, worst } from "./health.js";
import { checkList, checkStates } from "./checks.js";
import { maintenance } from "./maintenance.js";
import { List } from "./list.js";
import { toolbar } from "./toolbar.js";

const memberStates = ["none", "alive", "leaving", "left", "failed"];

// Peers tracks the datacenter's agents and their round-trip times from the agent that serves this page.
class Peers {
  members = new Map(); // by lower-case name
  #where = new Map();
  #self = "";

  constructor(app, changed) {
    this.#stop = new AbortController();
    this.#catalog = app.catalog;
    this.refresh = coalesce(300, async () => {
      try {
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
  #catalog;
  close() { this.#stop.abort(); this.refresh.stop(); }

  // state returns the gossip status of a node's agent, or "no agent".
  state(node) {
    if (datacenter) return this.#catalog.hasAgent(node) ? { passing: "alive" }[this.#catalog.nodes.get(node.toLowerCase()).checks.get("serfHealth").Status] ?? "failed" : "no agent";
    const m = this.members.get(node.toLowerCase());
    return m ? memberStates[m.Status] ?? "unknown" : "no agent";
  }

  rtt(node) {
    const key = node.toLowerCase();
    return key === this.#self ? null : roundTrip(this.#where.get(this.#self), this.#where.get(key));
  }

  isSelf(node) { return node.toLowerCase() === this.#self; }
}

// nodeHealth returns the worst status of the node's own checks.
const nodeHealth = (node) => worst([...node.checks.values()].filter((c) => !c.ServiceID).map(statusOf));

// failingOn counts the instances on a node with a failing check of their own.
const failingOn = (node) => new Set([...node.checks.values()].filter((c) => c.ServiceID && statusOf(c) === "critical").map((c) => c.ServiceID)).size;

export function nodesPage(app, route) {
  const list = new List({
    label: "Nodes", empty: "No node matches.", key: (n) => n.name,
    columns: [{ title: "Node" }, { title: "Address", class: "wide" }, { title: "Agent", class: "status" }, { title: "Round trip", class: "number" }, { title: "Instances", class: "number instances wide" }],
    cells: (n) => [[badge(n.status, ""), h("a", { href: app.link("nodes", n.name) }, n.name)], n.address, badge(n.state), n.self ? "this agent" : milliseconds(n.rtt) || "–", n.failing ? `${n.instances}, ${n.failing} critical` : String(n.instances)],
  });
  const tools = toolbar(app, route, { placeholder: "name or address", failing: "Failing only", change: () => show() },
    h("label", null, "Sort by ", h("select", { id: "sort", change: () => show() }, h("option", { value: "status" }, "status"), h("option", { value: "rtt" }, "round trip"))));
  const sort = tools.element.querySelector("#sort");
  const peers = new Peers(app, () => show());
  function show() {
    const all = [...app.catalog.nodes.values()].map((n) => ({
      name: n.row.Node, address: n.row.Address, status: nodeHealth(n), instances: n.instances.size, failing: failingOn(n),
      state: peers.state(n.row.Node), rtt: peers.rtt(n.row.Node), self: peers.isSelf(n.row.Node),
    }));
    const near = (n) => (n.self ? -1 : n.rtt ?? Infinity);
    const wanted = all.filter((n) => (!tools.failing || n.status !== "passing") && matches(tools.words, [n.name, n.address]))
      .sort(sort.value === "rtt" ? (a, b) => (near(a) === near(b) ? order(a, b) : near(a) - near(b)) : order);
    const failing = all.filter((n) => n.status !== "passing").length;
    tools.setCount(`${wanted.length} of ${all.length} nodes${failing ? `, ${failing} failing` : ""}`);
    list.set(wanted);
  }
  show();
  return {
    title: "Nodes", list, element: h("section", { class: "fill" }, h("h1", null, "Nodes"), tools.element, list.element),
    close: () => { list.close(); peers.close(); },
    update: (detail) => { show(); if (detail.all || detail.nodes.size) peers.refresh(); },
  };
}

export function nodePage(app, route) {
  const [name] = route.parts;
  const body = h("div"), open = new Set();
  const peers = new Peers(app, () => show());
  let drawn = "", known = new Map();
  const load = coalesce(200, () => checkStates(app, name).then((k) => { known = k; app.showError("checks", null); show(); }, (error) => app.showError("checks", error)));
  function show() {
    const node = app.catalog.nodes.get(name.toLowerCase());
    const checks = app.catalog.checksOf(name, ""), member = peers.members.get(name.toLowerCase());
    const fingerprint = JSON.stringify([node?.row, node && [...node.instances.values(), ...node.checks.values()], member, peers.rtt(name), [...known.values()].map((k) => [k.CheckID, k.Output, k.Since])]);
    if (fingerprint === drawn) return;
    drawn = fingerprint;
    const instances = node ? [...node.instances.values()].map((i) => ({ ...i, name: i.id, status: worst([...node.checks.values()].filter((c) => c.ServiceID === i.id || !c.ServiceID).map(statusOf)) })).sort(order) : [];
    redraw(body,
      h("div", { class: "head" }, h("h1", null, h("a", { href: app.link("nodes") }, "Nodes"), h("span", { class: "dim" }, " / "), node?.row.Node ?? name), node && badge(nodeHealth(node))),
      !node && h("p", { class: "empty" }, noResults(`Node ${name} does not exist, or no longer.`)),
      node && [
        facts([["Address", node.row.Address], ["Agent", badge(peers.state(name))], ["Round trip", peers.isSelf(name) ? "this agent" : milliseconds(peers.rtt(name))],
          ["Kind", member && (member.Tags.role === "consul" ? "server" : "client")], ["Version", member?.Tags.muster], ["ID", node.row.ID],
          ...Object.entries(node.row.Meta ?? {}).map(([k, v]) => [`meta ${k}`, v])]),
        h("h2", null, "Node checks"), checkList(app, checks, open, known),
        maintenance(app, node.row.Node, "", checks.some((c) => statusOf(c) === "maintenance")),
        h("h2", null, `Instances (${instances.length})`),
        table("Instances", ["Status", "Instance", ["Service", "wide"], ["Address", "wide"]], instances.slice(0, 500).map((i) => [badge(i.status),
          h("a", { href: app.link("services", i.service, i.node, i.id) }, i.id), i.service, address(i.address || node.row.Address, i.port)])),
        instances.length > 500 && h("p", { class: "dim" }, `${instances.length - 500} more are not shown.`),
      ]);
  }
  show();
  return {
    title: name, up: app.link("nodes"), element: h("section", null, body), close: () => { peers.close(); load.stop(); },
    update(detail) {
      if (!detail.all && !detail.nodes.has(name.toLowerCase())) return;
      show();
      peers.refresh();
      load();
    },
  };
}
