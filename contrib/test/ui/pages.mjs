// Tests what each page shows of the shop, and that it updates live.

import assert from "node:assert/strict";
import { Agent, eventually } from "./agent.mjs";

export const row = (view, text) => view.locator("table.list tbody tr[data-key]", { has: view.getByRole("link", { name: text, exact: true }) });
const shownText = (view, text) => view.getByText(text).first().waitFor();

// visit opens a deep link, and waits until the catalog is loaded and a page is rendered.
export async function visit(view, base, hash, state = "live") {
  await view.goto(`${base}/ui/${hash}`);
  await view.locator(`#live[data-state=${state}]`).waitFor();
  await view.locator("main[data-place]").waitFor({ state: "attached" });
}

export const steps = {
  async "services show what fails first, and filter"({ view, agent }) {
    await visit(view, agent.base, "");
    await row(view, "checkout").waitFor();
    await eventually(async () => assert.equal(await view.locator("table.list tbody tr[data-key] a").first().textContent(), "checkout"));
    await eventually(async () => assert.match(await row(view, "checkout").textContent(), /1 of 2/));
    await eventually(async () => assert.equal(await row(view, "checkout").locator(".bar").getAttribute("aria-label"), "1 passing, 1 critical"));
    await view.keyboard.press("/");
    await view.keyboard.type("PRIM");
    await row(view, "checkout").waitFor({ state: "detached" });
    await row(view, "postgres").waitFor();
    await eventually(async () => assert.match(view.url(), /filter=PRIM/));
    await view.reload();
    await row(view, "postgres").waitFor();
    await eventually(async () => assert.equal(await view.locator("tr[data-key]").count(), 1));
    await visit(view, agent.base, "#/services?failing=1");
    await view.reload();
    await row(view, "mail").waitFor();
    await eventually(async () => assert.equal(await view.locator("tr[data-key]").count(), 2));
  },

  async "the keyboard moves through lists and pages"({ view, agent }) {
    await visit(view, agent.base, "#/nodes");
    await view.keyboard.press("1");
    await row(view, "cart").waitFor();
    for (const key of ["j", "j", "j", "k"]) await view.keyboard.press(key);
    await eventually(async () => assert.equal(await view.evaluate(() => document.activeElement.textContent), "mail"));
    await eventually(async () => assert.notEqual(await view.evaluate(() => getComputedStyle(document.activeElement).outlineStyle), "none"));
    await view.keyboard.press("Enter");
    await view.locator("h1", { hasText: "mail" }).waitFor();
    await view.keyboard.press("u");
    await view.locator("h1", { hasText: /^Services$/ }).waitFor();
    await view.keyboard.press("?");
    await view.getByRole("dialog", { name: "Keyboard shortcuts" }).waitFor();
    await view.keyboard.press("Escape");
    await view.getByRole("dialog").waitFor({ state: "detached" });
  },

  async "a service shows its instances, a failing check its output"({ view, agent }) {
    await visit(view, agent.base, "#/services/checkout");
    await view.locator(".pane h2", { hasText: "checkout-2" }).waitFor();
    await view.locator(".pane .check.critical pre", { hasText: "connection refused" }).waitFor();
    await row(view, "web1 checkout-1").first().click();
    await view.locator(".pane h2", { hasText: "checkout-1" }).waitFor();
    await shownText(view, "a heartbeat of the order queue");
    await shownText(view, "2.4.1");
    await shownText(view, "3, or 1 while a check warns");
    await eventually(async () => assert.match(view.url(), /#\/services\/checkout\/web1\/checkout-1$/));
  },

  async "a status change is shown at once, with its history"({ view, agent, measurements }) {
    await visit(view, agent.base, "#/services/checkout/web1/checkout-1");
    await view.locator(".pane h2 .badge.passing").waitFor();
    const start = performance.now();
    await agent.put("/v1/agent/check/fail/beat?note=no%20order%20for%2010%20minutes");
    await view.locator(".pane h2 .badge.critical").waitFor();
    measurements["a status change: shown after, ms"] = Math.round(performance.now() - start);
    const check = view.locator(".check", { hasText: "orders flow" });
    await check.locator("pre", { hasText: "no order for 10 minutes" }).waitFor();
    await check.locator("summary").click();
    await check.locator(".turns li", { hasText: "no order for 10 minutes" }).first().waitFor();
    await agent.put("/v1/agent/check/pass/beat?note=orders%20again");
    await view.locator(".pane h2 .badge.passing").waitFor();
    await check.locator(".turns li", { hasText: "orders again" }).first().waitFor();
  },

  async "an update keeps a click, the focus and selected text"({ view, agent }) {
    const setStatus = (Status) => agent.put("/v1/catalog/register", { Node: "busy", Address: "192.0.2.9", Service: { ID: "busy-1", Service: "busy", Port: 80 }, Check: { Name: "load", ServiceID: "busy-1", Status } });
    async function update(status) {
      await setStatus(status);
      await view.locator(`.check.${status}, tr[data-key=busy] .badge.${status}`).waitFor();
    }
    async function clickDuringUpdate(target, status) {
      await target.hover();
      await view.mouse.down();
      await update(status);
      await view.mouse.up();
    }
    await setStatus("passing");
    await visit(view, agent.base, "#/services?filter=busy");
    await clickDuringUpdate(row(view, "busy").getByRole("link"), "warning");
    await view.locator(".pane dt", { hasText: "DNS weight" }).waitFor();
    await clickDuringUpdate(view.locator(".check summary"), "passing");
    await view.locator(".check .turns li").nth(1).waitFor();
    await view.keyboard.down("Space"); // closes the history
    await update("warning");
    await view.locator(".check .turns li").nth(2).waitFor();
    await view.keyboard.up("Space");
    await view.locator(".check .turns").waitFor({ state: "hidden" });
    await view.locator(".pane dd", { hasText: "192.0.2.9:80" }).selectText();
    await update("passing");
    assert.equal(await view.evaluate(() => String(getSelection()).trim()), "192.0.2.9:80");
    await agent.put("/v1/catalog/deregister", { Node: "busy" });
  },

  async "a burst of changes costs few requests"({ view, agent, measurements }) {
    // The page's initial requests must not be counted.
    await Promise.all([view.waitForResponse("**/v1/catalog/datacenters*"), view.waitForResponse("**/v1/agent/checks/standing*"), visit(view, agent.base, "#/services")]);
    await row(view, "mail").waitFor();
    let requests = 0;
    const count = (r) => { requests += r.url().includes("/v1/") && !r.url().includes("/v1/catalog/service/consul") ? 1 : 0; }; // that one is polled
    view.on("request", count);
    for (let i = 0; i < 60; i++) await agent.put(`/v1/agent/check/${["pass", "warn"][i % 2]}/mail-queue`);
    await agent.put("/v1/agent/check/fail/mail-queue");
    await row(view, "mail").locator(".badge.critical").waitFor();
    view.off("request", count);
    measurements["requests for 61 changes"] = requests;
    assert.ok(requests <= 2, `${requests} requests`);
    await agent.put("/v1/agent/check/warn/mail-queue");
    await row(view, "mail").locator(".badge.warning").waitFor();
  },

  async "markup in catalog data is shown as text"({ view, agent }) {
    const evil = '<img src=x onerror="violated(1)"><script>violated(2)</script>';
    await agent.put("/v1/agent/check/update/mail-queue", { Status: "warning", Output: evil });
    await agent.put("/v1/catalog/register", { Node: "db1", Address: "192.0.2.1", SkipNodeUpdate: true, Service: { ID: "evil", Service: "evil", Tags: [evil], Meta: { note: evil } },
      Check: { Name: evil, CheckID: "evil", ServiceID: "evil", Status: "critical", Output: evil } });
    await visit(view, agent.base, "#/services/evil");
    await view.locator(".pane pre", { hasText: evil }).waitFor();
    await view.locator(".pane .tag", { hasText: evil }).waitFor();
    await view.locator(".pane dd", { hasText: evil }).last().waitFor();
    await visit(view, agent.base, "#/services/mail");
    await view.locator(".pane pre", { hasText: evil }).waitFor();
    await visit(view, agent.base, `#/query?name=${encodeURIComponent(evil)}`);
    await view.locator("main .bad, main .reason").waitFor();
    assert.equal(await view.locator("main img, main script").count(), 0);
    await agent.put("/v1/catalog/deregister", { Node: "db1", ServiceID: "evil" });
    await agent.put("/v1/agent/check/update/mail-queue", { Status: "warning", Output: "1,204 messages wait" });
  },

  async "nodes show round trips and members"({ view, agent }) {
    await visit(view, agent.base, "#/nodes");
    await row(view, "web1").locator(".badge.alive").waitFor();
    await row(view, "db2").getByText("3.20 ms").waitFor();
    await eventually(async () => assert.match(await row(view, "db2").textContent(), /no agent/));
    await view.getByLabel("Sort by").selectOption("rtt");
    await eventually(async () => assert.deepEqual(await view.locator("tr[data-key] a").allTextContents(), ["web1", "db1", "db2", "edge-fra", "edge-sgp"]));
    await row(view, "edge-fra").click();
    await view.locator("h1", { hasText: "edge-fra" }).waitFor();
    await shownText(view, "12.1 ms");
    await shownText(view, "r3");
    await view.getByRole("link", { name: "proxy-1" }).first().click();
    await view.locator(".pane h2", { hasText: "proxy-1" }).waitFor();
  },

  async "sessions show what they hold, and end"({ view, agent, session }) {
    await visit(view, agent.base, "#/sessions");
    await row(view, "cron-leader").waitFor();
    await view.locator(".locks tbody tr", { hasText: "leader/cron" }).getByRole("link", { name: "cron-leader" }).click();
    await view.waitForURL(`**/sessions/${session}`);
    await view.locator("tr [aria-current=true]", { hasText: "cron-leader" }).waitFor();
    await row(view, "migration").getByRole("button", { name: "End" }).click();
    await view.getByRole("dialog").getByRole("button", { name: "Cancel" }).click();
    await row(view, "migration").getByRole("button", { name: "End" }).click();
    await view.getByRole("dialog").getByRole("button", { name: "End session" }).click();
    await row(view, "migration").waitFor({ state: "detached" });
    await row(view, "cron-leader").waitFor();
  },

  async "DNS answers and says why"({ view, agent }) {
    await visit(view, agent.base, "#/services/checkout");
    await view.getByRole("link", { name: "What does DNS answer?" }).click();
    await view.locator(".records", { hasText: "SRV 1 3 8080" }).waitFor();
    const out = view.locator("table.plain tr", { hasText: "checkout-2" });
    await out.locator(".badge", { hasText: "out" }).waitFor();
    await out.getByText("connection refused").waitFor();
    await view.locator("#filter").fill("nothing.service.consul");
    await view.getByRole("button", { name: "Ask" }).click();
    await view.getByText("NXDOMAIN").waitFor();
    await view.locator(".reason", { hasText: 'no service "nothing"' }).waitFor();
    await view.locator("#filter").fill("mail");
    await view.getByLabel("Type").selectOption("A");
    await view.locator(".records", { hasText: "mail.service.consul." }).waitFor();
    await agent.put("/v1/agent/check/fail/mail-queue");
    await view.locator(".reason").waitFor(); // the page repeats the query when the check changes
    await agent.put("/v1/agent/check/update/mail-queue", { Status: "warning", Output: "1,204 messages wait" });
  },

  async "the cluster shows its leader, index and age"({ view, agent }) {
    await visit(view, agent.base, "#/cluster");
    const card = (name) => view.locator(".card", { hasText: name });
    await card("Leader").getByText("web1").waitFor();
    await eventually(async () => assert.match(await card("Catalog age").locator(".value").textContent(), /^\D\d+(\.\d+)? m?s$/));
    const index = async () => Number(await view.locator(".details .facts div", { hasText: "Catalog index" }).locator("code").textContent());
    const before = await index();
    await agent.put("/v1/kv/empty", "");
    await eventually(async () => assert.ok(await index() > before));
    await view.locator("table.plain tr", { hasText: "web1" }).getByText("leader").waitFor();
  },

  async "the cluster page shows an unreachable datacenter"({ view, agent }) {
    const us = await Agent.start("127.61.7.3", { datacenter: "us", node_name: "us1" });
    try {
      await us.put(`/v1/agent/join/${new URL(agent.base).hostname}?wan`);
      await visit(view, agent.base, "#/cluster");
      const row = view.getByRole("row", { name: /^us / });
      await row.locator(".badge.passing").waitFor();
      await us.kill("SIGKILL");
      await row.locator(".badge.critical", { hasText: "unreachable" }).waitFor();
      await eventually(async () => assert.match(await row.textContent(), /for \d+ s.*\d s/));
    } finally { await us.stop(); }
    await agent.put("/v1/agent/force-leave/us1.us?wan&prune");
  },

  async "dark mode follows the system, and the button"({ view, agent }) {
    await visit(view, agent.base, "#/services");
    const background = () => view.evaluate(() => getComputedStyle(document.body).backgroundColor);
    const day = await background();
    await view.emulateMedia({ colorScheme: "dark" });
    await eventually(async () => assert.notEqual(await background(), day));
    const night = await background();
    const button = view.getByRole("button", { name: /^Theme/ });
    await button.click();
    await eventually(async () => assert.equal(await background(), day));
    await button.click();
    await view.emulateMedia({ colorScheme: "light" });
    await eventually(async () => assert.equal(await background(), night));
    await view.reload();
    await eventually(async () => assert.equal(await background(), night));
    await button.click();
    await eventually(async () => assert.equal(await background(), day));
  },
};
