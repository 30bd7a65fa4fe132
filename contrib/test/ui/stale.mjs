// Tests that the pages stay current, and do not hide what the user looks for.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

const row = (view, text) => view.locator("tr[data-key]", { hasText: text });

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "stale: a waiter takes over a lock"({ view, agent }) {
    const create = async (Name) => JSON.parse(await agent.put("/v1/session/create", { Name })).ID;
    const [first, second] = [await create("early"), await create("patient")];
    await agent.put(`/v1/kv/jobs/turn?acquire=${first}`);

    await visit(view, agent.base, "#/sessions");
    await row(view, "early holds a lock").waitFor();
    await row(view, "patient holds no lock").waitFor();

    await agent.put(`/v1/kv/jobs/turn?release=${first}`);
    await agent.put(`/v1/kv/jobs/turn?acquire=${second}`);
    await view.locator(".locks tr", { hasText: "jobs/turn" }).getByRole("link", { name: "patient" }).waitFor();
    await row(view, "patient holds a lock").waitFor();
  },

  async "stale: a filter by tag keeps the failures in the timeline"({ view, agent }) {
    const Check = { CheckID: "beat", TTL: "1h", Status: "passing" };
    await agent.put("/v1/agent/service/register", { Name: "tagged", Tags: ["blue"], Check });
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/tagged?passing")).length, 1));
    await agent.put("/v1/agent/check/fail/beat?note=no+disk");

    await visit(view, agent.base, "#/services/tagged?filter=blue");
    await view.getByRole("list", { name: "Events" }).getByText("no disk").first().waitFor();
    await view.getByRole("table", { name: "Health over time" }).locator(".strip .critical").waitFor();
  },

  async "stale: a hold shows its reason, and is lifted where it is seen"({ view, agent }) {
    await agent.put("/v1/agent/service/register", { Name: "resting" });
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/resting")).length, 1));

    for (const page of ["#/services/resting", "#/nodes/app1"]) {
      await agent.put("/v1/holds", { Selection: { Service: "resting" }, Reason: "new disks", Force: true });
      await visit(view, agent.base, "#/query?name=resting");
      await view.locator(".against", { hasText: "new disks" }).waitFor();

      await visit(view, agent.base, page);
      await view.getByRole("button", { name: "Lift" }).click();
      await view.getByRole("dialog").getByRole("button", { name: "Lift" }).click();
      await eventually(async () => assert.deepEqual(await agent.get("/v1/holds"), []));
    }
  },

  async "stale: the filter finds a service that has only a history"({ view, agent }) {
    await agent.put("/v1/catalog/register", { Node: "far", Address: "192.0.2.1", Service: { Service: "vanished" } });
    await agent.put("/v1/catalog/deregister", { Node: "far" });
    await eventually(async () => assert.ok((await agent.get("/v1/history?service=vanished")).Events.length > 0));

    await visit(view, agent.base, "#/services?filter=vani");
    await view.getByRole("link", { name: "vanished" }).click();
    await view.getByRole("list", { name: "Events" }).getByText("deregistered").first().waitFor();
  },

  async "stale: Back returns to the same place in a list"({ view, agent }) {
    await agent.put("/v1/txn", Array.from({ length: 60 }, (_, i) => ({ KV: { Verb: "set", Key: `many/${100 + i}` } })));
    await visit(view, agent.base, "#/kv/many/");
    await view.getByRole("link", { name: "100" }).waitFor();

    await view.locator(".rows").evaluate((rows) => rows.scrollTo(0, rows.scrollHeight));
    await view.getByRole("link", { name: "159" }).click();
    await view.getByLabel("Value").waitFor();
    await view.goBack();
    await view.getByRole("link", { name: "159" }).waitFor();
  },

  async "stale: the DNS page looks up an address"({ view, agent }) {
    await visit(view, agent.base, `#/query?name=${agent.address}&type=PTR`);
    await view.locator(".records", { hasText: "app1.node.dc1.consul." }).waitFor();
  },

  async "stale: an error stays on its page"({ view, agent }) {
    await visit(view, agent.base, "#/kv/?new=1");
    await view.getByRole("button", { name: "Create" }).click();
    await view.locator("#notices", { hasText: "Enter a key." }).waitFor();

    await view.getByRole("link", { name: "Nodes" }).click();
    await view.getByRole("heading", { name: "Nodes" }).waitFor();
    assert.equal(await view.locator("#notices").innerText(), "");
  },
};
