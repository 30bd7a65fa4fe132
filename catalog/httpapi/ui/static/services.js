// The list of services.

import { Answers } from "./answers.js";
import { shownOf } from "./api.js";
import { datacenter } from "./datacenter.js";
import { badge, h, redraw, tags } from "./dom.js";
import { firstService } from "./first.js";
import { FormerServices } from "./former-services.js";
import { healthyOf, byUrgency, matches } from "./health.js";
import { Holds } from "./holds.js";
import { List } from "./list.js";
import { toolbar } from "./toolbar.js";
import { hotspotLine, Since, worstCheck } from "./trouble.js";

export function servicesPage(app, route) {
  const list = new List({
    label: "Services", empty: "No service matches.", key: (s) => s.name,
    columns: [{ title: "Service" }, { title: "Health", class: "health" },
      { title: datacenter ? "Healthy" : "In DNS", class: "number" }, { title: "Worst check", class: "wide worst" }, { title: "Tags", class: "wide tags" }],
    cells: (s) => [
      [badge(s.status, ""), h("a", { href: app.link("services", s.name) }, s.name)],
      bar(s),
      countText(s),
      s.remark ? h("span", { class: "trouble", title: s.remark }, s.remark) : worstCheck(s.cause, since),
      tags([...s.tags].sort().slice(0, 8)),
    ],
  });
  const tools = toolbar(app, route, { placeholder: "name, tag or node", failing: "Failing only", change: show });
  const first = h("div"), since = new Since(app, () => show()), holds = new Holds(app);
  holds.follow();
  const answers = new Answers(app, show), former = new FormerServices(app);
  function show() {
    const services = app.catalog.services(), all = [...services.values()].map((s) => answers.of(s));
    redraw(first, firstService(services), hotspotLine(app, all.flatMap((s) => s.instances)));
    const { words, failing } = tools;
    const wanted = all.filter((s) => (!failing || s.status !== "passing") && (!words || matches(words, [s.name, ...s.tags, ...s.instances.map((i) => i.node)]))).sort(byUrgency);
    const unanswered = all.filter((s) => healthyOf(s.shares ?? s.counts) === 0);
    const down = unanswered.filter((s) => s.status === "critical").length;
    const held = unanswered.length - down;
    const counts = [shownOf(wanted.length, all.length, "services"), down && `${down} without a healthy instance`, held && `${held} in maintenance`];
    tools.setCount(counts.filter(Boolean).join(", "));
    list.set(wanted);
    former.show(words, services);
  }
  show();
  return { title: "Services", element: h("section", { class: "fill" }, h("h1", null, "Services"), tools.element, first, holds.element, former.element, list.element), list,
    update: (detail) => { show(); if (detail.all) since.refresh(); }, close: () => { list.close(); since.close(); holds.close(); answers.close(); } };
}

// countText counts the instances in DNS, or the healthy ones if the agent does not say what it answers.
function countText({ inDNS, counts, instances }) {
  if (inDNS === undefined && !datacenter) return `${healthyOf(counts)} healthy`;
  return `${inDNS ?? healthyOf(counts)} of ${instances.length}`;
}

// bar shows the share of instances in each status, with a text label. One that DNS leaves out counts as critical.
export function bar({ counts, shares = counts }) {
  const present = Object.entries(shares).filter(([, n]) => n > 0);
  const box = h("span", { class: "bar", role: "img", "aria-label": present.map(([status, n]) => `${n} ${status}`).join(", "), title: present.map(([status, n]) => `${n} ${status}`).join(", ") },
    present.map(([status]) => h("span", { class: status })));
  present.forEach(([, n], i) => { box.children[i].style.flexGrow = n; });
  return box;
}
