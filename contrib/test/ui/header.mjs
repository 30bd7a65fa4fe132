// Tests the header on a phone, where ACLs add a button to it.

import assert from "node:assert/strict";
import { signIn } from "./sign-in.mjs";

/**
 * checkRows asserts that all but the navigation is in one row, and inside the window.
 *
 * @param {import("playwright-core").Page} view
 * @param {string} situation
 */
async function checkRows(view, situation) {
  for (const width of [320, 360, 400, 480, 700]) {
    await view.setViewportSize({ width, height: 740 });
    const parts = await view.locator("body > header > :not(nav):visible").evaluateAll((all) => all.map((part) => {
      const { top, bottom, right } = part.getBoundingClientRect();
      return { name: part.id || part.className, middle: (top + bottom) / 2, right };
    }));

    const misplaced = parts.filter(({ middle, right }) => Math.abs(middle - parts[0].middle) > 2 || right > width);
    assert.deepEqual(misplaced, [], `${situation}, at ${width} pixels`);
    assert.equal(parts.at(-1).name, "help");
  }
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "the header keeps its buttons in one row on a phone"({ view, agent, look }) {
    await view.goto(`${agent.base}/ui/#/kv/`);
    await view.getByRole("button", { name: "No token" }).waitFor();
    await view.locator("#live[data-state=live]").waitFor();
    await checkRows(view, "without a token");

    await view.route("**/v1/catalog/datacenters*", (route) => route.fulfill({ json: ["dc1", "eu-central-1-production"] }));
    await view.goto("about:blank");
    await view.goto(`${agent.base}/ui/`);
    await signIn(view, agent.token);
    await view.getByLabel("Datacenter").waitFor();
    await checkRows(view, "with a menu of datacenters");

    await view.setViewportSize({ width: 400, height: 740 });
    await view.getByRole("link", { name: "muster", exact: true }).waitFor();
    await look("header-phone");

    await view.route("**/v1/catalog/service/consul*", (route) => route.fulfill({ json: [], headers: { "X-Consul-KnownLeader": "false" } }));
    await view.locator("#live", { hasText: "no leader" }).waitFor();
    await checkRows(view, "without a leader");
  },
};
