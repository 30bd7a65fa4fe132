// Tests how the page Access shows the policy that "muster init" has created for its host.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { row } from "./pages.mjs";
import { signIn } from "./sign-in.mjs";

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "the policies of hosts have their host's name, and are folded away"({ view, agent, look }) {
    const ofHost = (await agent.get("/v1/acl/policies")).find((policy) => policy.Name.startsWith("host-"));
    await agent.put("/v1/acl/policy", { Name: "host-admins", Description: "enrolled host server1" });
    const names = view.locator("tr[data-key] a");

    await view.goto(`${agent.base}/ui/`);
    await signIn(view, agent.token);
    await view.goto(`${agent.base}/ui/#/access/policies`);
    await row(view, "host-admins").waitFor();
    const others = await names.allTextContents();
    assert.deepEqual(others.filter((name) => name.startsWith("host")), ["host-admins"]);
    await look("policies");

    await view.getByRole("button", { name: "Show policies of hosts (1)" }).press("Enter");
    await view.reload();
    await eventually(async () => assert.deepEqual(await names.allTextContents(), [...others, "host server1"]));

    await view.getByRole("button", { name: "Hide policies of hosts (1)" }).click();
    await row(view, "host server1").waitFor({ state: "detached" });

    await view.locator("#filter").fill(ofHost.Name);
    await row(view, "host server1").click();
    await view.getByRole("heading", { name: "Policies / host server1" }).waitFor();
    await view.locator(".facts").getByText(ofHost.Name).waitFor(); // commands need the real name

    await view.goto(`${agent.base}/ui/#/access/tokens`);
    const unfold = view.getByRole("button", { name: "Show tokens of hosts (1)" });
    await unfold.waitFor();
    assert.equal(await row(view, "enrolled host server1").count(), 0);
    await look("tokens");

    await view.setViewportSize({ width: 360, height: 740 });
    await unfold.click();
    await row(view, "enrolled host server1").waitFor();
    await look("tokens-narrow");

    await view.setViewportSize({ width: 1280, height: 800 });
    await row(view, "enrolled host server1").getByRole("cell", { name: "host server1", exact: true }).click();
    await view.locator(".facts").getByRole("link", { name: "host server1" }).waitFor();

    await agent.put(`/v1/acl/policy/${ofHost.ID}`, { ...await agent.get(`/v1/acl/policy/${ofHost.ID}`), Description: "enrolled host <b>x</b>" });
    await view.goto(`${agent.base}/ui/#/access/policies?hosts=1`);
    await row(view, "host <b>x</b>").waitFor();
  },
};
