// Tests that the pages show which instances compete for an exclusive tag.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { inspect } from "./inspect.mjs";
import { visit } from "./pages.mjs";

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {import("./agent.mjs").Agent} Agent
 */

/**
 * register adds an instance that claims the tag "primary" while its TTL check passes.
 *
 * @param {Agent} agent
 * @param {string} Name
 * @param {string} ID
 * @param {boolean} SinglePrimary
 */
function register(agent, Name, ID, SinglePrimary) {
  const rule = { Tag: "primary", Exclusive: true, SinglePrimary, Check: { TTL: "1h" } };
  return agent.put("/v1/agent/service/register", { Name, ID, Port: 5432, TagRules: [rule] });
}

/**
 * @param {Agent} agent
 * @param {string} id
 * @param {"pass" | "fail"} result
 */
function report(agent, id, result) {
  return agent.put(`/v1/agent/check/${result}/${encodeURIComponent(`_service_tag:${id}:primary`)}`);
}

/**
 * promote makes an instance claim the tag, and waits until it has it.
 *
 * @param {Agent} agent
 * @param {string} service
 * @param {string} id
 */
async function promote(agent, service, id) {
  await report(agent, id, "pass");
  await eventually(async () => assert.equal((await agent.get(`/v1/catalog/service/${service}?tag=primary`))[0].ServiceID, id));
}

/**
 * showsMarks waits until the rows have these marks, in this order.
 *
 * @param {Page} view
 * @param {string[]} want each an instance's ID and its mark
 */
function showsMarks(view, want) {
  const describe = (marks) => marks.map((mark) => `${mark.closest("tr").querySelector(".instance-id").textContent} ${mark.textContent}`);
  return eventually(async () => assert.deepEqual(await view.locator(".list .claim").evaluateAll(describe), want));
}

/**
 * @param {Page} view
 * @param {string} name of a row of the timeline
 */
function strip(view, name) {
  return view.getByRole("table", { name: "Health over time" }).locator("tr[data-key]", { hasText: name }).locator(".strip");
}

/**
 * endsWith waits until a strip of the timeline ends with a status.
 *
 * @param {Page} view
 * @param {string} name
 * @param {string} status
 */
function endsWith(view, name, status) {
  return eventually(async () => assert.equal(await strip(view, name).locator("span").last().getAttribute("class"), status, name));
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "claims: the holder and its rival are marked, also in the timeline"(context) {
    const { view, agent } = context;
    const rival = "orders-<b>3";
    for (const id of ["orders-1", "orders-2", rival]) await register(agent, "orders", id, false);
    await promote(agent, "orders", "orders-2");
    await report(agent, rival, "pass");

    await visit(view, agent.base, "#/services/orders?range=5min");
    await showsMarks(view, ["orders-2 holds primary", `${rival} also claims primary`]);
    await view.locator(".claims").getByText(`${rival} on db1 also claims the tag "primary", but orders-2 on db1 already has it.`).waitFor();
    await endsWith(view, "the service", "conflict");
    await endsWith(view, rival, "conflict");
    await endsWith(view, "orders-2", "passing");
    await inspect(context, "rival");

    await view.getByLabel("Failing only").check();
    await view.getByText("2 of 3 instances").waitFor();

    await visit(view, agent.base, "#/nodes/db1");
    await view.locator(".plain tr", { hasText: "also claims primary" }).getByText("orders-2 on db1 already has it").waitFor();
    await inspect(context, "rival-node");

    await visit(view, agent.base, "#/query?name=primary.orders.service.consul");
    await view.locator(".claims").getByText(`${rival} on db1 claims it too`).waitFor();
    await inspect(context, "rival-dns");
    assert.equal(await view.locator("main b").count(), 0);

    // Once the conflict is over, only the events tell of it. So these lines also notice a change of their wording.
    await report(agent, rival, "fail");
    await visit(view, agent.base, "#/services/orders");
    await endsWith(view, rival, "passing");
    await showsMarks(view, []);
    assert.match(await strip(view, "the service").getAttribute("aria-label"), /tag conflict \d+ s/);

    await report(agent, rival, "pass");
    await endsWith(view, rival, "conflict");
    await agent.put("/v1/agent/service/deregister/orders-2");
    await view.locator(".events li", { hasText: /orders-<b>3.*tags primary/ }).waitFor();
    await endsWith(view, rival, "passing");
  },

  async "claims: an instance that single_primary keeps out says why, and what to do"(context) {
    const { view, agent } = context;
    await register(agent, "ledger", "ledger-1", true);
    await promote(agent, "ledger", "ledger-1");
    await register(agent, "ledger", "ledger-2", true);
    await report(agent, "ledger-2", "pass");

    await view.route("**/v1/history?*", (route) => { // as if the conflict had begun before the range
      const now = Date.now();
      return route.fulfill({ json: { Server: "db1", Begins: new Date(now - 86400e3), Ends: new Date(now), Events: [] } });
    });
    await visit(view, agent.base, "#/services/ledger/db1/ledger-2");
    await showsMarks(view, ["ledger-1 holds primary", "ledger-2 kept out of primary"]);
    await view.locator(".pane").getByText(/may lack writes\. Stop it, or rebuild it as a replica/).waitFor();
    await eventually(async () => assert.match(await strip(view, "ledger-2").getAttribute("aria-label"), /^tag conflict (1 h|59 min)/));
    assert.equal(await view.getByText("force-primary").count(), 0, "force-primary is offered while the holder is healthy");

    await agent.put("/v1/agent/service/deregister/ledger-1");
    await showsMarks(view, ["ledger-2 kept out of primary"]);
    await view.locator(".claims").getByText("muster services force-primary -id ledger-2").waitFor();
    await inspect(context, "kept-out");
  },
};
