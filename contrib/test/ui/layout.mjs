// Tests narrow screens and accessible names, and takes the manual's screenshots.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";
import { answerWith, change } from "./timeline.mjs";

export const routes = { services: "#/services", service: "#/services/checkout", nodes: "#/nodes", node: "#/nodes/web1", kv: "#/kv/app/", key: "#/kv/app/settings.json",
  sessions: "#/sessions", dns: "#/query?name=checkout&type=SRV", cluster: "#/cluster" };

// awaitContent waits until a page shows its main content.
async function awaitContent(view) {
  await view.locator("main :is(table tbody tr:not(.space), .check, .facts, .card)").first().waitFor();
  await view.waitForLoadState("networkidle", { timeout: 1000 }).catch(() => {}); // the event stream never idles
}

// accessibilityProblems lists controls without an accessible name, and duplicate ids.
function accessibilityProblems() {
  const named = (e) => e.textContent.trim() || e.getAttribute("aria-label") || [...e.labels ?? []].some((l) => l.textContent.trim());
  const ids = [...document.querySelectorAll("[id]")].map((e) => e.id);
  return [...[...document.querySelectorAll("a, button, input, select, textarea")].filter((e) => e.checkVisibility() && !named(e)).map((e) => e.outerHTML),
    ...ids.filter((id, i) => ids.indexOf(id) !== i), ...(document.querySelectorAll("h1").length === 1 ? [] : ["not one h1"])];
}

// openHistory changes a check's status a few times and opens its history.
async function openHistory(view, agent) {
  for (const update of ["fail/beat?note=no%20order%20for%2010%20minutes", "pass/beat?note=orders%20again", "fail/beat?note=the%20queue%20is%20not%20read"]) await agent.put(`/v1/agent/check/${update}`);
  await view.getByRole("link", { name: "checkout-1" }).first().click();
  const check = view.locator(".check.critical", { hasText: "the queue is not read" });
  await check.locator("summary").click();
  await check.locator(".turns li").nth(2).waitFor();
  await view.locator(".events li").first().waitFor();
}

// pastHour is the timeline of the screenshots, because the agent is only seconds old.
function pastHour(ago) {
  const By = { Token: "deploy", Address: "10.0.0.8", Agent: "web1" }, refused = { Detail: 'check "port answers" critical: connection refused' };
  return [
    change(ago(50), "checkout-0", "passing", "warning", "changed", { Detail: 'check "liveness" warning: 429 Too Many Requests' }),
    change(ago(42), "checkout-2", "", "passing", "registered", { By }),
    change(ago(38), "checkout-0", "warning", "", "deregistered", { By }),
    change(ago(27), "checkout-1", "passing", "maintenance", "left DNS", { Detail: 'maintenance "kernel"', By }),
    change(ago(18.7), "checkout-2", "passing", "critical", "left DNS", refused),
    { Time: ago(18.7), Until: ago(18), Kind: "service", Service: "checkout", Action: "no healthy instance" },
    change(ago(18), "checkout-1", "maintenance", "passing", "entered DNS", { By }),
    change(ago(0.1), "checkout-1", "passing", "critical", "left DNS", { Detail: 'check "orders flow" critical: the queue is not read' }),
    { Time: ago(0.1), Kind: "service", Service: "checkout", Action: "no healthy instance" },
  ];
}

export const steps = {
  async "every page fits 360 pixels and names its controls"({ view, agent }) {
    await view.setViewportSize({ width: 360, height: 740 });
    for (const [name, hash] of Object.entries(routes)) {
      await visit(view, agent.base, hash);
      await awaitContent(view);
      await eventually(async () => {
        const width = await view.evaluate(() => Math.max(document.documentElement.scrollWidth, document.querySelector("main").scrollWidth));
        assert.ok(width <= 360, `${name} is ${width} pixels wide`);
      });
      await eventually(async () => assert.deepEqual(await view.evaluate(accessibilityProblems), [], name));
    }
    await view.setViewportSize({ width: 1280, height: 800 });
  },

  async "screenshots for the manual"({ view, agent, shot }) {
    await answerWith(view, 600, pastHour);
    for (const name of ["services", "service", "nodes", "sessions", "dns", "cluster"]) {
      await view.setViewportSize({ width: 1120, height: name === "service" ? 840 : 640 });
      await visit(view, agent.base, routes[name]);
      await awaitContent(view);
      if (name === "service") await openHistory(view, agent);
      await shot(name);
    }
    await agent.put("/v1/agent/check/pass/beat");
    await answerWith(view, 600, (ago) => pastHour(ago).slice(0, -2));
    await view.emulateMedia({ colorScheme: "dark" });
    await visit(view, agent.base, "#/services/checkout");
    await view.locator(".check.critical pre").waitFor();
    await view.locator(".events li").first().waitFor();
    await shot("dark");
    await view.setViewportSize({ width: 360, height: 640 });
    await visit(view, agent.base, "#/services");
    await awaitContent(view);
    await shot("narrow");
    await view.emulateMedia({ colorScheme: "light" });
    await view.setViewportSize({ width: 1280, height: 800 });
  },
};

// manualSteps may cause a failed request, because browsers ask for an icon that the manual lacks.
export const manualSteps = {
  async "the manual fits a phone, and links into it find their heading"({ view, agent }) {
    await view.setViewportSize({ width: 360, height: 740 });
    for (const name of ["reference/cluster.md", "reference/configuration.md", "reference/dns.md", "fix/runbook.md"]) {
      await view.goto(`${agent.base}/ui/docs/${name}`);
      const cut = await view.evaluate(() => [...document.querySelectorAll("html, table")].filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.innerText.slice(0, 60)));
      assert.deepEqual(cut, [], name);
      assert.ok(await view.evaluate(() => [...document.images].every((i) => i.naturalWidth > 0)), `a diagram of ${name} is broken`);
    }
    for (const anchor of ["musternoleader", "musterstale"]) {
      await view.goto(`${agent.base}/ui/docs/fix/runbook.md#${anchor}`);
      await view.locator("h2:target").waitFor();
    }
  },

  async "the sidebar, the contents and the search lead through the manual"({ view, agent }) {
    await view.setViewportSize({ width: 1366, height: 768 });
    await view.goto(`${agent.base}/ui/docs/`);

    await view.getByRole("navigation", { name: "Pages" }).getByRole("link", { name: "Definitions" }).click();
    await view.getByRole("navigation", { name: "On this page" }).getByRole("link", { name: "Watches" }).click();
    await view.locator("#watches:target").waitFor();

    await view.getByRole("searchbox").fill("MusterNoLeader");
    await view.keyboard.press("Enter");
    await view.locator("article a").first().click();
    await view.locator("#musternoleader:target").waitFor();
  },
};
