// Tests the manual's examples, its use with a keyboard, and its link to the UI.

import assert from "node:assert/strict";
import { Agent, eventually } from "./agent.mjs";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {import("playwright-core").Locator} Locator */

// This page has console examples with output and with several hosts, and configuration files too.
const examples = "/ui/docs/reference/by-hand.md";

/**
 * copyAndPaste presses an example's button, and returns what the reader would then paste.
 *
 * @param {Page} view
 * @param {Locator} example
 * @returns {Promise<string>}
 */
async function copyAndPaste(view, example) {
  await example.getByRole("button", { name: "Copy" }).press("Enter");
  await example.getByRole("button", { name: "Copied" }).waitFor();
  assert.equal(await example.locator("button:focus").count(), 1, "the button must keep the focus");

  const field = await view.evaluateHandle(() => document.body.appendChild(document.createElement("textarea")));
  await field.press("Control+V");
  const pasted = await field.inputValue();
  await field.evaluate((element) => element.remove());
  return pasted;
}

/**
 * snapshotExample returns the box in which server1 saves a snapshot. In the page's source, its block goes on with
 * a command for server4.
 *
 * @param {Page} view
 * @returns {Locator}
 */
function snapshotExample(view) {
  return view.locator(".example", { hasText: "snapshot save move.snap" });
}

/**
 * openAsRemote opens a page as a browser on another host would, outside a secure context. The test answers each
 * request itself, so the name is never looked up.
 *
 * @param {Page} view
 * @param {Agent} agent
 * @param {string} path
 */
async function openAsRemote(view, agent, path) {
  await view.route("http://agent.test/**", async (route) => {
    const response = await route.fetch({ url: agent.base + new URL(route.request().url()).pathname });
    await route.fulfill({ response });
  });

  await view.goto(`http://agent.test${path}`);
  assert.equal(await view.evaluate(() => navigator.clipboard), undefined);
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "the manual copies one host's commands, without prompts or output"({ view, agent }) {
    await view.goto(agent.base + examples);
    assert.equal(await view.locator(".example button").count(), await view.locator("pre").count());

    assert.equal(await copyAndPaste(view, snapshotExample(view)), "muster snapshot save move.snap");
  },

  async "the manual copies a file or a script as it is"({ view, agent }) {
    await view.goto(agent.base + examples);
    const example = view.locator(".example:not(.console)").first();
    const text = await example.locator("code").textContent();

    assert.equal(await copyAndPaste(view, example), text.trimEnd());
  },

  async "the manual copies over plain HTTP from another host"({ view, agent }) {
    await openAsRemote(view, agent, examples);
    const example = snapshotExample(view);
    await example.scrollIntoViewIfNeeded();

    assert.equal(await copyAndPaste(view, example), "muster snapshot save move.snap");
  },

  async "the manual says so when the browser refuses to copy"({ view, agent }) {
    await openAsRemote(view, agent, examples);
    await view.evaluate(() => { document.execCommand = () => false; });

    await snapshotExample(view).getByRole("button").click();
    await view.getByRole("status").filter({ hasText: "refused to copy" }).waitFor({ state: "attached" });
  },

  async "the manual sets commands apart from output, and not by colour alone"({ view, agent, look }) {
    await view.goto(agent.base + examples);
    const example = snapshotExample(view);
    const styleOf = (part) => example.locator(part).evaluate((element) => {
      const { color, fontWeight } = getComputedStyle(element);
      return { color, fontWeight };
    });

    for (const colorScheme of ["light", "dark"]) {
      for (const width of [1280, 360]) {
        await view.emulateMedia({ colorScheme });
        await view.setViewportSize({ width, height: 800 });

        const command = await styleOf(".command");
        const output = await styleOf(".output");
        assert.notEqual(command.color, output.color);
        assert.notEqual(command.fontWeight, output.fontWeight);

        await example.evaluate((element) => element.scrollIntoView({ block: "center" }));
        await look(`manual-${colorScheme}-${width}`);
      }
    }
  },

  async "the manual can be skipped into and scrolled with the keyboard"({ view, agent }) {
    await view.setViewportSize({ width: 360, height: 740 });
    await view.goto(agent.base + examples);

    for (const key of ["Tab", "Enter", "Tab"]) await view.keyboard.press(key);
    assert.equal(await view.locator("main :focus").count(), 1, "the first link must lead past the navigation");

    const wide = await view.evaluateHandle(() => {
      return [...document.querySelectorAll("pre")].find((block) => block.scrollWidth > block.clientWidth);
    });
    await wide.press("ArrowRight");
    await eventually(async () => assert.ok(await wide.evaluate((block) => block.scrollLeft > 0)));
  },

  async "the manual links to the UI only if the agent serves it"({ view, agent }) {
    await view.goto(agent.base + examples);
    await view.getByRole("banner").getByRole("link", { name: "Web UI" }).click();
    await view.locator("#live[data-state=live]").waitFor();

    const withoutUI = await Agent.start("127.61.7.44", { ui_config: { enabled: false } });
    try {
      await view.goto(withoutUI.base + examples);
      await view.getByRole("link", { name: "muster manual" }).waitFor();
      assert.equal(await view.locator('a[href="/ui/"]').count(), 0);
    } finally {
      await withoutUI.stop();
    }
  },
};
