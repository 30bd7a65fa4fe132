// Tests an agent that refuses writes, one that is down for a while, and an instance that hangs.
// The browser logs the failed requests as errors. No other error is allowed.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

export const expected = /Failed to load resource|ERR_CONNECTION_REFUSED|ERR_INCOMPLETE_CHUNKED_ENCODING|ERR_EMPTY_RESPONSE/;

export const steps = {
  async "an instance that hangs is shown as slow"({ view, agent, look }) {
    let hangs = false;
    const waiting = [];
    const backend = createServer((request, response) => (hangs && request.url === "/a" ? waiting.push(response) : response.end()));
    await once(backend.listen(0, "127.0.0.1").unref(), "listening");
    for (const id of ["a", "b"]) {
      const service = { Name: "slow", ID: id, Address: "127.0.0.1", Port: backend.address().port, Check: { HTTP: `/${id}`, Timeout: "1m" } };
      await agent.put("/v1/agent/service/register", JSON.stringify(service));
    }
    await visit(view, agent.base, "#/services/slow");
    const row = view.locator("tr[data-key$='/a']");
    await row.getByText("passing").waitFor();

    hangs = true;
    await row.getByText("not in DNS").waitFor();
    const page = new URL(view.url()).hash;
    await visit(view, agent.base, "#/services?failing=1");
    await view.locator("tr[data-key]", { hasText: "slow: its probe is overdue" }).locator(".number", { hasText: "1 of 2" }).waitFor();
    await look("slow");
    await visit(view, agent.base, page);
    await row.getByText("not in DNS").waitFor();

    hangs = false;
    for (const response of waiting) response.end();
    await row.getByText("not in DNS").waitFor({ state: "detached" });

    for (const id of ["a", "b"]) await agent.put(`/v1/agent/service/deregister/${id}`, "");
    backend.close();
  },

  async "an agent that refuses writes makes the page read-only"({ view, agent }) {
    await view.route("**/v1/kv/**", (route) => (route.request().method() === "PUT" ? route.fulfill({ status: 403, body: "writes are refused here" }) : route.continue()));
    await visit(view, agent.base, "#/kv/app/banner");
    await view.locator(".facts dt", { hasText: "Size" }).waitFor();
    await view.getByLabel("Value").fill("refused");
    await view.getByRole("button", { name: "Save" }).click();
    await view.locator("#notices", { hasText: "read-only" }).waitFor();
    await view.locator("#notices", { hasText: "writes are refused here (403)" }).waitFor();
    for (const name of ["Save", "Delete"]) await eventually(async () => assert.ok(await view.getByRole("button", { name, exact: true }).isDisabled()));
    view.once("dialog", (dialog) => dialog.accept()); // discards the unsaved edit
    await view.getByRole("link", { name: "Sessions" }).click();
    await eventually(async () => assert.ok(await view.getByRole("button", { name: "End" }).first().isDisabled()));
    await view.unrouteAll();
  },

  async "the page reports a lost agent and reconnects"({ view, agent }) {
    await visit(view, agent.base, "#/services");
    const mail = view.locator("tr[data-key=mail]");
    await mail.waitFor();
    await agent.kill();
    await view.locator("#live[data-state=lost]", { hasText: "not live" }).waitFor();
    await mail.waitFor(); // the old data is still shown
    const notice = view.locator("#notices p", { hasText: /^No contact with the agent since .*\d\d:\d\d\. This data is old\./ });
    await notice.waitFor();
    agent.run();
    await view.locator("#live[data-state=live]").waitFor();
    await notice.waitFor({ state: "detached" });
    await view.locator("tr[data-key=postgres]").waitFor({ state: "detached" }); // it was in memory only
    await mail.waitFor();
  },

  async "an agent that has no catalog is not called unreachable"({ view, agent }) {
    await view.route("**/v1/internal/ui/nodes*", (route) => route.fulfill({ status: 500, body: "the catalog is not loaded" }));
    await view.goto(`${agent.base}/ui/`);
    await view.locator("main", { hasText: "the catalog is not loaded (500)" }).waitFor();
    await view.locator("#live", { hasText: "not live" }).waitFor();
  },

  async "a KV error is shown until it is over"({ view, agent }) {
    let broken = true;
    await view.route("**/v1/kv/**", (route) => (broken ? route.fulfill({ status: 500, body: "No cluster leader" }) : route.continue()));
    await visit(view, agent.base, "#/kv/");
    const notice = view.locator("#notices p", { hasText: "No cluster leader (500)" });
    await notice.waitFor();
    await agent.put("/v1/kv/back", "again");
    broken = false;
    await view.getByRole("link", { name: "back" }).waitFor();
    await notice.waitFor({ state: "detached" });
  },
};
