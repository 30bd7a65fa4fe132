// Starts muster agents for the tests, each on its own loopback address, and calls their HTTP API.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const binary = process.env.MUSTER;

// timeout only ends a wait that would hang. It is long enough for a busy machine and asserts nothing about speed.
export const timeout = 60000;

// eventually repeats a function until it does not throw. The pages render asynchronously, so use it for assertions on them.
export async function eventually(check) {
  for (const deadline = Date.now() + timeout; ; ) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

export class Agent {
  // start runs an in-memory server with the UI enabled.
  static async start(address, config = {}) {
    const agent = await Agent.#launch(address, config, () => ["-dev"]);
    await agent.awaitLeader();
    return agent;
  }

  // member runs an agent of a cluster, with a data directory. It does not wait for a leader.
  static member(address, config) { return Agent.#launch(address, config, (dir) => ["-ui", "-data-dir", join(dir, "data")]); }

  /**
   * secured runs the first server of a cluster from "muster init". Its requests carry the management token.
   *
   * @param {string} address
   * @param {string} name
   * @returns {Promise<Agent>}
   */
  static async secured(address, name) {
    const agent = await Agent.#launch(address, { node_name: name }, (dir) => {
      const configDir = join(dir, "config");
      execFileSync(binary, ["init", "-config-dir", configDir, "-data-dir", join(dir, "data"), "-node", name, "-bind", address], { stdio: "pipe" });
      return ["-config-dir", configDir];
    });

    agent.token = (await readFile(join(agent.dir, "config", "tokens", "management.token"), "utf8")).trim();
    return agent;
  }

  static async #launch(address, config, flags) {
    assert.ok(binary, "MUSTER must name the binary");
    const dir = await mkdtemp(join(tmpdir(), "muster-ui-"));
    await writeFile(join(dir, "agent.json"), JSON.stringify({ client_addr: address, bind_addr: address, log_level: "WARN", ...config }));
    const agent = Object.assign(new Agent(), { address, base: `http://${address}:8500`, name: config.node_name, flags: flags(dir), dir, log: "" });
    agent.run();
    return agent;
  }

  awaitLeader() { return eventually(async () => assert.match(await this.get("/v1/status/leader"), /:/)); }

  run() {
    this.process = spawn(binary, ["agent", ...this.flags, "-config-file", join(this.dir, "agent.json")]);
    for (const stream of [this.process.stdout, this.process.stderr]) stream.on("data", (text) => { this.log += text; });
  }

  async kill(signal = "SIGINT") {
    if (this.process.exitCode !== null || this.process.signalCode !== null) return;
    const exited = once(this.process, "exit");
    this.process.kill(signal);
    await exited;
  }

  async stop() {
    await this.kill();
    await rm(this.dir, { recursive: true });
  }

  async request(method, path, body) {
    const headers = this.token ? { "X-Consul-Token": this.token } : {};
    const response = await fetch(this.base + path, { method, headers, body: body === undefined || typeof body === "string" || body instanceof Uint8Array ? body : JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text;
  }

  put(path, body) { return this.request("PUT", path, body); }

  async get(path) { return JSON.parse(await this.request("GET", path)); }
}

// registerMany registers services with ten instances per node, in transactions of the maximum size.
// The service "big" gets as many instances again, without checks.
export async function registerMany(agent, services, instances) {
  const ops = [];
  for (let n = 0; n < instances / 10; n++) {
    const node = `node-${String(n).padStart(4, "0")}`;
    ops.push({ Node: { Verb: "set", Node: { Node: node, Address: `10.${n >> 8}.${n & 255}.1` } } });
    for (let i = n * 10; i < n * 10 + 10; i++) {
      const name = `svc-${String(i % services).padStart(4, "0")}`;
      ops.push({ Service: { Verb: "set", Node: node, Service: { ID: `${name}-${i}`, Service: name, Port: 8000 + (i % 10), Tags: [`v${i % 3}`] } } });
      ops.push({ Service: { Verb: "set", Node: node, Service: { ID: `big-${i}`, Service: "big", Port: 9000 + (i % 10) } } });
      ops.push({ Check: { Verb: "set", Check: { Node: node, CheckID: `c-${i}`, Name: "alive", ServiceID: `${name}-${i}`, Status: i % 97 === 0 ? "critical" : "passing", Output: "" } } });
    }
  }
  for (let i = 0; i < ops.length; i += 62) await agent.put("/v1/txn", ops.slice(i, i + 62)); // two nodes with their services and checks
}
