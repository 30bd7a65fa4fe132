// Tests that somebody can follow a deployment in the list of instances.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

/**
 * showsNumber runs in the browser. It reports whether the number in a node's name is inside the name's box.
 *
 * @param {HTMLElement} name
 * @returns {boolean}
 */
function showsNumber(name) {
  const text = name.ownerDocument.createTreeWalker(name, NodeFilter.SHOW_TEXT).nextNode();
  const start = text.data.search(/\d/);

  const range = name.ownerDocument.createRange();
  range.setStart(text, start);
  range.setEnd(text, start + 2);

  const number = range.getBoundingClientRect();
  const box = name.getBoundingClientRect();
  return number.left >= box.left - 1 && number.right <= box.right + 1;
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "instances are listed by node, with their tags"({ view, agent, look }) {
    const markup = "<b>canary</b>";
    const register = (Node, ID, Tags) => agent.put("/v1/catalog/register", { Node, Address: "192.0.2.1", Service: { ID, Service: "shop", Port: 80, Tags } });
    const rows = view.getByRole("table", { name: "Instances of shop" }).locator("tr[data-key]");
    const shows = (selector, want) => eventually(async () => assert.deepEqual(await rows.locator(selector).allInnerTexts(), want));

    await register("app2", "shop", ["v1"]);
    await register("app1", "shop-next", ["v2", markup]);
    await register("app1", "shop", ["v1"]);

    await visit(view, agent.base, "#/services/shop");
    await shows("a", ["app1", "app1\nshop-next", "app2"]);
    await shows(".tag", ["v1", "v2", markup, "v1"]);

    const inTimeline = view.getByRole("table", { name: "Health over time" }).getByRole("link");
    await eventually(async () => assert.deepEqual(await inTimeline.allInnerTexts(), ["app1", "app1\nshop-next", "app2"]));
    await look("instances");

    await register("app2", "shop", ["v2"]);
    await shows(".tag", ["v1", "v2", markup, "v2"]);

    await view.setViewportSize({ width: 400, height: 740 });
    await shows(".more .tag", ["v1", "v2", markup, "v2"]);
    await look("instances-phone");

    for (const Node of ["app1", "app2"]) await agent.put("/v1/catalog/deregister", { Node });
  },

  async "a check that nobody probes says so, and keeps its status"({ view, agent, look }) {
    const register = (Output) => agent.put("/v1/catalog/register", {
      Node: "rds", Address: "192.0.2.1", Service: { Service: "orders", Port: 5432 },
      Check: { Name: "up", ServiceID: "orders", Status: "passing", Output, Definition: { TCP: "192.0.2.1:5432" } },
    });
    await register("");

    for (const page of ["#/services", "#/nodes/rds", "#/services/orders"]) {
      await visit(view, agent.base, page);
      await view.getByText("no agent probes it").waitFor();
    }

    const warning = view.locator(".check.passing").getByText(/No agent probes this check.*external_probes\.enabled/);
    await warning.waitFor();
    await view.locator(".pane").getByText("registered in the catalog").waitFor();
    await look("unobserved");
    await view.setViewportSize({ width: 400, height: 900 });
    await look("unobserved-phone");

    await register("from another program");
    await warning.waitFor({ state: "detached" });
    await agent.put("/v1/catalog/deregister", { Node: "rds" });
  },

  async "a service shows its DNS name, whole ports, and the tag that differs"({ view, agent, look }) {
    const shared = ["production", "frankfurt", "postgres-16", "backup-nightly", "team-payments"];
    const nodes = [["ledger1", "192.168.100.200", "primary"], ["ledger2", "2001:db8:100:20::12", "replica"]];
    for (const [Node, Address, role] of nodes) {
      await agent.put("/v1/catalog/register", { Node, Address, Service: { Service: "ledger", Port: 25432, Tags: [...shared, role] } });
    }

    await visit(view, agent.base, "#/services/ledger");
    const table = view.getByRole("table", { name: "Instances of ledger" });
    const linesOf = (ports) => ports.map((port) => port.getClientRects().length);

    for (const width of [1920, 1280, 1024, 400]) {
      await view.setViewportSize({ width, height: 740 });
      await eventually(async () => {
        assert.deepEqual(await table.locator(".tag:first-child:visible").allInnerTexts(), ["primary", "replica"]);
        assert.deepEqual(await table.locator(".port").evaluateAll(linesOf), [1, 1]);
      });
      await look(`service-${width}`);
    }

    await view.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await view.getByRole("button", { name: "Copy" }).click();
    await eventually(async () => assert.equal(await view.evaluate("navigator.clipboard.readText()"), "ledger.service.consul"));

    for (const [Node] of nodes) await agent.put("/v1/catalog/deregister", { Node });
  },

  async "a long node name keeps the part that tells it apart"({ view, agent, look }) {
    const nodes = ["production-frankfurt-storefront-01", "web02.production.frankfurt.example.com"];
    for (const Node of nodes) {
      await agent.put("/v1/catalog/register", { Node, Address: "192.0.2.1", Service: { ID: "front-80", Service: "front", Port: 80 } });
    }

    await view.setViewportSize({ width: 1024, height: 740 });
    await visit(view, agent.base, "#/services/front");

    for (const node of nodes) {
      const name = view.getByRole("table", { name: "Instances of front" }).locator(".node", { hasText: node });
      await eventually(async () => assert.ok(await name.evaluate(showsNumber), `the number of ${node} is cut off`));
    }
    await look("instances-long-names");

    for (const Node of nodes) await agent.put("/v1/catalog/deregister", { Node });
  },
};
