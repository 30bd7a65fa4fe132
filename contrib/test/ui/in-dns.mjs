// Tests that what the pages say about DNS equals the agent's real answers.

import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer } from "node:http";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

async function countInDNS(agent, service) {
  const resolver = new Resolver();
  resolver.setServers([`${agent.address}:8600`]);

  const records = await resolver.resolveSrv(`${service}.service.consul`).catch((error) => {
    if (error.code !== "ENOTFOUND") throw error;
    return [];
  });
  return records.length;
}

/**
 * assertCountEqualsDNS waits until the list of services agrees with a real query.
 *
 * @param {import("playwright-core").Page} view
 * @param {import("./agent.mjs").Agent} agent
 * @param {string} service
 * @param {number} [want] the number of instances that both must have
 */
export function assertCountEqualsDNS(view, agent, service, want) {
  return eventually(async () => {
    const answered = await countInDNS(agent, service);
    assert.equal(answered, want ?? answered);
    assert.match(await view.locator(`tr[data-key=${service}] .number`).innerText(), new RegExp(`^${answered} of `));
  });
}

/**
 * runInstances registers the instances a, b and c of a service. set changes how one of them answers its probes.
 *
 * @param {import("./agent.mjs").Agent} agent
 * @param {string} Name
 */
async function runInstances(agent, Name) {
  const modes = {}, waiting = [], backends = [];
  for (const letter of ["a", "b", "c"]) {
    const backend = createServer((_, response) => {
      if (modes[letter] === "hangs") waiting.push(response);
      else response.writeHead(modes[letter] === "fails" ? 500 : 200).end();
    });
    await once(backend.listen(0, "127.0.0.1").unref(), "listening");
    backends.push(backend);

    const Check = { HTTP: "/", Timeout: "5m" };
    await agent.put("/v1/agent/service/register", { Name, ID: `${Name}-${letter}`, Address: "127.0.0.1", Port: backend.address().port, Check });
  }
  await eventually(async () => assert.equal(await countInDNS(agent, Name), 3));

  return {
    set(letter, mode) {
      modes[letter] = mode;
      for (const response of waiting.splice(0)) response.end();
    },
    async [Symbol.asyncDispose]() {
      for (const letter of ["a", "b", "c"]) await agent.put(`/v1/agent/service/deregister/${Name}-${letter}`);
      for (const backend of backends) backend.close().closeAllConnections();
    },
  };
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "in DNS: the count follows a failure, a hang and a hold"({ view, agent }) {
    await using instances = await runInstances(agent, "counted");
    await visit(view, agent.base, "#/services");

    for (const [letter, mode, want] of [["a", "fails", 2], ["a", "passes", 3], ["b", "hangs", 2], ["b", "passes", 3]]) {
      instances.set(letter, mode);
      await assertCountEqualsDNS(view, agent, "counted", want);
    }

    await agent.put("/v1/holds", { Selection: { Service: "counted" }, Force: true });
    await assertCountEqualsDNS(view, agent, "counted", 0);
    await agent.put("/v1/holds/lift", { Service: "counted" });
    await assertCountEqualsDNS(view, agent, "counted", 3);
  },

  async "in DNS: the DNS page follows a hang and its end"({ view, agent }) {
    await using instances = await runInstances(agent, "asked");
    await visit(view, agent.base, "#/query?name=asked&type=SRV");
    const mark = view.locator("tr", { hasText: "asked-b" }).locator("td").first();
    await mark.getByText("in").waitFor();

    instances.set("b", "hangs");
    await mark.getByText("out").waitFor();
    instances.set("b", "passes");
    await mark.getByText("in").waitFor();
  },

  async "in DNS: a hanging instance comes first, and stays selected when it recovers"({ view, agent }) {
    await using instances = await runInstances(agent, "hanging");
    instances.set("c", "hangs");
    await eventually(async () => assert.equal(await countInDNS(agent, "hanging"), 2));

    await visit(view, agent.base, "#/services/hanging");
    const first = view.getByRole("table", { name: "Instances of hanging" }).locator("tr[data-key]").first();
    await first.filter({ hasText: "hanging-c" }).locator(".badge.critical", { hasText: "not in DNS" }).waitFor();

    instances.set("c", "passes");
    await first.filter({ hasText: "hanging-a" }).waitFor();
    assert.match(await view.locator(".pane h2").innerText(), /passing\s+hanging-c/);
  },
};
