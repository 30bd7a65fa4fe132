// The page of one service: its instances, the checks of the selected one, and its timeline.

import { Answers } from "./answers.js";
import { get, path, noResults, shownOf } from "./api.js";
import { claimMark, claimReasons, claimSummary } from "./claims.js";
import { badge, facts, h, metadata, redraw, tags, coalesce } from "./dom.js";
import { address, byUrgency, matches, validInDNS } from "./health.js";
import { datacenter } from "./datacenter.js";
import { detailsSection, indexesOf } from "./details.js";
import { dnsNameLine } from "./dns-name.js";
import { endpoint } from "./endpoint.js";
import { maintenance } from "./maintenance.js";
import { checkIDs, checkList, checkStates, tagCheckList } from "./checks.js";
import { Holds } from "./holds.js";
import { nodeLink, withHostNames } from "./host-name.js";
import { settingsOf } from "./instance-facts.js";
import { instanceName } from "./instance-name.js";
import { List } from "./list.js";
import { bar } from "./services.js";
import { sourceOf } from "./sources.js";
import { sharedTagsLast } from "./tag-order.js";
import { Timeline } from "./timeline.js";
import { toolbar } from "./toolbar.js";
import { hotspotLine } from "./trouble.js";

const maxExplained = 1000; // instances; the explanation of a larger service takes megabytes
// No event says that the check of a tag rule has changed. So the page asks again after this time, for each 100 instances.
const refreshMs = 2000;

export function servicePage(app, route) {
  const [name] = route.parts;
  let [, node, id] = route.parts;
  const heading = h("div", { class: "head" }), pane = h("aside", { class: "pane", "aria-label": "Instance" });
  let chosen = null, shown = "", drawn = "", rows = [], known = null;
  let details = null; // of the selected instance: its whole row in the catalog, and its source
  let tagChecks = new Map(); // by node and ID, for the instances of this agent that have any
  let sortTags = sharedTagsLast([]);
  const dnsName = h("div");
  const list = new List({
    label: `Instances of ${name}`, empty: "No instance matches.", key: (i) => `${i.node}/${i.id}`,
    columns: [{ title: "Instance" }, { title: "Status", class: "status" }, { title: "Address", class: "wide address" }, { title: "Tags", class: "wide instance-tags" }],
    cells: (i) => [
      instanceName("a", { href: app.link("services", name, i.node, i.id) + app.wanted(), "aria-current": chosen && chosen.id === i.id && chosen.node === i.node ? "true" : null }, i),
      statusCell(i, answers.isUnobserved(i)),
      endpoint(i.at, i.port),
      i.tags.length > 0 ? h("span", { title: i.tags.join(", ") }, tags(sortTags(i.tags))) : "",
    ],
  });
  const tools = toolbar(app, route, { placeholder: "instance, node, address or tag", failing: "Failing only", change: show });
  const present = () => [...app.catalog.nodes.values()].flatMap((n) => app.catalog.registered(n)).filter((i) => i.service.toLowerCase() === name.toLowerCase());
  const answers = new Answers(app, () => {
    show();
    timeline.refresh();
  });
  const timeline = new Timeline(app, route, { service: name }, present, answers, show), hotspot = h("div");
  const holds = new Holds(app, { service: name });

  // Without a choice in the URL, the most urgent instance is selected once. It must not change under the user's hand.
  let isSettled = false;
  answers.loaded.then(() => {
    isSettled = true;
    show();
  });

  function show() {
    const service = answers.of(app.catalog.services().get(name.toLowerCase()));
    rows = (service?.instances ?? []).map((i) => ({ ...i, name: `${i.node} ${i.id}`, claims: answers.claimsOf(i) }));
    rows.sort((a, b) => claimRank(b) - claimRank(a) || byUrgency(a, b));
    sortTags = sharedTagsLast(rows);
    if (rows.length === 0) [, node, id] = route.parts;
    if (id === undefined && isSettled && rows.length > 0) ({ node, id } = rows[0]);
    chosen = rows.find((i) => i.node === node && i.id === id) ?? null;
    redraw(heading, head(app, name, service));
    const found = rows.filter((i) => matches(tools.words, [i.id, i.node, address(i.at, i.port), ...i.tags]));
    const wanted = found.filter((i) => !tools.failing || needsAttention(i));
    tools.setCount(shownOf(wanted.length, rows.length, "instances"));
    list.set(wanted);
    redraw(hotspot, claimSummary(answers.claimsIn(name)), hotspotLine(app, rows));
    timeline.filter(tools.words, tools.failing, tools.words ? found : []);
    holds.followFor(rows);
    showChosen();
  }

  function showName(fullName) {
    if (!dnsName.firstChild && validInDNS(name)) dnsName.append(dnsNameLine(fullName));
  }

  function showChosen() {
    const key = chosen ? `${chosen.node}/${chosen.id}` : "";
    if (key !== shown) { details = null; known = null; if (chosen) load(); }
    shown = key;
    if (!chosen) drawn = "";
    if (id === undefined && rows.length > 0) return redraw(pane);
    if (!chosen) return redraw(pane, h("p", { class: "empty" }, noResults(id ? `Instance ${id} on ${node} does not exist, or no longer.` : `Service ${name} has no instances. It is not registered, or no longer.`)));
    const checks = app.catalog.checksOf(chosen.node, chosen.id);
    const ofTags = tagChecks.get(key);
    const unobserved = answers.unobservedOn(chosen.node);
    const fingerprint = JSON.stringify([chosen, details, unobserved, ofTags, [...known?.values() ?? []].map((k) => [k.CheckID, k.Status, k.Output, k.Since]), checks]);
    if (fingerprint === drawn) return;
    drawn = fingerprint;
    redraw(pane,
      h("h2", null, statusBadge(chosen), " ", chosen.id),
      facts([
        ["DNS", chosen.note ? `${chosen.note.inDNS ? "in DNS" : "not in DNS"}: ${chosen.note.why}` : ""],
        ["Claim", chosen.claims.length ? claimReasons(chosen.claims) : ""],
        ["Address", endpoint(chosen.at, chosen.port)],
        ["Node", nodeLink(app, chosen.node)],
        ["Tags", chosen.tags.length ? tags(chosen.tags) : ""],
        ...(details ? settingsOf(details.row, details.source) : []),
      ]),
      metadata("h3", details?.row.Meta),
      h("h3", null, "Checks"),
      checkList(app, checks, known, unobserved),
      ofTags && [h("h3", null, "Checks of tag rules"), tagCheckList(ofTags)],
      maintenance(app, chosen.node, chosen.id, known),
      detailsSection([["Instance ID", chosen.id], ...checkIDs(checks), ...indexesOf(details?.row ?? {})]));
  }

  // load fetches the selected instance's details, which the list lacks.
  const load = coalesce(100, async () => {
    const { node: where, id: which } = chosen ?? {};
    if (!which) return;
    try {
      const [all, own, source] = await Promise.all([get(`${path("/v1/catalog/node-services/", where)}?stale`), checkStates(app, where), sourceOf(app, where, which)]);
      const rest = all?.Services.find((s) => s.ID === which);
      if (!rest || chosen?.id !== which || chosen?.node !== where) return;
      known = own;
      app.showError("instance", null);
      details = { row: rest, source };
      showChosen();
    } catch (error) { app.showError("instance", error); }
  });

  // explain asks the agent what the checks of tag rules say.
  const explain = coalesce(500, async () => {
    const asks = !datacenter && validInDNS(name) && rows.length <= maxExplained && rows.length > 0;
    // DNS may be off, or the token may not read all instances. "What does DNS answer?" then shows the error.
    const e = asks ? await get(`/v1/dns/explain?${question(app, name)}`).catch(() => null) : null;
    if (e) showName(e.Name); // also for a token that may not read the agent's domain

    const considered = e?.Names[0]?.Considered ?? [];
    const before = JSON.stringify([...tagChecks]);
    tagChecks = new Map(considered.filter((i) => i.TagChecks).map((i) => [`${i.Node}/${i.ID}`, i.TagChecks]));
    if (JSON.stringify([...tagChecks]) === before) return;

    show();
    timeline.refresh();
  });
  let ticks = 0;
  const timer = setInterval(() => {
    ticks++;
    if (document.hidden || ticks * 100 < rows.length) return;

    ticks = 0;
    if (tagChecks.has(shown)) explain();
  }, refreshMs);

  app.self().then(({ DebugConfig }) => {
    if (DebugConfig?.DNSDomain) showName([name, "service", datacenter, DebugConfig.DNSDomain].filter(Boolean).join("."));
  }, () => {}); // app.js reports that failure

  show();
  explain();
  return {
    title: name, list, up: app.link("services"), close: () => { list.close(); load.stop(); explain.stop(); clearInterval(timer); timeline.close(); answers.close(); holds.close(); },
    element: h("section", { class: "stack" }, heading, dnsName, tools.element, hotspot, holds.element, h("div", { class: "split" }, list.element, pane, timeline.element)),
    update(detail) {
      if (!detail.all && !detail.services.has(name.toLowerCase())) return;
      show();
      explain();
      timeline.refresh();
      if (chosen && (detail.all || detail.nodes.has(chosen.node.toLowerCase()))) load();
    },
  };
}

function needsAttention({ status, note, claims }) { return status !== "passing" || Boolean(note) || claims.length > 0; }

// claimRank puts the instances that compete for a tag at the top of the list, with the holder first.
function claimRank({ claims }) {
  if (claims.length === 0) return 0;
  return claims.some((claim) => claim.Standing === "holder") ? 2 : 1;
}

// statusBadge shows what DNS makes of an instance, if that is worse than the status of its checks.
function statusBadge({ status, rating, note }) { return rating ? badge(rating, note.short) : badge(status); }

// statusCell has room for two lines. A claim takes the second one.
function statusCell(instance, isUnobserved) {
  const { rating, note, claims } = instance;
  const health = [
    statusBadge(instance),
    note && !rating && h("span", { class: "dim", title: note.why }, ` ${note.short}`),
    !note && isUnobserved && h("span", { class: "dim" }, " unprobed"),
  ];
  return claims.length > 0 ? [h("span", { class: "one-line" }, health), claimMark(claims)] : health;
}

// question returns the parameters that explain a service. The agent reads a single label as a service in its own datacenter.
function question(app, name) {
  return new URLSearchParams({ name: datacenter ? `${name}.service.${datacenter}.${app.domain}` : name, type: "SRV" });
}

// troubleCount says how many instances are critical, in maintenance and in DNS.
function troubleCount({ counts, instances, inDNS, remark }) {
  return [
    counts.critical > 0 && h("strong", { class: "bad" }, `${counts.critical} of ${instances.length} critical`),
    counts.maintenance > 0 && h("span", { class: "dim" }, `${counts.maintenance} of ${instances.length} in maintenance`),
    inDNS !== undefined && h("span", { class: "dim" }, `${inDNS} of ${instances.length} in DNS`),
    remark && h("strong", { class: "bad" }, withHostNames(remark)),
  ];
}

function head(app, name, service) {
  return [
    h("h1", null, h("a", { href: app.link("services") }, "Services"), h("span", { class: "dim" }, " / "), service?.name ?? name),
    service && badge(service.status), service && bar(service), service && troubleCount(service),
    validInDNS(name) ? h("a", { class: "button", href: `#/query?${question(app, name)}` }, "What does DNS answer?")
      : h("p", { class: "dim" }, "This name is not valid in DNS. Programs can find the service over HTTP."),
  ];
}
