// Server-sent events over fetch, because EventSource cannot send a token.

import { request } from "./api.js";

const silence = 40000; // ms without data after which the connection counts as lost; the agent sends a heartbeat every 15 s

// Stream emits "open", then each event under its name with data, and finally "error" with a reason unless it was
// closed.
export class Stream extends EventTarget {
  #stop = new AbortController();
  heard = 0; // time of the last received data

  constructor(url) {
    super();
    this.#read(url);
  }

  close() { this.#stop.abort(); }

  async #read(url) {
    try {
      const response = await request(url, { signal: this.#stop.signal });
      this.dispatchEvent(new Event("open"));
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let rest = ""; ;) {
        this.heard = Date.now();
        const silent = setTimeout(() => reader.cancel(), silence);
        const { done, value } = await reader.read().finally(() => clearTimeout(silent));
        if (done) throw new Error("the stream has ended");
        const blocks = (rest + value).split("\n\n");
        rest = blocks.pop();
        blocks.forEach((block) => this.#emit(block));
      }
    } catch (reason) {
      if (!this.#stop.signal.aborted) this.dispatchEvent(Object.assign(new Event("error"), { reason }));
    }
  }

  #emit(block) {
    const fields = {};
    for (const line of block.split("\n")) {
      const colon = line.indexOf(":");
      if (colon > 0) fields[line.slice(0, colon)] = line.slice(colon + 1).trimStart();
    }
    if (fields.data) this.dispatchEvent(Object.assign(new Event(fields.event), { data: fields.data }));
  }
}
