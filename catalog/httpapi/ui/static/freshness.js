// Whether the agent's data is current. The change stream cannot tell: it stays open while the cluster is down.

import { get, path, readStale, request, retryDelay, sleep, untilVisible } from "./api.js";
import { datacenter } from "./datacenter.js";
import { memberStatus } from "./health.js";

const pollMs = 2000;
const maxAgeMs = 5000; // servers confirm an agent's copy twice a second

// Freshness emits "poll" after each poll.
export class Freshness extends EventTarget {
  state = "wait"; // wait (before the first poll), current, leaderless, outdated, or unknown if the poll fails
  since = 0; // when the data was last current, unless it is current now
  failed = new Set(); // lower-case names of the nodes that gossip lists as failed, while the data is not current

  get stale() { return this.state === "leaderless" || this.state === "outdated"; }

  async start() {
    for (;;) {
      let failure = null;
      try {
        await this.#poll();
      } catch (error) {
        failure = error;
        this.state = "unknown";
      }
      readStale(this.stale);
      this.dispatchEvent(new Event("poll"));
      await sleep(retryDelay(failure, pollMs));
      await untilVisible();
    }
  }

  async #poll() {
    // Any small read of the catalog has the two headers, and needs no permission.
    const response = await request(`${path("/v1/catalog/service/", "consul")}?stale`, { signal: AbortSignal.timeout(10000) });
    await response.text();
    const age = Number(response.headers.get("X-Consul-LastContact"));
    const state = response.headers.get("X-Consul-KnownLeader") === "false" ? "leaderless" : age > maxAgeMs ? "outdated" : "current";
    const members = state === "current" || datacenter ? [] : await get("/v1/agent/members");
    this.failed = new Set(members.filter((m) => memberStatus(m) === "failed").map((m) => m.Name.toLowerCase()));
    this.since = state === "current" ? 0 : this.since || Date.now() - age;
    this.state = state;
  }
}
