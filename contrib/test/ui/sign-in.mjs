// Tests who gets the form to sign in, in a cluster from "muster init".

import assert from "node:assert/strict";
import { Agent, eventually } from "./agent.mjs";
import { row, visit } from "./pages.mjs";

/** @typedef {import("playwright-core").Page} Page */

const anonymous = "/v1/acl/token/00000000-0000-0000-0000-000000000002";

/** @param {Page} view */
const form = (view) => view.locator(".sign-in");

/**
 * signIn types a token into the form, which must have the focus.
 *
 * @param {Page} view
 * @param {string} secret
 */
export async function signIn(view, secret) {
  await view.locator("#sign-in-secret:focus").waitFor();
  await view.keyboard.type(secret);
  await Promise.all([view.waitForEvent("load"), view.keyboard.press("Enter")]);
}

/**
 * withAnonymousRules runs a test while requests without a token have these rules.
 *
 * @param {Agent} agent
 * @param {string} Rules
 * @param {() => Promise<void>} test
 */
async function withAnonymousRules(agent, Rules, test) {
  const { ID } = JSON.parse(await agent.put("/v1/acl/policy", { Name: "public", Rules }));
  await agent.put(anonymous, { Policies: [{ ID }] });

  try {
    await test();
  } finally {
    await agent.request("DELETE", `/v1/acl/policy/${ID}`);
  }
}

/** @returns {Promise<Agent>} a secured server with the service "web" and the key "motd" */
export async function start() {
  const agent = await Agent.secured("127.61.7.21", "server1");
  await eventually(() => agent.put("/v1/kv/motd", "hello"));
  await agent.put("/v1/agent/service/register", { Name: "web", Port: 80 });
  return agent;
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "a secure cluster begins with a form, and then follows the link"({ view, agent, look }) {
    await view.goto(`${agent.base}/ui/#/services/web`);
    await view.getByRole("heading", { name: "Sign in" }).waitFor();
    assert.equal(await view.locator("main table").count(), 0);
    assert.equal(await view.locator("#live").isVisible(), false);
    await look("sign-in");

    await view.keyboard.type("two words");
    await view.keyboard.press("Enter");
    await form(view).getByText("A token has no spaces").waitFor();
    await form(view).getByLabel("Secret ID").clear();

    await signIn(view, "misspelt");
    await view.locator("#notices", { hasText: "does not know this token" }).waitFor();

    await signIn(view, agent.token);
    await view.locator(".pane h2", { hasText: "web" }).waitFor();
    await view.locator("#live[data-state=live]").waitFor();
  },

  async "no page says that there is nothing where the token cannot see"({ view, agent, look }) {
    const { SecretID } = JSON.parse(await agent.put("/v1/acl/token", { Policies: [{ Name: "ui" }] }));
    const { ID } = JSON.parse(await agent.put("/v1/session/create", {}));
    await agent.put(`/v1/kv/motd?acquire=${ID}`, "hello");

    await view.goto(`${agent.base}/ui/`);
    await signIn(view, SecretID);

    for (const [page, lists] of [["kv/", 1], ["sessions", 2]]) {
      await view.goto(`${agent.base}/ui/#/${page}`);
      await view.reload(); // each page must find out by itself
      await eventually(async () => assert.equal(await view.getByText("Your token sees nothing here").count(), lists));
      assert.doesNotMatch(await view.locator("main").innerText(), /\bNo |0 of 0/);
    }
    await look("sessions-hidden");
    await view.setViewportSize({ width: 360, height: 740 });
    await look("sessions-hidden-narrow");

    await view.goto(`${agent.base}/ui/#/services`);
    await row(view, "web").waitFor();
    await view.locator("#filter").fill("no-such-name");
    await view.getByText("No service matches.").waitFor(); // the token sees all services

    await agent.put(`/v1/session/destroy/${ID}`);
  },

  async "an anonymous reader of one service gets no form"({ view, agent }) {
    await withAnonymousRules(agent, 'service "web" { policy = "read" } node "server1" { policy = "read" }', async () => {
      await visit(view, agent.base, "#/services");
      await row(view, "web").waitFor();
    });
  },

  async "an anonymous reader of keys gets past the form"({ view, agent }) {
    await withAnonymousRules(agent, 'key_prefix "" { policy = "read" }', async () => {
      await view.goto(`${agent.base}/ui/`);
      await form(view).waitFor();

      await view.getByRole("link", { name: "Key/value" }).click();
      await row(view, "motd").waitFor();
      await view.locator("#live[data-state=live]").waitFor();

      await view.getByRole("link", { name: "Services" }).click();
      await form(view).waitFor();
      await view.keyboard.press("/");
      await view.locator("#sign-in-secret:focus").waitFor();
    });
  },

  async "the form gives way when an anonymous reader's first node appears"({ view, agent }) {
    await withAnonymousRules(agent, 'node_prefix "public-" { policy = "read" }', async () => {
      await view.goto(`${agent.base}/ui/#/nodes`);
      await form(view).waitFor();

      await agent.put("/v1/catalog/register", { Node: "public-1", Address: "192.0.2.1" });
      await row(view, "public-1").waitFor();
      await agent.put("/v1/catalog/deregister", { Node: "public-1" });
    });
  },

  async "an empty catalog that anybody may read gets no form"({ view, agent }) {
    await view.route("**/v1/internal/ui/nodes*", (route) => route.fulfill({ json: [] }));

    await withAnonymousRules(agent, 'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }', async () => {
      await visit(view, agent.base, "#/services");
      await view.getByRole("table", { name: "Services" }).waitFor();
    });
  },

  async "a new cluster without ACLs and without a leader gets no form"({ view }) {
    const lone = await Agent.member("127.61.7.22", { node_name: "s1", server: true, bootstrap_expect: 3 });

    try {
      await eventually(() => lone.get("/v1/agent/self"));
      await view.goto(`${lone.base}/ui/`);
      await view.getByText(/0 of 0 services|The agent cannot show the catalog/).waitFor();
      assert.equal(await view.locator("#token").isVisible(), false);
    } finally {
      await lone.stop();
    }
  },

  async "a browser that may not write gets the form too"({ view }) {
    const guarded = await Agent.member("127.61.7.24", {
      node_name: "s1",
      server: true,
      bootstrap_expect: 1,
      acl: { enabled: true, default_policy: "deny" },
      http_config: { allow_write_http_from: ["192.0.2.1/32"] },
    });

    try {
      await eventually(async () => assert.ok(await guarded.get("/v1/status/leader")));
      await view.goto(`${guarded.base}/ui/`);
      await form(view).waitFor();
    } finally {
      await guarded.stop();
    }
  },
};
