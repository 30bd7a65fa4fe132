// Whether the agent's data is current. The change stream cannot tell: it stays open while the cluster is down.

import { path, readStale, request, retryDelay, sleep, untilVisible } from "./api.js";

const pollMs = 2000;
const maxAgeMs = 5000; // servers confirm an agent's copy twice a second

// Freshness emits "poll" after each poll.
export class Freshness extends EventTarget {
  state = "wait"; // wait (before the first poll), current, leaderless, outdated, or unknown if the poll fails
  since = 0; // when the data was last current, unless it is current now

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
    this.since = state === "current" ? 0 : this.since || Date.now() - age;
    this.state = state;
  }
}
