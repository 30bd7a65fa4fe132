// Tests what somebody sees who was just paged: the cause of a failure, and whether a service is down or only held.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { eventually } from "./agent.mjs";
import { row, visit } from "./pages.mjs";

const desktop = { width: 1120, height: 720 };
const phone = { width: 360, height: 740 };

function register(agent, Name, ID, Status) {
  return agent.put("/v1/agent/service/register", { Name, ID, Check: { CheckID: ID, TTL: "1h", Status } });
}

// registerOn registers an instance of the service "mail" on a node without an agent.
function registerOn(agent, Node, ID, Status, Output = "", Address = "192.0.2.1") {
  return agent.put("/v1/catalog/register", { Node, Address, Service: { ID, Service: "mail", Port: 8080 }, Check: { Name: ID, ServiceID: ID, Status, Output } });
}

function serviceStrip(view) {
  return view.getByRole("table", { name: "Health over time" }).locator("tr[data-key]", { hasText: "the service" }).locator(".strip");
}

// isReadable runs in the page. It reports whether an element has a text, and no part of that is cut off.
function isReadable(element, text) {
  const node = [...element.childNodes].find((n) => n.nodeType === Node.TEXT_NODE && n.data.includes(text));
  if (!node) return false;

  const range = document.createRange();
  range.setStart(node, node.data.indexOf(text));
  range.setEnd(node, node.data.indexOf(text) + text.length);
  const needs = range.getBoundingClientRect();
  const has = element.closest(".more, .cell").getBoundingClientRect();
  return needs.height > 0 && needs.bottom <= has.bottom + 1 && needs.right <= has.right + 1;
}

export const steps = {
  async "the list keeps the status and the port of a failed HTTP check"({ view, agent, look }) {
    const backend = createServer((_, response) => response.writeHead(503).end('{"status": "down", "database": "no connection"}'));
    await once(backend.listen(0, "127.0.0.1"), "listening");
    const target = `127.0.0.1:${backend.address().port}`;
    try {
      await agent.put("/v1/agent/service/register", { Name: "orders", Check: { HTTP: `http://${target}/internal/health/ready`, Interval: "1s" } });
      await visit(view, agent.base, "#/services");

      for (const size of [desktop, phone]) {
        await view.setViewportSize(size);
        const cause = row(view, "orders").locator(".trouble");
        await eventually(async () => assert.ok(await cause.evaluate(isReadable, `503 Service Unavailable at ${target}`), await cause.textContent()));
        await look(`failure-${size.width}`);
      }
    } finally {
      await agent.put("/v1/agent/service/deregister/orders");
      backend.close();
    }
  },

  async "a held service does not look dead, and its hold fits a phone"({ view, agent, look }) {
    await register(agent, "archive", "archive-1", "passing");
    await register(agent, "archive", "archive-2", "passing");
    await register(agent, "billing", "billing-1", "critical");
    await agent.put("/v1/holds", { Selection: { Service: "archive" }, Reason: "moving to the new storage cluster", Force: true });

    await view.setViewportSize(desktop);
    await visit(view, agent.base, "#/services");
    await row(view, "archive").locator(".badge.maintenance").waitFor();
    await row(view, "archive").getByText(/in maintenance: .*moving/).waitFor();
    await view.getByText("1 without a healthy instance, 1 in maintenance").waitFor();
    assert.equal(await view.locator("table.list tbody tr[data-key] a").first().textContent(), "billing");
    await view.locator(".holds td").first().waitFor();
    await look("held");

    await view.setViewportSize(phone);
    const boxes = (cells) => view.locator(cells).evaluateAll((all) => all.map((cell) => cell.getBoundingClientRect().toJSON()));
    await eventually(async () => {
      const headings = await boxes(".holds th:not(.wide)");
      const cells = await boxes(".holds td:not(.wide)");
      assert.deepEqual(cells.map((c) => c.left), headings.map((c) => c.left), "a cell is not below its heading");
      assert.deepEqual(cells.map((c) => c.top), headings.map(() => cells[0].top), "a cell has slipped into the next line");
    });
    await look("held-phone");

    await view.reload();
    await view.getByText("1 maintenance hold").waitFor();
    assert.equal(await view.locator(".holds table").isVisible(), false, "the holds take the room of the services on a phone");

    await view.setViewportSize(desktop);
    await visit(view, agent.base, "#/services/archive");
    await view.locator(".head", { hasText: "2 of 2 in maintenance" }).locator(".badge.maintenance").waitFor();
    await eventually(async () => assert.equal(await serviceStrip(view).locator("span").last().getAttribute("class"), "maintenance"));
    await look("held-service");
  },

  async "the heading and the timeline agree when three of four instances are critical"({ view, agent, look }) {
    for (const n of [1, 2, 3, 4]) await register(agent, "search", `search-${n}`, "passing");
    await eventually(async () => assert.equal((await agent.get("/v1/health/service/search?passing")).length, 4));
    for (const n of [1, 2, 3]) await agent.put(`/v1/agent/check/fail/search-${n}?note=no%20index`);

    await view.setViewportSize(desktop);
    await visit(view, agent.base, "#/services/search");
    await view.locator(".head", { hasText: "3 of 4 critical" }).locator(".badge", { hasText: "impaired" }).waitFor();
    await eventually(async () => assert.equal(await serviceStrip(view).locator("span").last().getAttribute("class"), "impaired"));
    await look("impaired");
  },

  async "a failure comes before maintenance on the pages of services and nodes"({ view, agent }) {
    await registerOn(agent, "drained", "mail-1", "passing");
    await agent.put("/v1/catalog/register", { Node: "drained", Address: "192.0.2.1", Check: { CheckID: "_node_maintenance", Name: "drain", Status: "critical" } });
    await registerOn(agent, "sick", "mail-2", "passing");
    await agent.put("/v1/catalog/register", { Node: "sick", Address: "192.0.2.1", Check: { CheckID: "_service_maintenance:mail-2", ServiceID: "mail-2", Name: "maint", Status: "critical" } });
    await registerOn(agent, "sick", "mail-3", "critical", "queue is full");
    const shows = (links, want) => eventually(async () => assert.deepEqual(await links.allTextContents(), want));

    await visit(view, agent.base, "#/services/mail");
    await shows(view.getByRole("table", { name: "Instances of" }).getByRole("link"), ["sick mail-3", "drained mail-1", "sick mail-2"]);
    await view.locator(".pane pre", { hasText: "queue is full" }).waitFor();

    await visit(view, agent.base, "#/nodes/sick");
    await shows(view.locator("table.plain a"), ["mail-3", "mail-2"]);

    await visit(view, agent.base, "#/nodes");
    await shows(view.locator("table.list a", { hasText: /sick|drained/ }), ["sick", "drained"]);
    await view.getByText(/^3 of 3 nodes, [12] with failures, 1 in maintenance$/).waitFor(); // other steps leave failures on web1

    for (const Node of ["drained", "sick"]) await agent.put("/v1/catalog/deregister", { Node });
  },

  async "long names and addresses leave room for the cause"({ view, agent, look }) {
    const node = "ip-10-42-117-203.eu-central-1.compute.internal";
    const address = "2001:db8:85a3:8d3:1319:8a2e:370:7348";
    const output = `HTTP GET http://[${address}]:8080/actuator/health/readiness: 503 Service Unavailable Output: down`;
    await registerOn(agent, node, "mail-reconciliation-worker-eu-central-7f9c6d5b8-x2k4q", "critical", output, address);

    for (const size of [desktop, phone]) {
      await view.setViewportSize(size);
      await visit(view, agent.base, "#/services?filter=mail");
      const cause = row(view, "mail").locator(".trouble");
      await eventually(async () => assert.ok(await cause.evaluate(isReadable, "503 Service Unavailable"), `the list at ${size.width} px`));
      await look(`long-list-${size.width}`);

      for (const [name, hash] of [["node", `#/nodes/${node}`], ["dns", "#/query?name=mail"]]) {
        await visit(view, agent.base, hash);
        const table = view.locator(".scroll", { hasText: "503 Service Unavailable" });
        await table.scrollIntoViewIfNeeded();
        await look(`long-${name}-${size.width}`);
        assert.equal(await table.evaluate((box) => box.scrollWidth - box.clientWidth), 0, `${hash} is too wide for ${size.width} px`);
      }
    }

    await agent.put("/v1/catalog/deregister", { Node: node });
  },

  async "an instance shows the output of its tag rule's check"({ view, agent, look }) {
    const report = (output) => agent.put(`/v1/agent/check/fail/_service_tag:redis:primary?note=${encodeURIComponent(output)}`);
    await agent.put("/v1/agent/service/register", { Name: "redis", Port: 6379, TagRules: [{ Tag: "primary", Check: { TTL: "1h" } }] });
    await report("role:slave");

    await view.setViewportSize(desktop);
    await visit(view, agent.base, "#/services/redis");
    const output = view.locator(".tag-checks .check", { hasText: "tag primary" }).locator("pre");
    await output.getByText("role:slave").waitFor();
    await look("tag-rule");

    await report("<b>loading</b>"); // the catalog does not change
    await output.getByText("<b>loading</b>").waitFor();

    await visit(view, agent.base, "#/query?name=primary.redis.service.consul");
    await view.locator(".against", { hasText: "check of the tag primary <b>loading</b>" }).waitFor();
    await look("tag-rule-dns");
  },

  async "a service with no primary, or with two, is failing"({ view, agent, look }) {
    const claim = (id) => agent.put(`/v1/agent/check/pass/_service_tag:${id}:primary`);
    for (const ID of ["pg1", "pg2"]) {
      await agent.put("/v1/agent/service/register", { Name: "pg", ID, TagRules: [{ Tag: "primary", Exclusive: true, Check: { TTL: "1h" } }] });
    }

    await visit(view, agent.base, "#/services?failing=1");
    await row(view, "pg").getByText('no healthy instance has the tag "primary"').waitFor();
    await look("no-primary");

    await claim("pg1");
    await row(view, "pg").waitFor({ state: "detached" });

    await claim("pg2");
    await row(view, "pg").getByRole("link").click();
    await view.locator(".head").getByText('several instances claim the tag "primary"').waitFor();
    await Promise.all([view.waitForResponse("**/v1/history?service=pg&since=5m&*"), view.getByRole("button", { name: "5 min" }).click()]);
    await look("two-primaries");
  },

  async "the skip link stays on its page"({ view, agent }) {
    await visit(view, agent.base, "#/nodes");
    await view.getByRole("link", { name: "Skip to the content" }).press("Enter");
    assert.deepEqual(await view.evaluate(() => [location.hash, document.activeElement.id]), ["#/nodes", "main"]);
  },
};
