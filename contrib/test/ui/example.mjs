// Shows the service of contrib/example that README describes, and takes README's picture.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { eventually } from "./agent.mjs";
import { row, visit } from "./pages.mjs";

// config returns the example's definitions for an agent at the address.
export async function config(address) {
  const text = await readFile(new URL("../../example/api.json", import.meta.url), "utf8");
  const json = text.replace(/^\s*\/\/.*$/gm, "").replace(/,(\s*[}\]])/g, "$1");
  return { node_name: "server1", ...JSON.parse(json.replace("127.0.0.1:8500", `${address}:8500`)) };
}

// shop is the catalog in README's picture.
const shop = [
  { name: "checkout", port: 8080, tags: ["v2.4"], nodes: ["app1", "app2", "app3", "app4"], failsOn: "app3" },
  { name: "cart", port: 8081, tags: ["v1.9"], nodes: ["app1", "app2", "app4"] },
  { name: "search", port: 9200, tags: ["v3.1"], nodes: ["app2", "app3", "app4"] },
  { name: "storefront", port: 443, tags: ["public"], nodes: ["app1", "app2", "app3", "app4", "app5", "app6"] },
  { name: "payments", port: 8443, tags: ["v5.0", "pci"], nodes: ["app5", "app6"] },
  { name: "postgres", port: 5432, tags: ["primary"], nodes: ["db1"] },
  { name: "postgres", port: 5432, tags: ["replica"], nodes: ["db2", "db3"] },
  { name: "redis", port: 6379, tags: ["sessions"], nodes: ["db2", "db3"] },
];

async function registerShop(agent) {
  for (const { name, port, tags, nodes, failsOn } of shop) {
    for (const Node of nodes) {
      const Address = `10.0.${Node.startsWith("db") ? 2 : 1}.1${Node.at(-1)}`;
      const failure = { Status: "critical", Output: `HTTP GET http://${Address}:${port}/health: 503 Service Unavailable Output: no database connection` };
      const Check = { CheckID: name, Name: "health", ServiceID: name, Status: "passing", ...(Node === failsOn && failure) };
      await agent.put("/v1/catalog/register", { Node, Address, Service: { Service: name, Port: port, Tags: tags }, Check });
    }
  }
}

export const steps = {
  async "the example of README has one failing instance"({ view, agent }) {
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/api?passing")).length, 2));
    await view.goto(`${agent.base}/ui/#/services/api/server1/api-3`);
    await view.locator(".check.critical pre", { hasText: "connection refused" }).waitFor();
    await view.getByText("3 of 3 instances").waitFor();
  },

  async "the picture of README shows whole rows, and one failure with its cause"({ view, agent, shot }) {
    for (const id of ["api-1", "api-2", "api-3"]) await agent.put(`/v1/agent/service/deregister/${id}`);
    await view.setViewportSize({ width: 1200, height: 567 });
    await visit(view, agent.base, "#/services");
    await registerShop(agent);

    await row(view, "redis").getByText("2 of 2").waitFor();
    await view.getByText("8 of 8 services").waitFor();
    await row(view, "checkout").getByText("app3: 503 Service Unavailable at 10.0.1.13:8080").waitFor();
    assert.equal(await view.locator(".trouble").count(), 1);
    assert.equal(await view.locator(".rows").evaluate((list) => list.scrollHeight - list.clientHeight), 0, "a row is cut off");
    await shot("example");
  },
};
