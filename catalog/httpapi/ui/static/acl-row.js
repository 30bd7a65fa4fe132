// Shows one token, policy or role and what it allows. Secrets are never shown.

import { follow, path } from "./api.js";
import { detailsSection, indexesOf } from "./details.js";
import { facts, h, preformatted, redraw, time } from "./dom.js";
import { isHostPolicy, policyName } from "./host-policy.js";

const within = (datacenters) => (datacenters?.length ? ` in ${datacenters.join(", ")}` : "");

// identities lists a row's grants other than policies and roles.
const identities = (row) => [
  ...(row.ServiceIdentities ?? []).map((s) => `service ${s.ServiceName}${within(s.Datacenters)}`),
  ...(row.NodeIdentities ?? []).map((n) => `node ${n.NodeName} in ${n.Datacenter}`),
  ...(row.TemplatedPolicies ?? []).map((t) => `${t.TemplateName}${t.TemplateVariables?.name ? ` for ${t.TemplateVariables.name}` : ""}${within(t.Datacenters)}`),
];

// granted lists the grants of a token or role, by name.
export function granted(row) {
  return [...[...(row.Roles ?? []), ...(row.Policies ?? [])].map((link) => linkName(row, link)), ...identities(row)];
}

// tokenName returns the description of a token. The start of its ID tells apart those that have none.
export function tokenName({ AccessorID, Description }) { return Description || `unnamed token ${AccessorID.slice(0, 8)}`; }

// linkName names a role or policy of a row. A list of tokens lacks the descriptions of their policies. The token of a
// host has the same one as its policy, unless somebody has added the policy of another host.
function linkName(row, link) {
  const expanded = row.ExpandedPolicies?.find((policy) => policy.ID === link.ID);
  if (expanded) return policyName(expanded);

  const ofOneHost = row.Policies?.filter(isHostPolicy).length === 1;
  return policyName(link, ofOneHost ? row.Description : "");
}

const where = { tokens: (id) => `${path("/v1/acl/token/", id)}?expanded`, policies: (id) => path("/v1/acl/policy/", id), roles: (id) => path("/v1/acl/role/", id) };

export function aclRow(app, kind, id) {
  const stop = new AbortController(), body = h("div"), title = h("span", null, id);
  follow(where[kind](id), stop.signal, (row) => {
    if (row) title.textContent = kind === "tokens" ? tokenName(row) : policyName(row);
    redraw(body, row ? show(app, kind, row) : h("p", { class: "empty" }, "It does not exist, or no longer."));
  }, (error) => {
    app.showError("acl", error);
    if (error?.status === 403) redraw(body); // a deleted token gets this status too
  });
  return {
    title: id, up: app.link("access", kind), close: () => { stop.abort(); app.showError("acl", null); }, update() {},
    element: h("section", null, h("h1", null, h("a", { href: app.link("access", kind) }, kind[0].toUpperCase() + kind.slice(1)), h("span", { class: "dim" }, " / "), title), body),
  };
}

function show(app, kind, row) {
  const links = (to, list) => (list?.length ? list.map((link, i) => [i > 0 && ", ", h("a", { key: link.ID, href: app.link("access", to, link.ID) }, linkName(row, link))]) : "");
  return [
    facts([["Name", isHostPolicy(row) ? row.Name : ""], ["Description", row.Description], ["Roles", links("roles", row.Roles)], ["Policies", links("policies", row.Policies)],
      ["Identities", identities(row).join("; ")], ["Datacenters", row.Local ? "only this one" : (row.Datacenters ?? []).join(", ")],
      ["Created", Date.parse(row.CreateTime) > 0 ? time(row.CreateTime) : ""], ["Expires", row.ExpirationTime && time(row.ExpirationTime, "until")]]),
    detailsSection([["Accessor ID", row.AccessorID], ["ID", row.ID], ...indexesOf(row)]),
    kind === "policies" && [h("h2", null, "Rules"), preformatted(row.Rules || "none", { class: "records" })],
    kind === "tokens" && [h("h2", null, "Rules of all policies"),
      (row.ExpandedPolicies ?? []).flatMap((p) => [h("h3", { key: p.ID }, policyName(p)), preformatted(p.Rules || "none", { key: p.ID, class: "records" })]),
      !row.ExpandedPolicies?.length && h("p", { class: "empty" }, `None. The default policy (${row.AgentACLDefaultPolicy}) applies.`)],
  ];
}
