// Tests that the key editor changes only what the user has changed, whatever the key is and however slow the network.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

const lockFlags = "3304740253564472344"; // those of "muster lock", which no JavaScript number can hold

const valueOf = (agent, key) => agent.request("GET", `/v1/kv/${key}?raw`);
const flagsOf = async (agent, key) => /"Flags": ?(\d+)/.exec(await agent.request("GET", `/v1/kv/${key}`))[1];
const awaitStatus = (view, text) => view.locator("form.edit [role=status]", { hasText: text }).waitFor();
const box = (view) => view.getByLabel("Value");
const button = (view, name) => view.getByRole("button", { name, exact: true });
const shows = (view, value) => eventually(async () => assert.equal(await box(view).inputValue(), value));

async function open(view, agent, key) {
  await visit(view, agent.base, `#/kv/${key}`);
  await view.locator(".facts dt", { hasText: "Size" }).waitFor();
}

/**
 * onNextSave lets a function handle the page's next write of a key.
 *
 * @param {import("playwright-core").Page} view
 * @param {(route: import("playwright-core").Route) => Promise<void>} handle
 */
function onNextSave(view, handle) { return view.route(/\/v1\/kv\/.*\?cas=/, handle, { times: 1 }); }

// signIn makes the page use a new token with these rules.
async function signIn(view, agent, Name, Rules) {
  await agent.put("/v1/acl/policy", { Name, Rules });
  const { SecretID } = JSON.parse(await agent.put("/v1/acl/token", { Policies: [{ Name }] }));

  await view.goto(`${agent.base}/ui/`);
  await view.evaluate((secret) => sessionStorage.setItem("muster.token", secret), SecretID);
  await view.reload();
}

/** @type {import("./run.mjs").Steps} */
export const steps = {
  async "saves: a lock keeps its flags, and its deletion names the holder"({ view, agent }) {
    const { ID } = JSON.parse(await agent.put("/v1/session/create", { Name: "migration" }));
    await agent.put(`/v1/kv/app/.lock?acquire=${ID}&flags=${lockFlags}`, "");

    await open(view, agent, "app/.lock");
    await button(view, "Save").click();
    await awaitStatus(view, "Saved.");
    assert.equal(await flagsOf(agent, "app/.lock"), lockFlags);
    assert.equal((await agent.get("/v1/kv/app/.lock"))[0].Session, ID);

    await button(view, "Delete").click();
    await view.getByRole("dialog").getByText("It is locked by app1, for migration").waitFor();
    await agent.put(`/v1/session/destroy/${ID}`);
  },

  async "saves: a clash of names waits for a choice, and leaves nothing behind"({ view, agent }) {
    await agent.put("/v1/kv/taken?flags=7", "theirs");
    await visit(view, agent.base, "#/kv/?new=1");
    await box(view).fill("mine");
    await view.getByLabel("Key", { exact: true }).fill("taken");

    await view.keyboard.press("Enter");
    await view.getByRole("heading", { name: "This key already exists" }).waitFor();
    await view.keyboard.press("Enter");

    await view.getByLabel("Key", { exact: true }).fill("free");
    await view.getByRole("heading", { name: "This key already exists" }).waitFor({ state: "detached" });
    await button(view, "Create").click();
    await view.locator("h1", { hasText: "free" }).waitFor();
    assert.deepEqual([await valueOf(agent, "taken"), await valueOf(agent, "free"), await flagsOf(agent, "free")], ["theirs", "mine", "0"]);
  },

  async "saves: a new key is the user's own only if the save has created it"({ view, agent }) {
    await agent.put("/v1/kv/equal", "same");
    await visit(view, agent.base, "#/kv/?new=1");
    await box(view).fill("same");
    await view.getByLabel("Key", { exact: true }).fill("equal");
    await button(view, "Create").click();
    await view.getByRole("heading", { name: "This key already exists" }).waitFor();

    // A consumer deletes the key before the page can read it.
    await onNextSave(view, async (route) => {
      const response = await route.fetch();
      await agent.request("DELETE", "/v1/kv/consumed");
      await route.fulfill({ response });
    });
    await view.getByLabel("Key", { exact: true }).fill("consumed");
    await button(view, "Create").click();
    await view.getByText("This key does not exist.").waitFor();

    await visit(view, agent.base, "#/kv/?new=1");
    await onNextSave(view, (route) => route.fetch().then(() => route.abort()));
    await view.getByLabel("Key", { exact: true }).fill("unanswered");
    await button(view, "Create").click();
    await view.locator("h1", { hasText: "unanswered" }).waitFor();
  },

  async "saves: what is typed during a slow save stays, and is unsaved"({ view, agent }) {
    await agent.put("/v1/kv/slow", "0");
    await open(view, agent, "slow");

    const typed = Promise.withResolvers();
    await onNextSave(view, (route) => typed.promise.then(() => route.continue()));
    await box(view).fill("1");
    await button(view, "Save").click();
    await box(view).fill("12");
    typed.resolve();

    await awaitStatus(view, "What you have typed since is not saved");
    assert.deepEqual([await box(view).inputValue(), await valueOf(agent, "slow")], ["12", "1"]);

    await button(view, "Save").click();
    await awaitStatus(view, "Saved.");
    assert.equal(await valueOf(agent, "slow"), "12");
  },

  async "saves: a double click and a lost reply are no conflicts"({ view, agent }) {
    await agent.put("/v1/kv/twice", "0");
    await open(view, agent, "twice");

    await box(view).fill("1");
    await button(view, "Save").dblclick();
    await awaitStatus(view, "Saved.");

    await onNextSave(view, (route) => route.fetch().then(() => route.abort()));
    await box(view).fill("2");
    await button(view, "Save").click();
    await awaitStatus(view, "Saved.");
    assert.deepEqual([await valueOf(agent, "twice"), await view.locator(".conflict, #notices").allInnerTexts()], ["2", ["", ""]]);
  },

  async "saves: keeping the stored version loads the current one"({ view, agent }) {
    await agent.put("/v1/kv/busy", "0");
    await open(view, agent, "busy");
    await box(view).fill("mine");
    await agent.put("/v1/kv/busy", "1");
    await button(view, "Save").click();
    await button(view, "Keep the stored one").waitFor();

    await agent.put("/v1/kv/busy", "2");
    await button(view, "Keep the stored one").click();
    await awaitStatus(view, "Loaded the stored version.");
    await shows(view, "2");
  },

  async "saves: a key that ends in a slash can be read and deleted"({ view, agent }) {
    await agent.put("/v1/kv/dir/", "of the folder");
    await agent.put("/v1/kv/dir/inside", "stays");

    await visit(view, agent.base, "#/kv/dir/");
    await view.getByRole("link", { name: "(the prefix itself)" }).click();
    await shows(view, "of the folder");

    await button(view, "Delete").click();
    await view.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await view.getByRole("link", { name: "inside" }).waitFor();
    assert.deepEqual(await agent.get("/v1/kv/dir/?keys"), ["dir/inside"]);
  },

  async "saves: nothing is sent for a name that a browser cannot address"({ view, agent }) {
    const sent = [];
    view.on("request", (request) => request.method() === "PUT" && sent.push(request.url()));

    await visit(view, agent.base, "#/kv/..");
    await view.getByText('A browser cannot address the key ".."').waitFor();

    await visit(view, agent.base, "#/kv/?new=1");
    await view.getByLabel("Key", { exact: true }).fill(".");
    await button(view, "Create").click();
    await view.locator("#notices", { hasText: 'A browser cannot address the key "."' }).waitFor();
    assert.deepEqual(sent, []);
  },

  async "saves: CRLF is text, and a conflict shows whole values"({ view, agent }) {
    await agent.put("/v1/kv/windows", "a\r\nb\r\n");
    await open(view, agent, "windows");
    await shows(view, "a\nb\n");

    await box(view).fill("a\nb\nc\n");
    await button(view, "Save").click();
    await awaitStatus(view, "Saved.");
    assert.equal(await valueOf(agent, "windows"), "a\r\nb\r\nc\r\n");

    await box(view).fill("mine");
    await agent.put("/v1/kv/windows", `${"\0".repeat(1024)}the end`);
    await button(view, "Save").click();
    await view.locator(".versions pre", { hasText: "the end" }).waitFor();
  },
};

/** @type {import("./run.mjs").Steps} */
export const securedSteps = {
  async "saves: a token for an empty prefix can create its first key"({ view, agent }) {
    await signIn(view, agent, "first-key", 'key_prefix "empty/" { policy = "write" }');
    await visit(view, agent.base, "#/kv/");

    await view.getByRole("link", { name: "New key" }).click();
    await view.getByLabel("Key", { exact: true }).fill("empty/first");
    await box(view).fill("1");
    await button(view, "Create").click();
    await view.locator("h1", { hasText: "first" }).waitFor();
    assert.equal(await valueOf(agent, "empty/first"), "1");
  },

  async "saves: the token stays if the user keeps an unsaved edit"({ view, agent }) {
    await agent.put("/v1/kv/draft/note", "0");
    await signIn(view, agent, "drafts", 'key_prefix "draft/" { policy = "write" }');
    await open(view, agent, "draft/note");
    await box(view).fill("unsaved");

    await view.locator("#token").click();
    await Promise.all([view.waitForEvent("dialog").then((question) => question.dismiss()), button(view, "Remove token").click()]);
    assert.ok(await view.evaluate(() => sessionStorage.getItem("muster.token")));
    assert.equal(await box(view).inputValue(), "unsaved");
  },
};
