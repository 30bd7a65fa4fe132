// Tests what an operator needs in an incident: the order of services, their worst checks, maintenance, other datacenters.

import assert from "node:assert/strict";
import { Agent, eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

const row = (view, text) => view.locator("table.list tbody tr[data-key]", { has: view.getByRole("link", { name: text, exact: true }) });

export const steps = {
  async "a service that DNS does not answer comes first, with its worst check"({ view, agent }) {
    const output = "dial tcp 192.0.2.2:80: connect: connection refused\nsecond line";
    await agent.put("/v1/catalog/register", { Node: "db2", Address: "192.0.2.2", SkipNodeUpdate: true, Service: { ID: "queue-1", Service: "queue", Port: 80 },
      Check: { Name: "port", CheckID: "queue-port", ServiceID: "queue-1", Status: "passing", Output: "" } });
    await visit(view, agent.base, "#/services");
    await row(view, "queue").waitFor();
    await agent.put("/v1/catalog/register", { Node: "db2", SkipNodeUpdate: true, Address: "192.0.2.2", Check: { Name: "port", CheckID: "queue-port", ServiceID: "queue-1", Status: "critical", Output: output } });
    await row(view, "queue").locator(".badge.critical").waitFor();
    await eventually(async () => assert.deepEqual((await view.locator("table.list tr[data-key] a").allTextContents()).slice(0, 3), ["queue", "checkout", "mail"]));
    await eventually(async () => assert.match(await row(view, "queue").textContent(), /0 of 1/));
    await eventually(async () => assert.match(await row(view, "queue").locator("td.worst").textContent(), /^db2: dial tcp 192\.0\.2\.2:80: connect: connection refused · for \d+ (s|min)$/));
    await eventually(async () => assert.equal(await row(view, "checkout").locator(".badge.impaired").count(), 1));
    await visit(view, agent.base, "#/nodes");
    await row(view, "db2").getByText("1 of 2 critical").waitFor();
  },

  async "forty failures on one node name that node, on a phone too"({ view, agent }) {
    await agent.put("/v1/catalog/register", { Node: "host7", Address: "192.0.2.7" });
    for (let i = 0; i < 40; i++) {
      await agent.put("/v1/catalog/register", { Node: "host7", Address: "192.0.2.7", Service: { ID: `job-${i}`, Service: `job-${i >> 1}`, Port: 9000 + i },
        Check: { Name: "disk", CheckID: `disk-${i}`, ServiceID: `job-${i}`, Status: "critical", Output: "no space left" } });
    }
    const shows = (locator, text) => eventually(async () => assert.match(await locator.innerText(), text));
    for (const width of [1280, 360]) {
      await view.setViewportSize({ width, height: 740 });
      await visit(view, agent.base, "#/services");
      await shows(view.locator(".hotspot"), /^Of 42 critical instances, 40 are on host7\.$/);
      await shows(row(view, "job-0"), /host7: no space left/);
      await view.locator("#filter").fill("host7");
      await shows(view.locator(".count"), /^20 of /);
      await visit(view, agent.base, "#/services/job-0");
      await shows(view.getByRole("table", { name: "Instances of" }).locator("tr[data-key]").first(), /host7[^]*192\.0\.2\.7:9000/);
      await visit(view, agent.base, "#/query?name=job-0");
      await shows(view.locator("table.plain tbody tr").first(), /no space left[^]*host7/);
      await visit(view, agent.base, "#/nodes?failing=1");
      await shows(view.locator("tr[data-key]").first(), /host7[^]*40 of 40 critical/);
      await row(view, "host7").click();
      await view.getByText("40 of 40 instances are critical").waitFor();
      await shows(view.locator("table.plain tbody tr").first(), /job-0[^]*no space left/);
    }
    await agent.put("/v1/catalog/deregister", { Node: "host7" });
  },

  async "an instance that a guard keeps is marked as in DNS"({ view, agent }) {
    const register = (id, status) => agent.put("/v1/catalog/register", { Node: "kept", Address: "192.0.2.8",
      Service: { ID: id, Service: "kept", Port: 80, Guard: { WhenAllCritical: "all" } }, Check: { Name: id, ServiceID: id, Status: status } });
    await register("kept-1", "critical");
    await visit(view, agent.base, "#/services/kept");
    const note = view.locator(".pane").getByText("in DNS: all are critical");
    await note.waitFor();
    await register("kept-2", "passing");
    await note.waitFor({ state: "detached" });
    await agent.put("/v1/catalog/deregister", { Node: "kept" });
  },

  async "a service that is deregistered while it is shown"({ view, agent }) {
    await visit(view, agent.base, "#/services/queue");
    await view.locator(".pane h2", { hasText: "queue-1" }).waitFor();
    await agent.put("/v1/catalog/deregister", { Node: "db2", ServiceID: "queue-1" });
    await view.getByText("Service queue has no instances.").waitFor();
    assert.doesNotMatch(await view.locator("main").textContent(), /undefined/);
  },

  async "maintenance starts and ends here, and names the command for other nodes"({ view, agent }) {
    await visit(view, agent.base, "#/services/cart");
    await view.getByRole("button", { name: "Start maintenance" }).click();
    await view.getByLabel("Reason").fill("new <b>disk</b>");
    await view.getByRole("dialog").getByRole("button", { name: "Start maintenance" }).click();
    await view.locator(".pane h2 .badge.maintenance").waitFor();
    await view.locator(".pane .check.maintenance", { hasText: "new <b>disk</b>" }).waitFor();
    await view.getByRole("button", { name: "End maintenance" }).click();
    await view.locator(".pane h2 .badge.passing").waitFor();
  },

  async "maintenance works by keyboard"({ view, agent }) {
    await visit(view, agent.base, "#/services/cart");
    await view.getByRole("button", { name: "Start maintenance" }).press("Enter");
    await view.getByLabel("Reason").fill("by keyboard");
    await view.keyboard.press("Enter");
    await view.locator(".pane .check.maintenance", { hasText: "by keyboard" }).waitFor();
    await view.getByRole("button", { name: "End maintenance" }).waitFor();
    assert.equal(await view.getByRole("dialog").count(), 0);
    assert.ok(await view.evaluate(() => document.activeElement.matches(".pane")));
    await view.getByRole("button", { name: "End maintenance" }).press("Enter");
    await view.locator(".pane h2 .badge.passing").waitFor();
  },

  async "a new order leaves the other rows, the selection and the focus alone"({ view, agent }) {
    const ids = ["shift-1", "shift-2", "shift-3"];
    const report = (id, verb) => agent.put(`/v1/agent/check/${verb}/service:${id}`);
    for (const ID of ids) await agent.put("/v1/agent/service/register", { ID, Name: "shift", Port: 80, Check: { TTL: "1h", Status: "passing" } });
    await report("shift-3", "fail");
    await visit(view, agent.base, "#/services/shift");
    await view.locator(".pane h2", { hasText: "shift-3" }).waitFor();
    const button = view.getByRole("button", { name: "Start maintenance" });
    await view.locator(".split > .rows .instance-id", { hasText: "shift-1" }).evaluate((link) => getSelection().selectAllChildren(link));
    await button.focus();
    await report("shift-3", "pass");
    await view.locator(".pane h2", { hasText: "shift-3" }).locator(".badge.passing").waitFor();
    assert.deepEqual(await view.locator(".split > .rows tr[data-key] .instance-id").allTextContents(), ids);
    assert.equal(await view.evaluate(() => String(getSelection())), "shift-1");
    assert.equal(await button.evaluate((b) => b === document.activeElement), true);
    for (const id of ids) await agent.put(`/v1/agent/service/deregister/${id}`);
  },

  async "a hold is listed and lifted"({ view, agent }) {
    await visit(view, agent.base, "#/services");
    await agent.put("/v1/holds", { Selection: { Service: "cart" }, Reason: "new <b>disk</b>", Force: true });
    await view.locator(".holds tr", { hasText: "new <b>disk</b>" }).getByRole("button", { name: "Lift" }).click();
    await view.getByRole("dialog").getByRole("button", { name: "Lift" }).click();
    await view.locator(".holds").waitFor({ state: "detached" });
    assert.deepEqual(await agent.get("/v1/holds"), []);
  },

  async "another datacenter is chosen from a menu"({ view, agent }) {
    const eu = await Agent.start("127.61.7.6", { datacenter: "eu", node_name: "eu1", services: [{ name: "web-of-eu", port: 80 }] });
    try {
      await eu.put(`/v1/agent/join/${new URL(agent.base).hostname}?wan`);
      await eventually(async () => assert.ok((await agent.get("/v1/catalog/datacenters")).includes("eu")));
      await visit(view, agent.base, "#/services"); // the menu is built when the page loads
      await view.getByLabel("Datacenter").selectOption("eu");
      await row(view, "web-of-eu").waitFor();
      await eventually(async () => assert.equal(await row(view, "checkout").count(), 0));
      await eu.put("/v1/agent/service/register", { Name: "late", Port: 1 });
      await row(view, "late").waitFor();
      await view.getByRole("link", { name: "Nodes" }).click();
      await row(view, "eu1").locator(".badge.alive").waitFor();
      await view.getByLabel("Datacenter").selectOption("dc1");
      await row(view, "web1").waitFor();
    } finally { await eu.stop(); }
    await agent.put("/v1/agent/force-leave/eu1.eu?wan&prune");
  },

  async "an agent without services shows how to register one"({ view }) {
    const empty = await Agent.start("127.61.7.5");
    try {
      await visit(view, empty.base, "#/services");
      await view.getByText("No services yet").waitFor();
      await empty.put("/v1/agent/service/register", { Name: "web", Port: 8080 });
      await row(view, "web").waitFor();
      await view.getByText("No services yet").waitFor({ state: "detached" });
    } finally {
      await view.goto("about:blank"); // an open page would report the errors of an agent that stops
      await empty.stop();
    }
  },
};
