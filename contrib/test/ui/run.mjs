// Runs all steps in order against new agents. MUSTER names the binary. SHOTS=1 updates the screenshots
// in contrib/docs/ui. ONLY=REGEXP runs only the steps whose names match.

import { mkdir } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import * as accessibility from "./accessibility.mjs";
import * as acl from "./acl.mjs";
import { Agent, registerMany } from "./agent.mjs";
import { open, page } from "./browser.mjs";
import { steps as claims } from "./claims.mjs";
import { steps as colours } from "./colours.mjs";
import * as example from "./example.mjs";
import { config, fill } from "./fill.mjs";
import { steps as header } from "./header.mjs";
import { steps as hostPolicies } from "./host-policies.mjs";
import { steps as inDNS } from "./in-dns.mjs";
import { steps as instances } from "./instances.mjs";
import * as keySaves from "./key-saves.mjs";
import { steps as keys } from "./kv.mjs";
import { manualSteps, steps as layout } from "./layout.mjs";
import { steps as manual } from "./manual.mjs";
import * as meaning from "./meaning.mjs";
import { steps as nodes } from "./nodes.mjs";
import { steps as operate } from "./operate.mjs";
import * as outage from "./outage.mjs";
import { steps as paged } from "./paged.mjs";
import { steps as pages } from "./pages.mjs";
import { checkTimings, steps as scale } from "./scale.mjs";
import * as signIn from "./sign-in.mjs";
import * as stale from "./stale.mjs";
import { steps as timeline } from "./timeline.mjs";
import { expected, steps as trouble } from "./trouble.mjs";

/**
 * @typedef {object} Context
 * @property {import("playwright-core").Page} view
 * @property {Agent} agent
 * @property {(file: string) => Promise<unknown>} look
 * @typedef {Record<string, (context: Context) => Promise<void>>} Steps
 */

const screenshots = fileURLToPath(new URL(process.env.SHOTS ? "../../docs/ui/" : "out/", import.meta.url));
const measurements = {};
let failed = 0;

async function run(browser, steps, context, tolerated) {
  for (const [name, step] of Object.entries(steps).filter(([n]) => n.match(process.env.ONLY ?? ""))) {
    const start = performance.now();
    const { view, errors, close } = await page(browser);
    const shot = (file) => view.screenshot({ path: `${screenshots}${file}.png` });
    // look saves a picture that the manual does not use, for whoever changes the page.
    const look = (file) => view.screenshot({ path: fileURLToPath(new URL(`out/${file}.png`, import.meta.url)) });
    try {
      await step({ view, shot, look, measurements, ...context });
      const unexpected = errors.filter((c) => !tolerated?.test(c));
      if (unexpected.length) throw new Error(`the browser reports errors:\n${unexpected.join("\n")}`);
      console.log(`ok: ${name} (${Math.round(performance.now() - start)} ms)`);
    } catch (error) {
      failed++;
      console.log(`FAIL: ${name}\n${error.stack}\n${errors.join("\n")}`);
      await view.screenshot({ path: fileURLToPath(new URL(`out/failed-${failed}.png`, import.meta.url)) }).catch(() => {}); // the failure is already reported
    } finally {
      await close();
    }
  }
}

await mkdir(screenshots, { recursive: true });
await mkdir(fileURLToPath(new URL("out/", import.meta.url)), { recursive: true });
const agents = [];
const browser = await open();
try {
  const agent = await Agent.start("127.61.7.1", config("127.61.7.1"));
  agents.push(agent);
  const { session } = await fill(agent);
  await run(browser, layout, { agent });
  await run(browser, manualSteps, { agent }, expected);
  await run(browser, manual, { agent }, expected);
  await run(browser, accessibility.steps, { agent }, expected);
  await run(browser, pages, { agent, session });
  await run(browser, operate, { agent });
  await run(browser, timeline, { agent }, expected);
  await run(browser, colours, { agent });
  await run(browser, keys, { agent });
  await run(browser, trouble, { agent }, expected);
  const ofReadme = await Agent.start("127.61.7.9", await example.config("127.61.7.9"));
  agents.push(ofReadme);
  await run(browser, example.steps, { agent: ofReadme });
  const inTrouble = await Agent.start("127.61.7.10", { node_name: "web1" });
  agents.push(inTrouble);
  await run(browser, paged, { agent: inTrouble });
  await run(browser, instances, { agent: inTrouble });
  const healthy = await Agent.start("127.61.7.23", { node_name: "app1", dns_config: { only_passing: true } });
  agents.push(healthy);
  await run(browser, nodes, { agent: healthy });
  const changing = await Agent.start("127.61.7.41", { node_name: "app1" });
  agents.push(changing);
  await run(browser, keySaves.steps, { agent: changing }, expected);
  await run(browser, inDNS, { agent: changing });
  await run(browser, stale.steps, { agent: changing }, expected);
  const database = await Agent.start("127.61.7.31", { node_name: "db1" });
  agents.push(database);
  await run(browser, claims, { agent: database });
  await run(browser, meaning.steps, { agent: database });
  const cluster = await outage.start();
  agents.push(...cluster);
  await run(browser, outage.steps, { cluster }, expected);
  for (const member of cluster) await member.kill("SIGKILL");
  const withACLs = await Agent.start("127.61.7.4", acl.config);
  agents.push(withACLs);
  await run(browser, acl.steps, { agent: withACLs, secret: await acl.fill(withACLs) }, expected);
  const secured = await signIn.start();
  agents.push(secured);
  await run(browser, signIn.steps, { agent: secured }, expected);
  await run(browser, keySaves.securedSteps, { agent: secured }, expected);
  await run(browser, header, { agent: secured }, expected);
  await run(browser, hostPolicies, { agent: secured }, expected);
  await run(browser, accessibility.securedSteps, { agent: secured }, expected);
  await run(browser, meaning.securedSteps, { agent: secured }, expected);
  const large = await Agent.start("127.61.7.2");
  agents.push(large);
  await registerMany(large, 1000, 10000);
  await run(browser, scale, { agent: large });
  checkTimings(measurements);
} finally {
  await browser.close();
  for (const agent of agents) await agent.stop();
}
for (const [name, value] of Object.entries(measurements)) console.log(`measured: ${name}: ${value}`);
if (failed) {
  console.log(`${failed} steps failed`);
  process.exit(1);
}
