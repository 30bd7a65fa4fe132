// Shows contrib/example as a reader of README sees it, and takes README's picture.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { eventually } from "./agent.mjs";
import { row, visit } from "./pages.mjs";

async function definitions(file, address) {
  const text = await readFile(new URL(`../../example/${file}`, import.meta.url), "utf8");
  const json = text.replace(/^\s*\/\/.*$/gm, "").replace(/,(\s*[}\]])/g, "$1");
  return JSON.parse(json.replace("127.0.0.1:8500", `${address}:8500`));
}

// config returns the example's definitions for an agent at the address.
export async function config(address) {
  return { node_name: "vm", ...(await definitions("api.json", address)), ...(await definitions("db.json", address)) };
}

export const steps = {
  async "the example of README has one failing instance"({ view, agent }) {
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/api?passing")).length, 2));
    await view.goto(`${agent.base}/ui/#/services/api/vm/api-3`);
    await view.locator(".check.critical pre", { hasText: "connection refused" }).waitFor();
    await view.getByText("3 of 3 instances").waitFor();
  },

  async "the picture of README shows whole rows, and one failure with its cause"({ view, agent, shot }) {
    let status = 200;
    const backend = createServer((_, reply) => reply.writeHead(status).end()).listen(9001, "127.0.0.1");
    await once(backend, "listening");

    try {
      await view.setViewportSize({ width: 1300, height: 435 });
      await visit(view, agent.base, "#/services");
      await row(view, "api").getByText("3 of 3").waitFor();

      status = 503;
      await view.getByText("3 of 3 services").waitFor();
      await row(view, "db").getByText("1 of 1").waitFor();
      await row(view, "api").getByText("vm: 503 Service Unavailable at 127.0.0.1:9001").waitFor();
      assert.equal(await view.locator(".trouble").count(), 1);
      assert.equal(await view.locator(".rows").evaluate((list) => list.scrollHeight - list.clientHeight), 0, "a row is cut off");
      await shot("example");
    } finally {
      backend.close();
      backend.closeAllConnections();
    }
  },

  async "the header leads to the manual"({ view, agent }) {
    await visit(view, agent.base, "#/services");

    const opened = view.waitForEvent("popup");
    await view.getByRole("banner").getByRole("link", { name: "Manual" }).click();
    const manual = await opened;
    await manual.getByRole("link", { name: "Runbook" }).first().waitFor();
  },
};
