// Sessions, and the locks they hold.

import { access, follow, path, shownOf, write } from "./api.js";
import { detailsSection, indexesOf } from "./details.js";
import { confirm, h, notice, redraw } from "./dom.js";
import { matches } from "./health.js";
import { nodeLink } from "./host-name.js";
import { List } from "./list.js";
import { sessionName } from "./lock-holder.js";
import { Locks } from "./locks.js";
import { may } from "./permission.js";
import { toolbar } from "./toolbar.js";

export function sessionsPage(app, route) {
  const stop = new AbortController();
  const [marked] = route.parts;
  let sessions = null, closed = new Set(); // nodes whose sessions the token may not destroy
  const list = new List({
    label: "Sessions", empty: "No sessions.", key: (s) => s.ID,
    columns: [{ title: "Session" }, { title: "Node", class: "wide" }, { title: "Ends", class: "wide ends" },
      { title: "Its keys are then", class: "wide" }, { title: "Action", class: "action" }],
    cells: (s) => [
      [h("a", { href: app.link("sessions", s.ID), "aria-current": s.ID === marked ? "true" : null }, sessionName(s)),
        h("span", { class: "dim" }, ` ${locks.heldBy(s.ID)}`)],
      nodeLink(app, s.Node),
      endText(s),
      s.Behavior === "delete" ? "deleted" : "released",
      h("button", { type: "button", class: "danger write", disabled: !access.writable || closed.has(s.Node), click: () => destroy(s) }, "End"),
    ],
  });
  const tools = toolbar(app, route, { placeholder: "name, id or node", change: show });
  const locks = new Locks(app, () => sessions ?? [], show);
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
  follow("/v1/session/list", stop.signal, (found) => { sessions = found ?? []; show(); loadPermissions(); locks.show(); }, (error) => app.showError("sessions", error));
  access.addEventListener("change", show, { signal: stop.signal });
  return {
    title: "Sessions", list, close: () => { stop.abort(); list.close(); locks.close(); }, update() {},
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
