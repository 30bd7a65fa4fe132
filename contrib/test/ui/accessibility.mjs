// Runs axe-core on each page, dialog and error state. The steps on claims and locks do that for their own states.

import { inspect } from "./inspect.mjs";
import { visit } from "./pages.mjs";
import { signIn } from "./sign-in.mjs";

// Each page has its address, and something that it shows only once it has loaded.
const pages = {
  services: ["#/services", "tr[data-key=mail]"],
  service: ["#/services/checkout", ".events li"],
  "missing-service": ["#/services/nothing", ".pane .empty"],
  nodes: ["#/nodes", ".badge.alive"],
  node: ["#/nodes/web1", ".events li"],
  folder: ["#/kv/app/", "tr[data-key]"],
  key: ["#/kv/app/settings.json", ".details"],
  "binary-key": ["#/kv/app/logo.png", ".hex"],
  "new-key": ["#/kv/app/?new=1", "#key"],
  sessions: ["#/sessions", ".locks td"],
  dns: ["#/query?name=checkout&type=SRV", ".against"],
  "dns-no-name": ["#/query?name=nothing", ".reason"],
  cluster: ["#/cluster", ".details"],
};

/**
 * unfold opens all folded sections, because axe skips what is hidden.
 *
 * @param {import("playwright-core").Page} view
 */
function unfold(view) {
  return view.locator("main details").evaluateAll((all) => all.forEach((section) => { section.open = true; }));
}

/**
 * @param {[string, [string, string]]} page an entry of pages
 * @returns {[string, (context: import("./run.mjs").Context) => Promise<void>]}
 */
function stepFor([name, [hash, loaded]]) {
  return [`accessible: the page ${name}`, async (context) => {
    await visit(context.view, context.agent.base, hash);
    await context.view.locator(loaded).first().waitFor();
    await unfold(context.view);
    await inspect(context, name);
  }];
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  ...Object.fromEntries(Object.entries(pages).map(stepFor)),

  async "accessible: dialogs"(context) {
    const { view, agent } = context;
    await visit(view, agent.base, "#/nodes/web1");

    for (const [name, button] of [["help", "Help on keys"], ["maintenance", "Start maintenance"]]) {
      await view.getByRole("button", { name: button }).click();
      await view.getByRole("dialog").waitFor();
      await inspect(context, `dialog-${name}`);
      await view.keyboard.press("Escape");
    }
  },

  async "accessible: a hold, and two edits of a key"(context) {
    const { view, agent } = context;
    await agent.put("/v1/holds", { Selection: { Service: "cart" }, Reason: "new disks", Force: true });
    try {
      await visit(view, agent.base, "#/services");
      await view.locator(".holds td").first().waitFor();
      await inspect(context, "hold");
    } finally {
      await agent.put("/v1/holds/lift", { Service: "cart" });
    }

    await visit(view, agent.base, "#/kv/?new=1");
    await view.getByLabel("Key", { exact: true }).fill("app/banner");
    await view.getByLabel("Value").fill("a long value\n".repeat(40));
    await view.getByRole("button", { name: "Create" }).click();
    await view.locator(".versions").waitFor();
    await inspect(context, "key-conflict");
  },

  async "accessible: a lost agent, and one that does not answer at first"(context) {
    const { view, agent } = context;
    await visit(view, agent.base, "#/services");
    await view.locator("tr[data-key=mail]").waitFor();

    await view.route("**/v1/events/stream*", (route) => route.fulfill({ status: 500, body: "out of order" }));
    await view.evaluate(() => window.dispatchEvent(new Event("offline")));
    await view.locator("body.old #notices p").waitFor();
    await inspect(context, "lost");

    await view.reload();
    await view.getByText("The agent cannot show the catalog").waitFor();
    await inspect(context, "no-catalog");
  },

  async "accessible: a sample of the manual"(context) {
    const sample = { index: "", guide: "use/primaries.md", pictures: "use/ui.md", reference: "reference/dns.md", search: "search?q=primary" };

    for (const [name, path] of Object.entries(sample)) {
      await context.view.goto(`${context.agent.base}/ui/docs/${path}`);
      await inspect(context, `manual-${name}`);
    }
  },
};

/** @type {import("./run.mjs").Steps} */
export const securedSteps = {
  async "accessible: signing in, a refusal, and the pages of access"(context) {
    const { view, agent } = context;
    await view.goto(`${agent.base}/ui/`);
    await view.getByRole("heading", { name: "Sign in" }).waitFor();
    await inspect(context, "sign-in");

    await signIn(view, "misspelt");
    await view.locator("#notices", { hasText: "does not know this token" }).waitFor();
    await inspect(context, "wrong-token");

    await signIn(view, agent.token);
    await view.locator("#token").click();
    await view.getByText("This page uses the token").waitFor();
    await inspect(context, "dialog-token");
    await view.keyboard.press("Escape");

    await agent.put("/v1/acl/role", { Name: "auditors", Policies: [{ Name: "global-management" }] });
    for (const kind of ["tokens", "policies", "roles"]) {
      await visit(view, agent.base, `#/access/${kind}`);
      const first = view.getByRole("table", { name: kind }).getByRole("link").first();
      await first.waitFor();
      await inspect(context, `access-${kind}`);

      await first.click();
      await view.getByText("Details", { exact: true }).click();
      await inspect(context, `access-one-of-${kind}`);
    }
  },
};
