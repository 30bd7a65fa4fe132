// Tests that somebody can follow a deployment in the list of instances.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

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
};
