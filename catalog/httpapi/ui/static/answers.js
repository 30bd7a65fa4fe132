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
  #unobserved = new Map(); // the checks that nobody probes, by lower-case node name
  #claims = new Map(); // the claims to contested tags, by lower-case service name
  #claimsOfInstance = new Map(); // the same, by instanceKey

  constructor(app, changed) {
    // loaded resolves after the first request, whatever its result.
    this.loaded = new Promise((resolve) => (datacenter ? resolve() : this.#follow(app, changed, resolve)));
  }

  close() { this.#stop.abort(); }

  // of returns a service of the catalog with what DNS adds; see withAnswers.
  of(service) {
    if (!service || !this.#all) return service;

    const key = service.name.toLowerCase();
    const answered = withAnswers(service, { Failure: this.#all.Failure, Instances: this.#instances.get(key), Tags: this.#tags.get(key) });
    return this.#unobserved.size > 0 ? this.#markUnobserved(answered) : answered;
  }

  // unobservedOn returns the checks of a node that no agent probes.
  unobservedOn(node) { return this.#unobserved.get(node.toLowerCase()) ?? []; }

  // isUnobserved reports whether the status of an instance rests on such a check.
  isUnobserved({ node, id }) { return this.unobservedOn(node).some((c) => c.ServiceID === "" || c.ServiceID === id); }

  // The status stays, and a real failure keeps its place in the list of services.
  #markUnobserved(service) {
    const first = service.instances.find((i) => this.isUnobserved(i));
    if (!first || service.remark || service.cause) return service;

    return { ...service, remark: `${first.node}: no agent probes it` };
  }

  /**
   * whyOut says why DNS leaves out an instance whose checks pass or warn.
   *
   * @param {{node: string, id: string, service: string}} instance
   * @returns {string | undefined} undefined if it is in DNS, if it is only on another host's loopback, or if the agent does not say
   */
  whyOut({ node, id, service }) {
    const why = this.#all?.Failure || (this.#out.size > 0 && this.#out.get(instanceKey(node, id)));
    return why && validInDNS(service) ? why : undefined;
  }

  // claimsIn returns the claims to the contested tags of a service, as claims.js describes them.
  claimsIn(service) { return this.#claims.get(service.toLowerCase()) ?? []; }

  // claimsOf returns those of one instance.
  claimsOf({ node, id }) { return this.#claimsOfInstance.get(instanceKey(node, id)) ?? []; }

  // contestedBy returns the tags that an instance claims without having them, or undefined if the agent does not say.
  contestedBy(instance) {
    if (!this.#all) return undefined;
    return this.claimsOf(instance).filter((claim) => claim.Standing !== "holder").map((claim) => claim.Tag);
  }

  async #follow(app, changed, onLoaded) {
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
        this.#instances = groupBy("Service", all?.Instances);
        this.#tags = groupBy("Service", all?.Tags);
        this.#unobserved = groupBy("Node", all?.Unobserved);
        this.#out = reasonsToBeOut(all?.Instances);

        const claims = claimsWithContext(all ?? {});
        this.#claims = groupBy("Service", claims);
        this.#claimsOfInstance = groupByKey(claims, (claim) => instanceKey(claim.Node, claim.ID));
        changed();
      }
      onLoaded();

      await sleep(retryDelay(failure, pollMs), signal);
      await untilVisible(signal);
    }
  }
}

const instanceKey = (node, id) => `${node.toLowerCase()}/${id}`;

function reasonsToBeOut(exceptions = []) {
  const out = exceptions.filter((x) => !x.InDNS && !x.OnLoopback);
  return new Map(out.map((x) => [instanceKey(x.Node, x.ID), x.Why]));
}

// claimsWithContext adds to each claim the holder of its tag, and whether that tag is vacant.
function claimsWithContext({ Claims = [], Tags = [] }) {
  const roleOf = ({ Service, Tag }) => JSON.stringify([Service, Tag]).toLowerCase();
  const holders = new Map(Claims.filter((claim) => claim.Standing === "holder").map((claim) => [roleOf(claim), claim]));
  const vacancies = new Set(Tags.filter((tag) => tag.Vacant).map(roleOf));

  return Claims.map((claim) => ({ ...claim, holder: holders.get(roleOf(claim)), vacant: vacancies.has(roleOf(claim)) }));
}

function groupBy(field, exceptions = []) { return groupByKey(exceptions, (x) => x[field].toLowerCase()); }

function groupByKey(exceptions, keyOf) {
  const groups = new Map();
  for (const x of exceptions) {
    const key = keyOf(x);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(x);
  }
  return groups;
}
