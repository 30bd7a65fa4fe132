// The past of a service or a node: a strip of health for each instance, and the events below.

import { noResults, request } from "./api.js";
import { clock, coalesce, h, instanceID } from "./dom.js";
import { eventList, eventMatches } from "./events.js";
import { ago, compare, matches } from "./health.js";
import { instanceName } from "./instance-name.js";
import { List } from "./list.js";
import { rowsOf, serviceSpans, subjectKey, totals } from "./spans.js";

const ranges = { "5min": 5, "1h": 60, "12h": 720, "24h": 1440, "7d": 10080 }; // in minutes
const defaultRange = "1h";
const afterChangeMs = 3000, refreshMs = 30000;
const maxLagMs = 5000; // a timeline that ends this close to the present counts as complete
const names = { passing: "passing", warning: "warning", impaired: "impaired", critical: "critical", conflict: "tag conflict",
  maintenance: "maintenance", absent: "not registered", unknown: "unknown" };

// Timeline shows the past of scope, which is {service} or {node}. present returns what is registered now, as
// {node, id, service, status}. answers is the page's Answers. rangeChanged is called when the range in the URL has changed.
export class Timeline {
  #stop = new AbortController();
  #past = null; // {history, rows, from, to}
  #words = "";
  #failing = false;
  #found = new Set(); // subject keys
  #events = eventList();
  #note = h("p", { class: "dim", role: "status" }, "Loading…");
  #axis = h("span", { class: "axis" });
  #later = coalesce(afterChangeMs, () => this.#load());
  #timer = setInterval(this.#later, refreshMs);
  #loading = false;

  constructor(app, route, scope, present, answers, rangeChanged) {
    Object.assign(this, { app, scope, present, answers, range: Object.hasOwn(ranges, route.query.get("range")) ? route.query.get("range") : defaultRange });
    this.list = new List({ label: "Health over time", empty: "No instance matches.", key: (r) => subjectKey(r.node, r.id),
      columns: [{ title: "Instance", class: "subject" }, { title: this.#axis, class: "over-time" }], cells: (r) => [this.#subject(r), strip(r, this.#past)] });
    const buttons = Object.keys(ranges).map((range) => h("button", { type: "button", "aria-pressed": String(range === this.range), click: (event) => {
      for (const b of buttons) b.setAttribute("aria-pressed", b === event.target);
      this.range = range;
      app.keep({ range: range === defaultRange ? "" : range });
      rangeChanged?.();
      this.#stop.abort();
      [this.#stop, this.#loading] = [new AbortController(), false];
      this.#load();
    } }, range.replace(/\d+/, "$& ")));
    this.body = h("div", { hidden: true }, this.list.element,
      h("p", { class: "line legend" }, Object.entries(names).map(([status, name]) => h("span", null, h("span", { class: "strip" }, h("span", { class: status })), name))),
      h("h3", null, "Events"), this.#events.element);
    this.element = h("div", { class: "timeline" },
      h("div", { class: "head" }, h("h2", null, "Timeline"), h("div", { class: "ranges", role: "group", "aria-label": "Range" }, buttons)), this.#note, this.body);
    document.addEventListener("visibilitychange", this.#later);
    this.#load();
  }

  close() {
    this.#stop.abort();
    this.#later.stop();
    clearInterval(this.#timer);
    this.list.close();
    document.removeEventListener("visibilitychange", this.#later);
  }

  // refresh reads the timeline again soon.
  refresh() { this.#later(); }

  // filter keeps the strips and events that contain the words, and those of the instances that the page has found by
  // them. failing keeps only strips with a bad span.
  filter(words, failing, instances) {
    const found = new Set(instances.map((i) => subjectKey(i.node, i.id)));
    if (words === this.#words && failing === this.#failing && found.symmetricDifference(this.#found).size === 0) return;

    [this.#words, this.#failing, this.#found] = [words, failing, found];
    if (this.#past) this.#show();
  }

  async #load() {
    if (this.#loading) return this.#later();
    if (document.hidden) return;
    const { signal } = this.#stop, minutes = ranges[this.range];
    const present = this.present(); // before the request, so that any later change is among the events
    const limit = Math.min(1000 + 4 * present.length, 10000); // one deployment of a large service must fit
    this.#loading = true;
    try {
      const response = await request(`/v1/history?${new URLSearchParams({ ...this.scope, since: `${minutes}m`, limit })}`, { signal });
      const history = await response.json();
      history.Events ??= [];

      await this.answers.loaded; // a conflict that is older than the range has no event
      if (signal.aborted) return;
      for (const instance of present) instance.contested = this.answers.contestedBy(instance);

      // Events have the cluster's time, and the browser's clock may differ from it.
      const now = Date.parse(response.headers.get("Date")) || Date.now(), ends = Date.parse(history.Ends);
      const to = now - ends > maxLagMs ? now : ends, from = to - minutes * 60e3;
      this.#past = { history, from, to, rows: this.#rows(history, present, from, to) };
      this.#show();
    } catch (error) {
      if (signal.aborted) return;
      this.list.set([]);
      this.#past = null;
      this.body.hidden = true;
      this.#say("bad", `The timeline cannot be read. ${error.message}`);
    }
    this.#loading = false;
  }

  // rows returns the strips: first that of the whole service or node, then the instances that failed longest.
  #rows(history, present, from, to) {
    const { service } = this.scope;
    const rows = rowsOf(history, present, from, to).filter((r) => r.id || !service);
    if (service && rows.length > 1) rows.push({ node: "", id: "", service, spans: serviceSpans(history, rows, from, to) });
    for (const r of rows) r.totals = totals(r.spans);
    const longer = (a, b, status) => b.totals[status] - a.totals[status];
    return rows.sort((a, b) => !b.id - !a.id || longer(a, b, "critical") || longer(a, b, "conflict")
      || longer(a, b, "maintenance") || longer(a, b, "warning")
      || (b.status === "absent") - (a.status === "absent") || compare(a.node, b.node) || compare(a.id, b.id));
  }

  #show() {
    const { history, rows, from, to } = this.#past, begins = Date.parse(history.Begins), ends = Date.parse(history.Ends);
    this.#say("dim", [begins > from && `The timeline begins at ${clock(begins, true)}.`,
      ends < to && `It is known only until ${clock(ends, true)}, when ${history.Server} last had a leader.`].filter(Boolean).join(" "));
    this.body.hidden = false;
    this.#axis.replaceChildren(...[from, (from + to) / 2, to].map((at) => h("span", null, clock(at))));

    const found = rows.filter((r) => this.#found.has(subjectKey(r.node, r.id)) || matches(this.#words, [r.id, r.node]));
    this.list.set(found.filter((r) => !this.#failing || troubleOf(r).length > 0));

    const isAboutFound = (e) => e.Kind === "instance" && this.#found.has(subjectKey(e.Node ?? "", e.Name));
    const events = history.Events.filter((e) => isAboutFound(e) || eventMatches(this.#words, e));
    this.#events.set(events, noResults(this.#words ? "No event matches." : "No events in this range."));
  }

  #say(look, text) {
    this.#note.className = look;
    if (this.#note.textContent !== text) this.#note.textContent = text;
  }

  #subject(row) {
    const { node, id, service, status } = row;
    if (!id) return h("strong", null, node ? "the node" : "the service");

    const gone = status === "absent";
    const tag = gone ? "span" : "a";
    const properties = gone ? { title: id } : { href: this.app.link("services", service, node, id) + this.app.wanted() };
    if (!this.scope.service) return [instanceID(tag, properties, id), gone && h("span", { class: "more" }, "gone")];

    return h("span", { class: "named" }, instanceName(tag, properties, row), gone && h("span", { class: "dim" }, "gone"));
  }
}

const spent = (row, status) => `${names[status]} ${ago(0, Math.max(1000, row.totals[status]))}`;

// troubleOf says for how long a row was not healthy.
function troubleOf(row) {
  return ["critical", "conflict", "impaired", "maintenance", "warning"].filter((status) => row.totals[status] > 0).map((status) => spent(row, status));
}

// strip draws the spans of a row. The style sheet gives each status its own shape, and a bad span a minimum width.
function strip(row, { from, to }) {
  const label = Object.keys(row.totals).filter((status) => row.totals[status] > 0).map((status) => spent(row, status)).join(", ");
  return [h("span", { class: "strip", role: "img", "aria-label": label }, row.spans.map((s) => {
    const part = h("span", { class: s.status, title: `${names[s.status]} from ${clock(s.from, true)} for ${ago(s.from, s.to)}${s.why && `: ${s.why}`}` });
    part.style.setProperty("--from", `${100 * (s.from - from) / (to - from)}%`);
    part.style.width = `${100 * (s.to - s.from) / (to - from)}%`;
    return part;
  })), h("span", { class: "more" }, troubleOf(row).join(", "))];
}
