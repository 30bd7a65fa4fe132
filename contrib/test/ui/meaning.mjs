// Tests that the pages say what a value means, and keep IDs and indexes out of the way.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { inspect } from "./inspect.mjs";
import { visit } from "./pages.mjs";
import { signIn } from "./sign-in.mjs";

const uuid = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/;

/**
 * lock makes a new session of the agent's node hold a key.
 *
 * @param {import("./agent.mjs").Agent} agent
 * @param {string} key
 * @param {string} Name
 * @returns {Promise<string>} the session's ID
 */
async function lock(agent, key, Name) {
  const { ID } = JSON.parse(await agent.put("/v1/session/create", { Name }));
  await agent.put(`/v1/kv/${key}?acquire=${ID}`, "running");
  return ID;
}

/**
 * brokenLabels runs in the page. It returns the texts in which a label of a host's name takes several lines.
 *
 * @param {string} name
 * @returns {{seen: number, broken: string[]}}
 */
function brokenLabels(name) {
  const result = { seen: 0, broken: [] };
  const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);

  while (texts.nextNode()) {
    for (const label of name.split(".")) {
      const start = texts.currentNode.data.indexOf(label);
      if (start < 0 || texts.currentNode.parentElement.closest(".details")) continue;

      const range = document.createRange();
      range.setStart(texts.currentNode, start);
      range.setEnd(texts.currentNode, start + label.length);

      result.seen++;
      const tops = [...range.getClientRects()].map((box) => box.top);
      if (Math.max(...tops) - Math.min(...tops) > 5) result.broken.push(texts.currentNode.data);
    }
  }
  return result;
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "meaning: a lock names its host and its purpose"(context) {
    const { view, agent } = context;
    await lock(agent, "jobs/backup", "nightly <b>backup</b>");
    await lock(agent, "jobs/other", "");

    await visit(view, agent.base, "#/kv/jobs/backup");
    await view.locator("dd", { hasText: "db1, for nightly <b>backup</b>" }).waitFor();
    await inspect(context, "locked-key");

    await view.getByRole("link", { name: "nightly" }).click();
    await view.locator(".locks tr", { hasText: "jobs/backup" }).getByText("db1, for nightly <b>backup</b>").waitFor();
    await view.locator(".locks tr", { hasText: "jobs/other" }).getByText(/db1, in unnamed session \w{8}$/).waitFor();
    await view.getByText("Details", { exact: true }).click();
    await inspect(context, "locks");
  },

  async "meaning: no page shows an ID or an index until its details are opened"({ view, agent }) {
    const session = await lock(agent, "jobs/quiet", "");
    await agent.put("/v1/agent/service/register", { Name: "quiet", Port: 80 });

    for (const hash of ["#/kv/jobs/quiet", `#/sessions/${session}`, "#/nodes/db1", "#/services/quiet", "#/query?name=quiet", "#/cluster"]) {
      await visit(view, agent.base, hash);
      await view.reload(); // the last page has such a section too
      await view.locator(".details").waitFor();
      const folded = await view.locator("main").innerText();
      assert.doesNotMatch(folded, uuid, hash);
      assert.doesNotMatch(folded, /index|false/i, hash);

      await view.getByText("Details", { exact: true }).click();
      await view.locator(".details dt", { hasText: "index" }).first().waitFor();
    }
  },

  async "meaning: an ID can be copied, also where the browser offers no clipboard"({ view, agent }) {
    await view.context().grantPermissions(["clipboard-read", "clipboard-write"]);

    for (const hasClipboard of [true, false]) {
      const session = await lock(agent, `jobs/copy-${hasClipboard}`, "copy");
      await visit(view, agent.base, `#/kv/jobs/copy-${hasClipboard}`);
      await view.locator("dd", { hasText: "db1, for copy" }).waitFor();

      // A page that another host serves over plain HTTP lacks navigator.clipboard.
      const clipboard = await view.evaluateHandle(() => navigator.clipboard);
      if (!hasClipboard) await view.evaluate(() => { delete Navigator.prototype.clipboard; });

      await view.getByText("Details", { exact: true }).click();
      await view.getByTitle("Copy: Session ID").click();
      await eventually(async () => assert.equal(await clipboard.evaluate((it) => it.readText()), session));
    }
  },

  async "meaning: the page Cluster reports a disk only while it has a problem"(context) {
    const { view, agent } = context;
    await visit(view, agent.base, "#/cluster");
    await view.locator(".details").waitFor();
    assert.doesNotMatch(await view.locator("main").innerText(), /disk|failed|Last failure/i);

    const self = await agent.get("/v1/agent/self");
    self.Stats.raft.disk_stalled = "true";
    await view.route("**/v1/agent/self", (route) => route.fulfill({ json: self }));
    await view.getByRole("alert").getByText("A write to this server's disk is overdue").waitFor();
    await inspect(context, "disk-stalled");
  },

  async "meaning: a guard is described in words"(context) {
    const { view, agent } = context;
    const Guard = { WhenAllCritical: "last_passing", BrakePercent: 50, BrakeWindow: "20s", SlowStart: "30s" };
    await agent.put("/v1/agent/service/register", { Name: "guarded", Guard, Meta: { owner: "payments" } });

    await visit(view, agent.base, "#/services/guarded");
    for (const text of ["DNS returns those that failed last", "over 50 % fail within 20s", "full weight 30s after", "payments"]) {
      await view.locator(".pane dd", { hasText: text }).waitFor();
    }
    await inspect(context, "guard");
  },

  async "meaning: the name of a host breaks only at its dots"({ view, agent, look }) {
    for (const Node of ["ip-10-42-117-203.eu-central-1.compute.internal", "production-frankfurt-storefront-worker-pool-blue-0042"]) {
      const Address = Node.includes(".") ? Node : "192.0.2.1";
      await agent.put("/v1/catalog/register", { Node, Address, Service: { Service: "far", Port: 8080 } });
      await agent.put("/v1/session/create", { Node, Name: "far away", NodeChecks: [] });

      const pages = { nodes: "#/nodes", node: `#/nodes/${Node}`, service: `#/services/far/${Node}/far`, dns: "#/query?name=far", sessions: "#/sessions" };
      for (const [name, hash] of Object.entries(pages)) {
        await visit(view, agent.base, hash);

        for (const width of [360, 1024]) {
          await view.setViewportSize({ width, height: 740 });
          await view.locator(`main .host[title="${Node}"]:visible`).first().waitFor();
          await look(`host-${Node.slice(0, 2)}-${name}-${width}`);

          const { seen, broken } = await view.evaluate(brokenLabels, Node);
          assert.ok(seen > 0);
          assert.deepEqual(broken, [], `${hash} at ${width} px`);
          assert.equal(await view.locator("main").evaluate((main) => main.scrollWidth - main.clientWidth), 0, `${hash} is too wide`);
        }
      }

      await agent.put("/v1/catalog/deregister", { Node });
    }
  },
};

/** @type {import("./run.mjs").Steps} */
export const securedSteps = {
  async "meaning: a token that may not read sessions still sees that a key is locked"(context) {
    const { view, agent } = context;
    const session = await lock(agent, "jobs/secret", "secret job");
    await agent.put("/v1/acl/policy", { Name: "jobs", Rules: 'key_prefix "jobs/" { policy = "read" }' });
    const { SecretID } = JSON.parse(await agent.put("/v1/acl/token", { Policies: [{ Name: "jobs" }] }));

    await view.goto(`${agent.base}/ui/`);
    await signIn(view, SecretID);
    await visit(view, agent.base, "#/kv/jobs/secret");
    await view.locator("dd", { hasText: `session ${session.slice(0, 8)} (host unknown)` }).waitFor();
    await inspect(context, "locked-key-acl");
  },
};
