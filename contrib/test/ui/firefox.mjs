// Tests the parts of the key editor that depend on the browser, in Debian's Firefox: large numbers, line ends and the focus.
// Playwright drives only its own build of Firefox, so these steps use Puppeteer. FIREFOX names the program.

import assert from "node:assert/strict";
import { launch } from "puppeteer-core";
import { Agent, eventually, timeout } from "./agent.mjs";

const lockFlags = "3304740253564472344"; // those of "muster lock", which no JavaScript number can hold

const agent = await Agent.start("127.61.7.25");
const browser = await launch({ browser: "firefox", executablePath: process.env.FIREFOX, timeout });
const valueOf = (key) => agent.request("GET", `/v1/kv/${key}?raw`);

/** @type {Record<string, (view: import("puppeteer-core").Page) => Promise<void>>} */
const steps = {
  async "a save keeps large flags and CRLF"(view) {
    await agent.put(`/v1/kv/windows?flags=${lockFlags}`, "a\r\n");
    await view.goto(`${agent.base}/ui/#/kv/windows`);
    await view.waitForSelector("#value:not([readonly])");

    await view.focus("#value");
    await view.keyboard.press("PageDown");
    await view.keyboard.type("b\n");
    await view.click("form.edit [type=submit]");
    await view.waitForSelector("::-p-text(Saved.)");

    assert.equal(await valueOf("windows"), "a\r\nb\r\n");
    assert.match(await agent.request("GET", "/v1/kv/windows"), new RegExp(`"Flags": ?${lockFlags}\\b`));
  },

  async "a clash of names waits for a choice"(view) {
    await agent.put("/v1/kv/taken", "theirs");
    await view.goto(`${agent.base}/ui/#/kv/?new=1`);
    await view.waitForSelector("#value");

    await view.type("#value", "mine");
    await view.type("#key", "taken\n");
    await view.waitForSelector(".conflict h2:focus");
    await view.keyboard.press("Enter");
    assert.equal(await valueOf("taken"), "theirs");

    await view.click(".conflict .danger");
    await eventually(async () => assert.equal(await valueOf("taken"), "mine"));
  },
};

try {
  for (const [name, step] of Object.entries(steps)) {
    const view = await browser.newPage();
    view.setDefaultTimeout(timeout);

    const errors = [];
    view.on("pageerror", (error) => errors.push(error));
    await step(view);
    assert.deepEqual(errors, []);
    console.log(`ok: Firefox: ${name}`);
  }
} finally {
  await browser.close();
  await agent.stop();
}
