// Another datacenter's catalog. Its changes are not streamed, so a blocking query fetches all of it after each change.

import { follow } from "./api.js";

const rest = 1000; // ms between two queries

// Poll replaces Stream. It emits "nodes" with all nodes, and "error" with a reason.
export class Poll extends EventTarget {
  #stop = new AbortController();

  constructor() {
    super();
    follow("/v1/internal/ui/nodes?stale", this.#stop.signal, (nodes) => this.dispatchEvent(Object.assign(new Event("nodes"), { nodes: nodes ?? [] })),
      (reason) => reason && this.dispatchEvent(Object.assign(new Event("error"), { reason })), rest);
  }

  close() { this.#stop.abort(); }
}
