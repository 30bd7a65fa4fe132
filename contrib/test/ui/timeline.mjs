// Tests the timeline: with the agent's own events, and with a prepared week that a test cannot wait for.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

const strips = (view) => view.getByRole("table", { name: "Health over time" });
const strip = (view, name) => strips(view).locator("tr[data-key]", { hasText: name }).locator(".strip");
const labelled = (view, name, label) => eventually(async () => assert.match(await strip(view, name).getAttribute("aria-label"), label));
const event = (view, text) => view.locator(".events li", { hasText: text }).first().waitFor();

// answerWith answers requests for the timeline. events gets a function that turns minutes before now into a time.
export function answerWith(view, minutes, events) {
  return view.route("**/v1/history?*", (route) => {
    const now = Date.now(), ago = (m) => new Date(now - m * 60000).toISOString();
    return route.fulfill({ json: { Server: "web1", Begins: ago(minutes), Ends: ago(0), Events: events(ago) } });
  });
}

// change returns the event of an instance of checkout that goes from one status to another.
export function change(Time, Name, was, Status, Action, rest) {
  return { Time, Kind: "instance", Service: "checkout", Node: "web1", Name, Action, Status, Was: was ? { Status: was } : undefined, ...rest };
}

export const steps = {
  async "the timeline shows a failure, a removed instance and who removed it"({ view, agent }) {
    const evil = '<img src=x onerror="violated(1)">';
    for (const ID of ["pay-1", "pay-2"]) await agent.put("/v1/agent/service/register", { ID, Name: "pay", Check: { CheckID: ID, Name: "beat", TTL: "1h", Status: "passing" } });
    await visit(view, agent.base, "#/services/pay");
    await labelled(view, "pay-1", /^passing \d+ s, not registered .*, unknown /);
    await agent.put(`/v1/agent/check/fail/pay-1?note=${encodeURIComponent(evil)}`);
    await agent.put("/v1/agent/service/deregister/pay-2");
    await labelled(view, "pay-1", /^critical \d+ s, passing /);
    await strips(view).locator("tr", { hasText: /pay-2.*gone/ }).waitFor();
    await event(view, `pay-1 on web1 left DNS`);
    await event(view, evil);
    await event(view, /pay-2 on web1 deregistered.* from 127\.[\d.]+ at web1/);
    await event(view, "pay no healthy instance since then");
    assert.equal(await view.locator("main img").count(), 0);
    await visit(view, agent.base, "#/nodes/web1");
    await labelled(view, "the node", /^passing /);
    await labelled(view, "pay-1", /^critical /);
    await event(view, "pay-2 on web1 deregistered");
    await agent.put("/v1/agent/service/deregister/pay-1");
  },

  async "a failure of six seconds is visible in a week, on a phone"({ view, agent }) {
    await answerWith(view, 6 * 1440, (ago) => [
      change(ago(3000.1), "checkout-1", "passing", "critical", "left DNS"),
      change(ago(3000), "checkout-1", "critical", "passing", "entered DNS", { By: { Token: "deploy", Accessor: "a1", Address: "10.0.0.8", Agent: "web1" } }),
      { Time: ago(1440), Kind: "instance", Action: "gap", Service: "checkout", Node: "web1", Name: "checkout-2", Count: 900 },
      ...Array.from({ length: 1000 }, (_, i) => change(ago(60), `old-${i}`, "passing", "", "deregistered", { By: { Agent: "web1" } })),
    ]);
    await view.setViewportSize({ width: 360, height: 740 });
    await visit(view, agent.base, "#/services/checkout");
    await event(view, "old-999 on web1 deregistered · by the agent on web1");
    await Promise.all([view.waitForRequest("**/v1/history?service=checkout&since=10080m&*"), view.getByRole("button", { name: "7 d" }).click()]);
    await labelled(view, "checkout-1", /^critical 6 s, passing 5 days, unknown 24 h$/);
    assert.ok(await view.locator("tr[data-key], .events li").count() < 100);
    await view.locator("#filter").fill("checkout-");
    await event(view, "checkout-1 on web1 entered DNS · by token deploy from 10.0.0.8 at web1");
    await event(view, "checkout-2 on web1 gap: 900 events before this are missing");
    assert.match(view.url(), /\?range=7d&filter=checkout-$/);
    await eventually(async () => {
      const failure = strip(view, "checkout-1").locator(".critical");
      await failure.scrollIntoViewIfNeeded();
      const { x, y, width, height } = await failure.boundingBox();
      assert.ok(width >= 3 && height > 2 * (await strip(view, "checkout-1").locator(".passing").first().boundingBox()).height);
      assert.equal(await view.evaluate(([a, b]) => document.elementFromPoint(a, b).className, [x + width / 2, y + height - 1]), "critical");
    });
  },

  async "a timeline that cannot be read is a message, not a strip"({ view, agent }) {
    await visit(view, agent.base, "#/services/checkout");
    for (const [status, range, message] of [[404, "12 h", "The timeline cannot be read. no server answers (404)"], [500, "24 h", "The timeline cannot be read. no server answers (500)"]]) {
      await view.route("**/v1/history?*", (route) => route.fulfill({ status, body: "no server answers" }));
      await view.getByRole("button", { name: range }).click();
      await view.getByText(message).waitFor();
      assert.equal(await strips(view).count(), 0);
    }
  },
};
