// The page's copy of the catalog. It is loaded once and then updated from the change stream.

import { retryDelay, get, sleep } from "./api.js";
import { healthOf, moreUrgent, statusOf, worse } from "./health.js";
import { coalesce } from "./dom.js";
import { Stream } from "./stream.js";

const hiddenTimeoutMs = 20000; // ms after which a hidden page closes its connection

// Catalog emits "change" (detail holds lower-case node and service names) and "state" (live, wait or lost).
export class Catalog extends EventTarget {
  nodes = new Map(); // lower-case name to {row, instances, checks}; the last two are maps by ID
  index = 0;
  lineage = ""; // ID of the history that the index belongs to
  state = "wait";
  loaded = false;
  heard = 0; // time of the last contact, while the connection is lost
  refusal = ""; // the missing permission, if that is why the catalog cannot be read
  failure = ""; // the agent's error, if it answers with one
  seen = []; // status changes since the page was opened, newest first
  #queue = null; // changes that arrive during the initial load
  #touched = { nodes: new Set(), services: new Set(), all: false };
  #source = null;
  #Source;
  #failures = 0;
  #notify = coalesce(150, () => {
    const detail = this.#touched;
    this.#touched = { nodes: new Set(), services: new Set(), all: false };
    this.dispatchEvent(new CustomEvent("change", { detail }));
  });

  constructor(Source = Stream) {
    super();
    this.#Source = Source;
  }

  start() {
    this.#connect();
    let timer = 0;
    document.addEventListener("visibilitychange", () => {
      clearTimeout(timer);
      if (document.hidden) timer = setTimeout(() => this.#stop("wait"), hiddenTimeoutMs);
      else if (!this.#source) this.#connect();
    });
    addEventListener("online", () => { this.#failures = 0; this.#connect(); });
    addEventListener("offline", () => this.#lost());
  }

  #set(state) {
    this.state = state;
    if (state === "live") [this.refusal, this.heard] = ["", 0];
    this.dispatchEvent(new Event("state"));
  }

  #stop(state) {
    this.#source?.close();
    this.#source = null;
    this.#set(state);
  }

  #connect() {
    this.#source?.close();
    const place = `?index=${this.index}${this.lineage && `&lineage=${this.lineage}`}`;
    const source = new this.#Source(`/v1/events/stream${this.index && !this.#queue ? place : ""}`);
    this.#source = source;
    const of = (call) => (event) => this.#source === source && call(JSON.parse(event.data));
    for (const event of ["begin", "reset"]) {
      source.addEventListener(event, of(({ Index, Lineage = "" }) => { this.index = Index; this.lineage = Lineage; this.#load(source); }));
    }
    source.addEventListener("change", of((change) => {
      this.index = Math.max(this.index, change.Index);
      this.lineage = change.Lineage ?? this.lineage;
      if (this.#queue) this.#queue.push(change);
      else this.#apply(change);
    }));
    source.addEventListener("nodes", ({ nodes }) => { // from Poll: all nodes of another datacenter
      this.#fill(nodes);
      if (this.state !== "live") this.#set("live");
    });
    source.addEventListener("open", () => {
      if (this.#source === source && this.index && !this.#queue) { this.#failures = 0; this.#set("live"); }
    });
    source.addEventListener("error", ({ reason }) => this.#source === source && this.#lost(reason));
  }

  async #lost(reason) {
    this.refusal = reason?.byToken ? reason.message : "";
    this.failure = reason?.status ? reason.message : "";
    this.heard ||= this.#source?.heard || Date.now();
    this.#stop("lost");
    const wait = Math.min(10000, 500 * 2 ** this.#failures++) * (0.75 + Math.random() / 2);
    await sleep(retryDelay(reason, wait));
    if (!this.#source && !document.hidden) this.#connect();
  }

  async #load(source) {
    this.#queue = [];
    try {
      const nodes = await get("/v1/internal/ui/nodes?stale");
      if (this.#source !== source) return; // a newer connection loads everything again
      const queue = this.#queue;
      this.#queue = null;
      this.#fill(nodes);
      queue.forEach((change) => this.#apply(change));
      this.#set("live");
    } catch (reason) {
      if (this.#source === source) this.#lost(reason); // sets the state to lost and retries
    }
  }

  #fill(nodes) {
    this.nodes = new Map();
    for (const { Services, Checks, ...row } of nodes) {
      const node = this.#node(row.Node);
      node.row = row;
      for (const s of Services) node.instances.set(s.ID, instance(row.Node, s));
      for (const check of Checks) node.checks.set(check.CheckID, check);
    }
    this.loaded = true;
    this.#touched.all = true;
    this.#failures = 0;
    this.#notify();
  }

  #node(name) {
    const key = name.toLowerCase();
    if (!this.nodes.has(key)) this.nodes.set(key, { row: { Node: name, Address: "" }, instances: new Map(), checks: new Map() });
    return this.nodes.get(key);
  }

  #touch(node, service) {
    this.#touched.nodes.add(node.toLowerCase());
    if (service) this.#touched.services.add(service.toLowerCase());
  }

  #apply({ Index, Nodes, Services, Checks, Gone }) {
    this.index = Math.max(this.index, Index);
    // A newer CreateIndex means that the row was deleted and created again, so drop what belonged to the old one.
    for (const row of Nodes) {
      if (row.CreateIndex > this.#node(row.Node).row.CreateIndex) this.#gone(row);
      this.#node(row.Node).row = row;
      this.#touch(row.Node);
    }
    for (const s of Services) {
      if (s.CreateIndex > this.#node(s.Node).instances.get(s.ID)?.created) this.#gone({ Node: s.Node, ServiceID: s.ID });
      this.#touch(s.Node, this.#node(s.Node).instances.get(s.ID)?.service);
      this.#node(s.Node).instances.set(s.ID, instance(s.Node, s));
      this.#touch(s.Node, s.Service);
    }
    for (const c of Checks) this.#check(c);
    for (const g of Gone) this.#gone(g);
    this.#notify();
  }

  #check(check) {
    const checks = this.#node(check.Node).checks, before = checks.get(check.CheckID);
    if (before && before.ModifyIndex > check.ModifyIndex) return;
    if (before && statusOf(before) !== statusOf(check)) {
      this.seen.unshift({ node: check.Node, id: check.CheckID, At: new Date().toISOString(), From: statusOf(before), To: statusOf(check), Reason: check.Output });
      this.seen.length = Math.min(this.seen.length, 500);
    }
    checks.set(check.CheckID, check);
    this.#touch(check.Node, check.ServiceName);
    if (!check.ServiceID) for (const i of this.#node(check.Node).instances.values()) this.#touch(check.Node, i.service);
  }

  #gone({ Node, ServiceID, CheckID }) {
    const node = this.nodes.get(Node.toLowerCase());
    if (!node) return;
    this.#touch(Node);
    const drop = (id) => {
      this.#touch(Node, node.instances.get(id)?.service);
      node.instances.delete(id);
      for (const [check, row] of node.checks) if (row.ServiceID === id) node.checks.delete(check);
    };
    if (CheckID) {
      this.#touch(Node, node.checks.get(CheckID)?.ServiceName);
      node.checks.delete(CheckID);
    } else if (ServiceID) drop(ServiceID);
    else {
      [...node.instances.keys()].forEach(drop);
      this.nodes.delete(Node.toLowerCase());
    }
  }

  // services returns all services by lower-case name: {name, status, counts, tags, instances, cause}. cause is the
  // most urgent check, and undefined if all pass.
  services() {
    const found = new Map();
    for (const node of this.nodes.values()) {
      const causes = causesOn(node.checks.values());
      for (const i of node.instances.values()) {
        const key = i.service.toLowerCase();
        let s = found.get(key);
        if (!s) found.set(key, s = { name: i.service, counts: { passing: 0, warning: 0, critical: 0, maintenance: 0 }, tags: new Set(), instances: [] });
        const cause = worse(causes.get(""), causes.get(i.id)), status = cause ? statusOf(cause) : "passing";
        s.counts[status]++;
        s.cause = moreUrgent(s.cause, cause);
        for (const t of i.tags) s.tags.add(t);
        s.instances.push({ ...i, status, at: i.address || node.row.Address });
      }
    }
    for (const s of found.values()) s.status = healthOf(s.counts);
    return found;
  }

  // registered lists a node, with the id "", and its instances as {node, id, service, status}.
  registered(node) {
    const causes = causesOn(node.checks.values());
    return [{ id: "", service: "" }, ...node.instances.values()].map(({ id, service }) => {
      const cause = worse(causes.get(""), causes.get(id));
      return { node: node.row.Node, id, service, status: cause ? statusOf(cause) : "passing" };
    });
  }

  // hasAgent reports whether a node has or had an agent. Such a node has a serfHealth check.
  hasAgent(name) { return this.nodes.get(name.toLowerCase())?.checks.has("serfHealth") ?? false; }

  // checksOf lists the checks that an instance's health depends on. An empty id gives only the node's checks.
  checksOf(nodeName, id) {
    const node = this.nodes.get(nodeName.toLowerCase());
    return node ? [...node.checks.values()].filter((c) => c.ServiceID === "" || c.ServiceID === id) : [];
  }
}

// causesOn maps each instance ID, and "" for the node, to its worst check that is not passing.
export function causesOn(checks) {
  const out = new Map();
  for (const c of checks) {
    if (statusOf(c) !== "passing") out.set(c.ServiceID, worse(out.get(c.ServiceID), c));
  }
  return out;
}

function instance(node, s) {
  return { node, id: s.ID, service: s.Service, address: s.Address, port: s.Port, tags: s.Tags ?? [], created: s.CreateIndex };
}
