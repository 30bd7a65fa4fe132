// Tests the pages of a server and of a client while two of three servers are dead, and then all three.

import assert from "node:assert/strict";
import { Agent, eventually } from "./agent.mjs";
import { assertAccessible } from "./axe.mjs";
import { assertCountEqualsDNS } from "./in-dns.mjs";
import { visit } from "./pages.mjs";

const addresses = ["127.61.7.11", "127.61.7.12", "127.61.7.13"];
const common = { retry_join: addresses, retry_interval: "200ms", gossip_lan: { probe_interval: "300ms", probe_timeout: "150ms", suspicion_mult: 2 } };

// start runs three servers and a client, each with an instance of web. The client is last.
export function start() {
  const web = (name) => ({ node_name: name, services: [{ id: `web-${name}`, name: "web", port: 80, check: { id: "beat", name: "beat", ttl: "1h", status: "passing" } }] });
  return Promise.all([...addresses.map((address, i) => Agent.member(address, { ...common, ...web(`s${i + 1}`), server: true, bootstrap_expect: 3 })),
    Agent.member("127.61.7.14", { ...common, ...web("client") })]);
}

const shows = (locator, text) => eventually(async () => assert.match(await locator.innerText(), text));
const peer = (view, name) => view.getByRole("table", { name: "Raft peers" }).locator("tr", { has: view.getByRole("link", { name, exact: true }) });

export const steps = {
  async "a node whose agent reaches no server is marked"({ view, cluster }) {
    await cluster[0].awaitLeader();
    await view.route("**/v1/health/not-reporting*", (route) => route.fulfill({ json: ["client"] }));
    await visit(view, cluster[0].base, "#/nodes?failing=1");
    await shows(view.locator("tr[data-key=client]"), /not reporting/);
  },

  async "without a quorum no page says that all is well"({ view, cluster, shot, look }) {
    const [survivor, , , client] = cluster, dead = cluster.slice(1, 3);
    await eventually(async () => assert.equal((await client.get("/v1/health/service/web?passing")).length, 4));
    await eventually(async () => assert.equal((await client.get("/v1/operator/autopilot/state")).FailureTolerance, 1));
    await client.put("/v1/kv/motd", "hello");
    await eventually(() => survivor.get("/v1/kv/motd?stale"));
    await view.setViewportSize({ width: 1120, height: 640 });
    await visit(view, client.base, "#/cluster");
    await eventually(async () => assert.equal(await view.getByRole("cell", { name: "follower" }).count(), 2));

    for (const server of dead) await server.kill("SIGKILL");
    await client.put("/v1/agent/check/fail/beat");
    for (const agent of [client, survivor]) { // the client's page stays open, and the server's is opened during the outage
      await visit(view, agent.base, "#/cluster", "stale");
      await shows(view.locator("#live"), /^no leader$/);
      await shows(view.locator("#notices"), /knows no leader, so writes fail\. The data is from .*\d\d:\d\d\./);
      for (const { name } of dead) await shows(peer(view, name), /failed\s+voter/);
      await shows(view.locator(".card", { hasText: "an election needs 2 of 3 voters" }), /1 of 3\s+alive/);
      await eventually(async () => { // the page loads its parts one by one
        assert.doesNotMatch(await view.locator("main table").first().innerText(), /follower|healthy/);
        assert.equal(await view.locator(".card .badge.passing").count(), 0);
      });
      await shot("outage");
      await assertAccessible(view, "the page Cluster without a leader");
      await visit(view, agent.base, "#/services", "stale");
      for (const service of ["consul", "web"]) await assertCountEqualsDNS(view, agent, service);
      await look("no-leader");
      await visit(view, agent.base, "#/nodes?failing=1", "stale");
      await eventually(async () => assert.deepEqual(await view.locator("tr[data-key]:has(.badge.failed) a").allTextContents(), ["s2", "s3"]));
      await visit(view, agent.base, "#/services/web/client/web-client", "stale");
      if (agent === client) await shows(view.locator(".pane"), /On its agent this check is\s+✕\s*critical/);
      await shows(view.locator(".timeline > p"), /It is known only until .*, when s1 last had a leader/);
      await visit(view, agent.base, "#/kv/motd", "stale");
      await eventually(async () => assert.equal(await view.getByLabel("Value").inputValue(), "hello"));
    }

    await visit(view, survivor.base, "#/services/web/s1/web-s1", "stale");
    await view.getByRole("button", { name: "Start maintenance" }).click();
    await view.getByRole("dialog").getByRole("button", { name: "Start maintenance" }).click();
    await view.getByRole("button", { name: "End maintenance" }).waitFor();
    await view.reload();
    await view.getByRole("button", { name: "End maintenance" }).click();
    await view.getByRole("button", { name: "Start maintenance" }).waitFor();

    await visit(view, survivor.base, "#/services", "stale");
    for (const server of dead) server.run();
    await view.locator("#live[data-state=live]").waitFor();
    await shows(view.locator("tr[data-key=consul]"), /3 of 3/);
    await shows(view.locator("#notices"), /^$/);
  },

  async "without any server a client still shows what it knows"({ view, cluster }) {
    const client = cluster[3];
    for (const server of cluster.slice(0, 3)) await server.kill("SIGKILL");
    await visit(view, client.base, "#/cluster", "stale");
    await shows(view.locator(".card", { hasText: "Leader" }).first(), /unknown/);
    for (const name of ["s1", "s2", "s3"]) await shows(peer(view, name), /(alive|failed)\s+unknown/); // gossip needs a while
  },
};
