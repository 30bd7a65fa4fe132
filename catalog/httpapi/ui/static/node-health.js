// Rates a node by its own checks, and by what has become of its instances.

import { causesOn } from "./catalog.js";
import { statusOf, worse, worst } from "./health.js";

/**
 * @typedef {object} NodeHealth
 * @property {string} status
 * @property {boolean} partlyHeld the status is "maintenance" for some instances, and not for the node itself
 * @property {number} failing the critical instances
 * @property {number} out the instances that pass or warn, and yet are not in DNS
 * @property {number} held the instances in maintenance
 */

/**
 * nodeHealth is "passing" only while every instance is in DNS. A node's own checks can make it critical, and its
 * instances can at most make it warn.
 *
 * @param {{instances: Map<string, object>, checks: Map<string, object>}} node
 * @param {import("./answers.js").Answers} answers
 * @param {string} agent the state of its agent. Without a leader, only gossip knows that it has failed.
 * @returns {NodeHealth}
 */
export function nodeHealth(node, answers, agent) {
  const causes = causesOn(node.checks.values());
  const own = causes.get("");

  const counts = { failing: 0, out: 0, held: 0 };
  for (const instance of node.instances.values()) {
    const cause = worse(own, causes.get(instance.id));
    const status = cause ? statusOf(cause) : "passing";

    if (status === "critical") counts.failing++;
    else if (status === "maintenance") counts.held++;
    else if (answers.whyOut(instance)) counts.out++;
  }

  const warns = counts.failing > 0 || counts.out > 0 || agent === "not reporting";
  const status = worst([own ? statusOf(own) : "passing", warns ? "warning" : "passing", agent === "failed" ? "critical" : "passing"]);
  const partlyHeld = status === "passing" && counts.held > 0;
  return { ...counts, status: partlyHeld ? "maintenance" : status, partlyHeld };
}

/**
 * troublesOf lists what is wrong with a node's instances, the most urgent first.
 *
 * @param {NodeHealth} health
 * @returns {{count: number, state: string, look: string}[]} look is a class of the style sheet
 */
export function troublesOf({ failing, out, held }) {
  const all = [
    { count: failing, state: "critical", look: "bad" },
    { count: out, state: "not in DNS", look: "bad" },
    { count: held, state: "in maintenance", look: "dim" },
  ];
  return all.filter(({ count }) => count > 0);
}
