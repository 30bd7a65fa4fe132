// Lists tokens, policies and roles.

import { aclRow, granted, tokenName } from "./acl-row.js";
import { follow } from "./api.js";
import { h, time } from "./dom.js";
import { matches } from "./health.js";
import { isHostPolicy, isHostToken, policyName } from "./host-policy.js";
import { List } from "./list.js";
import { toolbar } from "./toolbar.js";

const names = (list) => (list ?? []).join(", ");

// kinds describes each list. name returns a row's display name.
const kinds = {
  tokens: { title: "Tokens", path: "/v1/acl/tokens", id: (t) => t.AccessorID, name: tokenName,
    columns: [{ title: "Token" }, { title: "Allows", class: "wide" }, { title: "Expires", class: "status" }],
    cells: (t) => [names(granted(t)), t.ExpirationTime ? time(t.ExpirationTime, "until") : "never"] },
  policies: { title: "Policies", path: "/v1/acl/policies", id: (p) => p.ID, name: (p) => policyName(p),
    columns: [{ title: "Policy" }, { title: "Description", class: "wide" }, { title: "Datacenters", class: "status" }],
    cells: (p) => [p.Description, names(p.Datacenters) || "all"] },
  roles: { title: "Roles", path: "/v1/acl/roles", id: (r) => r.ID, name: (r) => r.Name,
    columns: [{ title: "Role" }, { title: "Description", class: "wide" }, { title: "Allows", class: "wide" }],
    cells: (r) => [r.Description, names(granted(r))] },
};

export function aclPage(app, route) {
  const kind = Object.hasOwn(kinds, route.parts[0] ?? "") ? route.parts[0] : "tokens";
  return route.parts.length > 1 ? aclRow(app, kind, route.parts[1]) : listPage(app, route, kind);
}

function listPage(app, route, kind) {
  const { title, path, id, name, columns, cells } = kinds[kind], stop = new AbortController();
  const isOfHost = kind === "tokens" ? isHostToken : isHostPolicy;
  let rows = null;
  const list = new List({ label: title, empty: "None.", key: id, columns, cells: (row) => [h("a", { href: app.link("access", kind, id(row)) }, name(row)), ...cells(row)] });
  let unfolded = route.query.has("hosts");
  const fold = h("button", { type: "button", hidden: true, click: toggleHosts });
  const tools = toolbar(app, route, { placeholder: "name, description or id", change: show }, fold);

  function toggleHosts() {
    unfolded = !unfolded;
    app.keep({ hosts: unfolded ? "1" : "" });
    show();
  }

  // A cluster has a policy and a token for each host, so these come last, and only on request. A filter always searches them.
  function show() {
    if (!rows) return;

    const found = rows.filter((row) => matches(tools.words, searchedTexts(row)));
    found.sort((a, b) => name(a).localeCompare(name(b)));
    const ofHosts = found.filter(isOfHost);
    const others = found.filter((row) => !isOfHost(row));

    fold.hidden = ofHosts.length === 0 || tools.words !== "";
    fold.textContent = `${unfolded ? "Hide" : "Show"} ${kind} of hosts (${ofHosts.length})`;

    const wanted = unfolded || tools.words ? [...others, ...ofHosts] : others;
    tools.setCount(`${wanted.length} of ${rows.length}`);
    list.set(wanted);
  }

  function searchedTexts(row) {
    const realNames = [row, ...(row.Policies ?? [])].map(({ Name }) => Name ?? "");
    return [id(row), name(row), row.Description, ...granted(row), ...realNames];
  }

  follow(path, stop.signal, (found) => { rows = found ?? []; show(); }, (error) => app.showError("acl", error));
  return {
    title, list, close: () => { stop.abort(); list.close(); app.showError("acl", null); }, update() {},
    element: h("section", { class: "fill" }, h("h1", null, title),
      h("p", { class: "line" }, Object.entries(kinds).map(([other, { title: text }]) => h("a", { href: app.link("access", other), "aria-current": other === kind ? "true" : null }, text))),
      tools.element, list.element),
  };
}
