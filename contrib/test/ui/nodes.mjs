// Tests that a node is green only while all its instances are in DNS.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { eventually } from "./agent.mjs";
import { row, visit } from "./pages.mjs";

/** @param {import("playwright-core").Page} view */
const mark = (view) => row(view, "app1").locator("th .badge");

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "a node warns while DNS leaves out an instance that passes"({ view, agent, look }) {
    let hangs = false;
    const waiting = [];
    const backend = createServer((request, response) => (hangs && request.url === "/a" ? waiting.push(response) : response.end()));
    await once(backend.listen(0, "127.0.0.1").unref(), "listening");

    for (const ID of ["a", "b"]) {
      const Check = { HTTP: `/${ID}`, Timeout: "5m" };
      await agent.put("/v1/agent/service/register", { Name: "api", ID, Address: "127.0.0.1", Port: backend.address().port, Check });
    }
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/api?passing")).length, 2));

    await visit(view, agent.base, "#/nodes");
    await mark(view).and(view.locator(".passing")).waitFor();

    hangs = true;
    await row(view, "app1").getByText("1 of 3 not in DNS").waitFor();
    assert.equal(await mark(view).getAttribute("class"), "badge warning");
    await view.getByText("1 of 1 nodes, 1 with failures").waitFor();
    await look("node-out");

    await row(view, "app1").click();
    await view.locator(".head", { hasText: "1 of 3 instances are not in DNS" }).locator(".badge.warning").waitFor();
    assert.match(await view.locator("table.plain tbody tr").first().innerText(), /not in DNS\s+a\s[^]*its probe is overdue/);
    await look("node-out-page");

    hangs = false;
    for (const response of waiting) response.end();
    await view.locator(".head .badge.passing").waitFor();

    for (const id of ["a", "b"]) await agent.put(`/v1/agent/service/deregister/${id}`);
    backend.close();
  },

  async "a node shows that one of its instances is in maintenance"({ view, agent }) {
    await agent.put("/v1/agent/service/register", { Name: "batch" });
    await agent.put("/v1/agent/service/maintenance/batch?enable=true");

    await visit(view, agent.base, "#/nodes");
    await row(view, "app1").getByText("1 of 2 in maintenance").waitFor();
    assert.equal(await mark(view).getAttribute("class"), "badge maintenance");
    assert.equal(await view.locator(".count").textContent(), "1 of 1 nodes, 1 with instances in maintenance");

    await row(view, "app1").click();
    await view.locator(".head .badge", { hasText: "partly in maintenance" }).waitFor();

    await agent.put("/v1/agent/service/deregister/batch");
  },

  async "warnings that cost a place in DNS count as failures, and keep their output"({ view, agent }) {
    const instances = [["one-lost", "a", "critical"], ["two-lost", "a", "warning"], ["two-lost", "b", "warning"], ["two-lost", "c", "passing"]];
    for (const [Node, ID, Status] of instances) {
      const Check = { CheckID: ID, Name: "disk", ServiceID: ID, Status, Output: "disk 91% full" };
      await agent.put("/v1/catalog/register", { Node, Address: "192.0.2.1", Service: { ID, Service: "store" }, Check });
    }

    await visit(view, agent.base, "#/nodes");
    await row(view, "two-lost").getByText("2 of 3 not in DNS").waitFor();
    assert.deepEqual(await view.locator("tr[data-key] a").allTextContents(), ["two-lost", "one-lost", "app1"]);

    await row(view, "two-lost").click();
    await view.getByText(/disk 91% full · .*only_passing/).first().waitFor();

    for (const Node of ["one-lost", "two-lost"]) await agent.put("/v1/catalog/deregister", { Node });
  },
};
