// Tests the ACL pages, and what each token may see and change.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

// config has a management token that the tests know.
export const config = { node_name: "web1", acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root", agent: "root", config_file_service_registration: "root" } },
  services: [{ name: "checkout", port: 8080 }, { name: "cart", port: 7000 }] };

const notice = (view, text) => view.locator("#notices", { hasText: text }).waitFor();
const row = (view, name) => view.locator("tr[data-key]", { has: view.getByRole("link", { name, exact: true }) });

// useToken enters a token, which reloads the page.
async function useToken(view, secret) {
  await view.locator("#token").click();
  await view.getByRole("dialog").getByLabel("Secret ID").fill(secret);
  await Promise.all([view.waitForEvent("load"), view.getByRole("button", { name: "Use" }).click()]);
}

// fill creates keys, and returns a token that may read the shop and write its banner.
export async function fill(agent) {
  agent.token = "root";
  await eventually(() => agent.get("/v1/acl/token/self")); // the leader creates the management token
  for (const key of ["shop/banner", "shop/settings", "other/key"]) await agent.put(`/v1/kv/${encodeURIComponent(key)}`, `value of ${key}`);
  await agent.put("/v1/acl/policy", { Name: "shop", Description: "<b>reads</b> the shop",
    Rules: 'key_prefix "shop/" { policy = "read" }\nkey "shop/banner" { policy = "write" }\nservice "checkout" { policy = "read" }\nnode_prefix "" { policy = "read" }' });
  await agent.put("/v1/acl/role", { Name: "staff", Policies: [{ Name: "shop" }] });
  return JSON.parse(await agent.put("/v1/acl/token", { Description: "shop window", Roles: [{ Name: "staff" }] })).SecretID;
}

export const steps = {
  async "the pages show only what the token may read"({ view, agent, secret }) {
    await view.goto(`${agent.base}/ui/#/services`);
    await view.locator(".sign-in", { hasText: "muster acl token create" }).waitFor();
    await useToken(view, "misspelt");
    await notice(view, "does not know this token");
    await useToken(view, secret);
    await row(view, "checkout").waitFor();
    await eventually(async () => assert.equal(await view.locator("tr[data-key]").count(), 1));
    await view.locator("#token").click();
    await view.getByRole("status").getByText('This page uses the token "shop window".').waitFor();
    await view.getByRole("button", { name: "Remove token" }).click();
    await view.getByRole("heading", { name: "Sign in" }).waitFor();
  },

  async "what the token may not write is read-only"({ view, agent, secret }) {
    await visit(view, agent.base, "#/kv/");
    await useToken(view, secret);
    await visit(view, agent.base, "#/kv/shop/");
    await view.getByRole("link", { name: "New key" }).waitFor({ state: "hidden" });
    await view.getByRole("link", { name: "settings" }).click();
    await view.locator("form.edit [role=status]", { hasText: "You need the permission key:write" }).waitFor();
    for (const name of ["Save", "Delete"]) await eventually(async () => assert.ok(await view.getByRole("button", { name, exact: true }).isDisabled()));
    await eventually(async () => assert.equal(await view.getByLabel("Value").inputValue(), "value of shop/settings"));
    await visit(view, agent.base, "#/kv/shop/banner");
    await view.locator(".facts dt", { hasText: "Size" }).waitFor();
    await view.getByLabel("Value").fill("Sale");
    await view.getByRole("button", { name: "Save" }).click();
    await view.locator("form.edit [role=status]", { hasText: "Saved." }).waitFor();
    await visit(view, agent.base, "#/kv/other/key");
    await notice(view, 'Your token lacks the permission key:read on "other/key".');
  },

  async "tokens, policies and roles are listed and shown, without secrets"({ view, agent, secret, shot }) {
    await visit(view, agent.base, "#/access");
    await notice(view, "This needs a token with the permission acl:read.");
    await useToken(view, "root");
    await row(view, "shop window").waitFor();
    await shot("access");
    await view.getByRole("link", { name: "shop window" }).click();
    await view.getByRole("heading", { name: "shop", exact: true }).waitFor();
    await view.locator("pre", { hasText: 'key "shop/banner"' }).waitFor();
    assert.ok(!(await view.content()).includes(secret));
    await view.getByRole("link", { name: "staff" }).click();
    await view.getByRole("link", { name: "shop", exact: true }).click();
    await view.getByText("<b>reads</b> the shop").waitFor();
    await view.setViewportSize({ width: 360, height: 740 });
    await eventually(async () => assert.ok(await view.evaluate(() => Math.max(document.documentElement.scrollWidth, document.querySelector("main").scrollWidth)) <= 360));
  },
};
