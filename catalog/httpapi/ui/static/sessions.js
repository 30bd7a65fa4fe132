// Sessions, and the locks they hold.

import { access, find, follow, get, noResults, path, shownOf, write } from "./api.js";
import { detailsSection, indexesOf } from "./details.js";
import { confirm, h, notice, redraw, table } from "./dom.js";
import { matches } from "./health.js";
import { nodeLink } from "./host-name.js";
import { List } from "./list.js";
import { lockHolder, sessionName } from "./lock-holder.js";
import { may } from "./permission.js";
import { toolbar } from "./toolbar.js";

const maxKeys = 5000; // most keys that are searched for locks automatically

export function sessionsPage(app, route) {
  const stop = new AbortController();
  const [marked] = route.parts;
  let sessions = null, closed = new Set(); // nodes whose sessions the token may not destroy
  const list = new List({
    label: "Sessions", empty: "No sessions.", key: (s) => s.ID,
    columns: [{ title: "Session" }, { title: "Node", class: "wide" }, { title: "Ends", class: "wide ends" },
      { title: "Its keys are then", class: "wide" }, { title: "Action", class: "action" }],
    cells: (s) => [
      h("a", { href: app.link("sessions", s.ID), "aria-current": s.ID === marked ? "true" : null }, sessionName(s)),
      nodeLink(app, s.Node),
      endText(s),
      s.Behavior === "delete" ? "deleted" : "released",
      h("button", { type: "button", class: "danger write", disabled: !access.writable || closed.has(s.Node), click: () => destroy(s) }, "End"),
    ],
  });
  const tools = toolbar(app, route, { placeholder: "name, id or node", change: show });
  const locks = lockFinder(app, () => sessions ?? []);
  const details = h("div");
  function show() {
    if (!sessions) return;
    const wanted = sessions.filter((s) => matches(tools.words, [s.ID, s.Name, s.Node])).sort((a, b) => (b.ID === marked) - (a.ID === marked));
    tools.setCount(shownOf(wanted.length, sessions.length, "sessions"));
    list.set(wanted);

    const selected = sessions.find((s) => s.ID === marked);
    redraw(details, selected && detailsSection([["Session ID", selected.ID], ...indexesOf(selected)]));
  }
  async function loadPermissions() {
    const nodes = [...new Set(sessions.map((s) => s.Node))];
    const allowed = await may(nodes.map((node) => ({ Resource: "session", Access: "write", Segment: node })));
    const now = new Set(nodes.filter((_, i) => !allowed[i]));
    if (now.size === 0 && closed.size === 0) return;
    closed = now;
    show();
  }
  async function destroy(s) {
    if (!await confirm("End this session?", `The keys that ${sessionName(s)} on ${s.Node} holds are ${s.Behavior === "delete" ? "deleted" : "released"}.`, "End session")) return;
    try {
      await write("PUT", path("/v1/session/destroy/", s.ID));
    } catch (error) { notice("sessions", `Not ended: ${error.message}`); }
  }
  follow("/v1/session/list", stop.signal, (found) => { sessions = found ?? []; show(); loadPermissions(); locks.search(); }, (error) => app.showError("sessions", error));
  access.addEventListener("change", show, { signal: stop.signal });
  return {
    title: "Sessions", list, close: () => { stop.abort(); list.close(); }, update() {},
    element: h("section", { class: "fill" }, h("h1", null, "Sessions"), tools.element, list.element, details, locks.element),
  };
}

// endText says what ends a session, apart from a request to do so.
function endText({ TTL, NodeChecks, ServiceChecks }) {
  const checks = [...(NodeChecks ?? []), ...(ServiceChecks ?? []).map((check) => check.ID)];
  const watched = checks.map((id) => (id === "serfHealth" ? "its agent" : `the check ${id}`));

  const causes = [watched.length > 0 && `if ${watched.join(" or ")} fails`, TTL && `if not renewed within ${TTL}`];
  return causes.filter(Boolean).join(", or ") || "only on request";
}

// lockFinder shows which keys are locked. Keys are not watched: it searches when sessions change, or on request.
// sessions returns those that the page knows.
function lockFinder(app, sessions) {
  const prefix = h("input", { id: "lock-prefix", autocomplete: "off", spellcheck: "false", placeholder: "all keys" });
  const body = h("div", { "aria-live": "polite" });
  async function search(requested) {
    try {
      const under = encodeURIComponent(prefix.value);
      const keys = await find(`/v1/kv/${under}?keys`) ?? [];
      if (keys.length > maxKeys && !requested) return redraw(body, h("p", { class: "empty" }, `There are ${keys.length} keys. Enter a prefix to search.`));
      const held = keys.length ? (await get(`/v1/kv/${under}?recurse`)).filter((k) => k.Session) : [];
      const byID = new Map(sessions().map((s) => [s.ID, s]));
      redraw(body, held.length === 0 ? h("p", { class: "empty" }, noResults("No key is locked.")) : table("Locked keys", ["Key", "Held by"], held.slice(0, 500).map((k) => [
        h("a", { href: app.key(k.Key) }, k.Key), lockHolder(app, k.Session, byID.get(k.Session))])));
    } catch (error) { app.showError("locks", error); }
  }
  return {
    search: () => search(false),
    element: h("div", { class: "locks" }, h("h2", null, "Locks"),
      h("form", { class: "tools", submit: (event) => { event.preventDefault(); search(true); } },
        h("label", { for: "lock-prefix" }, "Under prefix"), prefix, h("button", { type: "submit" }, "Search")), body),
  };
}
