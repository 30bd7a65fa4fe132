// What this agent's DNS answers, where that does not follow from the statuses in the catalog.

import { find, retryDelay, sleep, untilVisible } from "./api.js";
import { datacenter } from "./datacenter.js";
import { validInDNS, withAnswers } from "./health.js";

// No event says that an instance is slow or flaky, or that gossip has taken it out. So the page asks again and again.
const pollMs = 2000;

// Answers calls changed whenever the agent's exceptions change.
export class Answers {
  #stop = new AbortController();
  #all = null; // stays null for another datacenter, and while DNS is off
  #instances = new Map(); // these two are by lower-case service name
  #tags = new Map();
  #out = new Map(); // why an instance is out, by instanceKey

  constructor(app, changed) {
    if (!datacenter) this.#follow(app, changed);
  }

  close() { this.#stop.abort(); }

  // of returns a service of the catalog with what DNS adds; see withAnswers.
  of(service) {
    if (!service || !this.#all) return service;

    const key = service.name.toLowerCase();
    return withAnswers(service, { Failure: this.#all.Failure, Instances: this.#instances.get(key), Tags: this.#tags.get(key) });
  }

  /**
   * whyOut says why DNS leaves out an instance whose checks pass or warn.
   *
   * @param {{node: string, id: string, service: string}} instance
   * @returns {string | undefined} undefined if it is in DNS, or the agent does not say
   */
  whyOut({ node, id, service }) {
    const why = this.#all?.Failure || (this.#out.size > 0 && this.#out.get(instanceKey(node, id)));
    return why && validInDNS(service) ? why : undefined;
  }

  async #follow(app, changed) {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      let failure = null;
      const all = await find("/v1/dns/exceptions", signal).catch((error) => {
        failure = error;
        return null;
      });
      if (signal.aborted) return;

      app.showError("answers", failure?.status ? failure : null); // the mark at the top reports a lost agent
      if (JSON.stringify(all) !== JSON.stringify(this.#all)) {
        this.#all = all;
        this.#instances = byService(all?.Instances);
        this.#tags = byService(all?.Tags);
        this.#out = reasonsToBeOut(all?.Instances);
        changed();
      }

      await sleep(retryDelay(failure, pollMs), signal);
      await untilVisible(signal);
    }
  }
}

const instanceKey = (node, id) => `${node.toLowerCase()}/${id}`;

function reasonsToBeOut(exceptions = []) {
  const out = exceptions.filter((x) => !x.InDNS);
  return new Map(out.map((x) => [instanceKey(x.Node, x.ID), x.Why]));
}

function byService(exceptions = []) {
  const groups = new Map();
  for (const x of exceptions) {
    const key = x.Service.toLowerCase();
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(x);
  }
  return groups;
}
