// Shows the service of contrib/example that README describes.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { eventually } from "./agent.mjs";

// config returns the example's definitions for an agent at the address.
export async function config(address) {
  const text = await readFile(new URL("../../example/api.json", import.meta.url), "utf8");
  const json = text.replace(/^\s*\/\/.*$/gm, "").replace(/,(\s*[}\]])/g, "$1");
  return { node_name: "vm", ...JSON.parse(json.replace("127.0.0.1:8500", `${address}:8500`)) };
}

export const steps = {
  async "the example of README has one failing instance"({ view, agent, shot }) {
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/api?passing")).length, 2));
    await view.setViewportSize({ width: 1120, height: 536 });
    await view.goto(`${agent.base}/ui/#/services/api/vm/api-3`);
    await view.locator(".check.critical pre", { hasText: "connection refused" }).waitFor();
    await view.getByText("3 of 3 instances").waitFor();
    await shot("example");
  },
};
