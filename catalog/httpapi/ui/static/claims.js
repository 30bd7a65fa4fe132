// Says which instances compete for an exclusive tag, and why each has it or not.

import { h } from "./dom.js";
import { hostName } from "./host-name.js";
import { quoted } from "./maintenance.js";

/**
 * @typedef {object} Claim an entry of Claims in /v1/dns/exceptions, with what Answers adds
 * @property {string} Service
 * @property {string} Tag
 * @property {string} Node
 * @property {string} ID
 * @property {"holder" | "rival" | "kept-out"} Standing
 * @property {"allowed" | "healthy-holder" | "maintenance" | "unfit"} [Force] whether force-primary would work, if it is kept out
 * @property {Claim} [holder] missing if nobody has the tag, or the token may not read the holder
 * @property {boolean} vacant no healthy instance has the tag
 */

const maxListed = 5;
const verbs = { holder: "holds", rival: "also claims", "kept-out": "kept out of" };
const insteadOfForce = {
  "healthy-holder": "Stop it, or rebuild it as a replica.",
  maintenance: "While it is in maintenance, it cannot get the tag even by force.",
  unfit: "Until it is healthy and its agent reports to the servers, it cannot get the tag even by force.",
};

/** @param {Claim} claim */
function nameOf({ Service, Node, ID }) {
  return ID === Service ? hostName(Node) : [`${ID} on `, hostName(Node)];
}

/**
 * reasonOf continues a sentence that begins with the name of the instance.
 *
 * @param {Claim} claim
 * @returns {(string | HTMLElement)[]}
 */
function reasonOf({ Tag, ID, Standing, Force, holder, vacant }) {
  if (Standing === "holder") {
    return [vacant ? `has the tag "${Tag}", but is not healthy.` : `has the tag "${Tag}", and keeps it while it is healthy and claims it.`];
  }
  if (Standing === "rival") {
    return [`also claims the tag "${Tag}", but `, holder ? nameOf(holder) : "another instance", " already has it."].flat();
  }

  const cause = `claims the tag "${Tag}", but single_primary keeps it out. `
    + "It has not been a replica since the tag was last granted, so it may lack writes. ";
  if (Force !== "allowed") return [cause, insteadOfForce[Force]];

  const command = h("code", null, `muster services force-primary -id ${quoted(ID)}`);
  return [cause, "If the primary is gone for good, run this on the instance's host: ", command];
}

/**
 * claimMark is the short form, for the row of an instance. The tooltip has the reasons.
 *
 * @param {Claim[]} claims those of one instance
 * @returns {HTMLElement | false}
 */
export function claimMark(claims) {
  if (claims.length === 0) return false;

  const shown = claims.find((claim) => claim.Standing !== "holder") ?? claims[0];
  const title = h("span", null, claimReasons(claims)).textContent;
  return h("span", { class: `claim ${shown.Standing}`, title }, `${verbs[shown.Standing]} ${shown.Tag}`);
}

/**
 * claimReasons explains the claims of one instance.
 *
 * @param {Claim[]} claims
 * @returns {HTMLElement[]}
 */
export function claimReasons(claims) {
  return claims.map((claim) => h("span", { class: "claim-reason" }, "This instance ", reasonOf(claim), " "));
}

/**
 * claimSummary explains the first few claims of a service, above the list of its instances.
 *
 * @param {Claim[]} claims
 * @returns {HTMLElement | false}
 */
export function claimSummary(claims) {
  if (claims.length === 0) return false;

  const lines = claims.slice(0, maxListed).map((claim) => h("p", null, h("strong", null, nameOf(claim)), " ", reasonOf(claim)));
  const more = claims.length > maxListed && `The list below marks all ${claims.length} claims. `;
  const guide = h("a", { href: "docs/use/primaries.md", target: "_blank" }, "How exclusive tags work");

  return h("div", { class: "hotspot claims" }, lines, h("p", null, more, guide));
}
