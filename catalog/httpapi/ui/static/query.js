// What DNS answers to a query, and why.

import { Answers } from "./answers.js";
import { get } from "./api.js";
import { detailsSection } from "./details.js";
import { badge, facts, h, preformatted, redraw, table, coalesce, wrapped } from "./dom.js";
import { endpoint } from "./endpoint.js";
import { duration, rewordFlaky } from "./health.js";
import { hostName, nodeLink, withHostNames } from "./host-name.js";

const types = ["A", "AAAA", "SRV", "TXT", "ANY", "CNAME", "NS", "SOA", "PTR"];
const maxWrappedRecords = 50;
const maxRemarks = 3; // of each kind
const refreshMs = 10000; // nothing announces that a slow start has advanced, or that a host is out of reach

export function queryPage(app, route) {
  const name = h("input", { id: "filter", value: route.query.get("name") ?? "", placeholder: "web, tag.web.service.consul, node1.node.consul …", autocomplete: "off", autocapitalize: "off", spellcheck: "false" });
  const type = h("select", { id: "type" }, types.map((t) => h("option", { value: t }, t)));
  type.value = types.includes(route.query.get("type")) ? route.query.get("type") : "A";
  const tcp = h("input", { type: "checkbox", id: "tcp" });
  tcp.checked = route.query.has("tcp");
  const body = h("div", { class: "explanation", "aria-live": "polite" });
  let about = null; // the services and nodes that the last answer depends on
  let latest = 0;
  const typed = () => new URLSearchParams({ name: name.value.trim(), type: type.value, ...(tcp.checked && { tcp: "" }) });
  let query = typed(); // the last one that was submitted

  async function load() {
    const mine = ++latest;
    if (!query.get("name")) return redraw(body, h("p", { class: "empty" }, "Type a service, or a full name such as web.service.consul."));
    try {
      const e = await get(`/v1/dns/explain?${query}`);
      if (mine !== latest) return;
      about = { services: new Set(e.Names.map((n) => n.Service.toLowerCase())), nodes: new Set(e.Names.flatMap((n) => [n.Node, ...n.Considered.map((i) => i.Node)]).map((n) => n.toLowerCase())) };
      redraw(body, explanation(app, e));
    } catch (error) {
      if (mine === latest) redraw(body, h("p", { class: "bad", role: "alert" }, error.message));
    }
  }
  const refresh = coalesce(500, load);
  const answers = new Answers(app, refresh); // the catalog does not change when an instance hangs
  const timer = setInterval(() => document.hidden || refresh(), refreshMs);
  const submit = (event) => {
    event?.preventDefault();
    query = typed();
    app.keep({ name: name.value.trim(), type: type.value, tcp: tcp.checked ? "1" : "" });
    load();
  };
  type.addEventListener("change", submit);
  tcp.addEventListener("change", submit);
  load();
  return {
    title: "DNS", close: () => { latest++; refresh.stop(); answers.close(); clearInterval(timer); },
    element: h("section", null, h("h1", null, "What does DNS answer?"),
      h("form", { class: "tools ask", submit }, h("label", { class: "filter" }, h("span", { class: "hidden" }, "Name"), name, h("kbd", { "aria-hidden": "true" }, "/")),
        h("label", null, "Type ", type), h("label", null, tcp, " over TCP"), h("button", { type: "submit", class: "primary" }, "Ask")), body),
    update(detail) {
      if (detail.all || about && [...about.services].some((s) => detail.services.has(s)) || about && [...about.nodes].some((n) => detail.nodes.has(n))) refresh();
    },
  };
}

function explanation(app, e) {
  const sections = [["Answer", e.Answer], ["Authority", e.Authority], ["Additional", e.Additional]].filter(([, records]) => records.length);
  const forwarded = e.Forwarding && e.Names.length === 0;
  return [
    h("p", { class: "line" }, forwarded ? badge("passing", "forwarded") : badge(e.Rcode === "NOERROR" && !e.Reason ? "passing" : "warning", e.Rcode), h("strong", null, hostName(e.Name), ` ${e.Type}`), e.Stale && badge("warning", "outdated catalog")),
    !forwarded && e.Reason && h("p", { class: "reason" }, e.Reason, h("span", { class: "dim" }, ` (extended DNS error ${e.ErrorCode})`)),
    sections.map(([title, records]) => [h("h2", null, title), recordList(records)]),
    e.Names.map((n) => lookupDetails(app, n)),
    e.Recursors.length > 0 && h("p", null, e.Forwarding ? hostName(e.Forwarding.Name) : "The rest", ` is forwarded to ${e.Recursors.join(", ")}.`),
    h("p", { class: "dim" }, `${e.Message.Size} of ${e.Message.Limit} bytes, ${e.Message.Sent} ${e.Message.Sent === 1 ? "record" : "records"} sent${e.Message.Truncated ? ", truncated" : ""}; answered by `,
      hostName(e.Agent.Node), `, whose catalog was last current ${duration(e.Agent.Age)} ago.`),
    detailsSection([["Catalog index", e.Agent.Index]]),
  ];
}

// recordList wraps names at their dots only in a short list, because that takes an element for each label.
function recordList(records) {
  const text = records.join("\n");
  return preformatted(records.length <= maxWrappedRecords ? withHostNames(text) : text, { class: "records" });
}

// checkLine shows a check that counts against an instance. The reason for a hold or maintenance is in its notes.
function checkLine({ Status, Name, Output, Notes, Type }) {
  const why = Type === "maintenance" ? Notes || Output : rewordFlaky(Output);
  return h("p", { class: "against" }, badge(Status), " ", Name, why && h("span", { class: "dim" }, ` ${why}`));
}

function tagCheckLine({ Tag, Check }) {
  return h("p", { class: "against" }, badge(Check.Status), ` check of the tag ${Tag}`, Check.Output && h("span", { class: "dim" }, ` ${rewordFlaky(Check.Output)}`));
}

// tagWarnings shows the first few of the agent's remarks on the exclusive tags of a name.
function tagWarnings({ Conflicts = [], KeptOut = [], Unprotected = [] }) {
  const remarks = [...Conflicts.slice(0, maxRemarks), ...KeptOut.slice(0, maxRemarks), ...Unprotected.slice(0, maxRemarks)];
  const more = Conflicts.length + KeptOut.length + Unprotected.length - remarks.length;
  if (more > 0) remarks.push(`${more} more are not shown.`);

  const lines = remarks.map((text) => h("p", null, withHostNames(text)));
  return lines.length > 0 && h("div", { class: "hotspot claims", key: "warnings" }, lines);
}

function lookupDetails(app, n) {
  const rows = n.Considered.map((i) => [
    i.In ? badge("passing", "in") : badge("critical", "out"),
    i.ID ? h("a", { href: app.link("services", i.Service, i.Node, i.ID) }, i.ID) : nodeLink(app, i.Node),
    [withHostNames([i.Why, i.GuardWhy, i.LoopbackOnly && `listens on loopback, but not on ${i.LoopbackOnly}`,
      i.PrivatePort && `published only on ${i.PrivatePort}, which other hosts cannot reach`, i.RTT && `${duration(i.RTT)} away`].filter(Boolean).join("; ")),
      i.Checks.filter((c) => c.Against).map(checkLine),
      (i.TagChecks ?? []).filter((t) => t.Asked).map(tagCheckLine)],
    wrapped(hostName(i.Node)), wrapped(endpoint(i.Addresses[0] ?? "", i.Port)), i.Weight === null ? "" : String(i.Weight),
  ]);
  return h("div", { class: "looked" },
    h("h2", null, hostName(n.Name)), tagWarnings(n), facts([["Means", n.ReadAs || n.Form], ["Zone", n.Zone], ["TTL", n.TTL.map((t) => `${t.Seconds} s: ${t.From}`).join(", ")],
      ["Order", n.Near && `nearest to ${n.Near} first`], ["Limit", n.Of ? `${n.Kept} of ${n.Of} records` : ""],
      ["Outdated", (n.Outdated ?? []).join("; ")],
      ["Local", n.LocalOf ? `${n.LocalKept} of ${n.LocalOf} in ${n.LocalWithin}` : ""], ["Brake", n.Brake ? `active: ${n.Brake.Failed} of ${n.Brake.Of} failed at once` : ""]]),
    rows.length > 0 && table(`Candidates for ${n.Name}`, ["In DNS", n.Considered[0].ID ? "Instance" : "Node", ["Why", "wide cause"], ["Node", "wide"], ["Address", "wide"], ["Weight", "wide"]], rows.slice(0, 300)),
    rows.length > 300 && h("p", { class: "dim" }, `${rows.length - 300} more are not shown.`));
}
