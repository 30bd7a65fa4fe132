// Recognizes the policy that enrolment creates for each host. Its real name is "host-" and its own ID.

/** @typedef {{ID: string, Name?: string, Description?: string}} Policy a policy, or a link to one */

// Enrolment gives this description to the policy and to the token of a host.
const hostDescription = /^enrolled host (\S+)$/;

/**
 * @param {Policy} policy
 * @returns {boolean}
 */
export function isHostPolicy(policy) {
  return policy.Name === `host-${policy.ID}`;
}

/**
 * isHostToken is false for a token that somebody has given another policy or a role, so that it stays in sight.
 *
 * @param {{Description?: string, Policies?: Policy[], Roles?: object[]}} token
 * @returns {boolean}
 */
export function isHostToken({ Description, Policies, Roles }) {
  const onlyHostPolicy = Policies?.length === 1 && isHostPolicy(Policies[0]) && !Roles?.length;
  return onlyHostPolicy && hostDescription.test(Description ?? "");
}

/**
 * policyName returns "host web1" for the policy of that host. If somebody has changed its description, it keeps its real
 * name, like all other policies.
 *
 * @param {Policy} policy
 * @param {string} [description] a link has no description, so pass that of its token
 * @returns {string}
 */
export function policyName(policy, description = policy.Description) {
  const host = isHostPolicy(policy) && hostDescription.exec(description ?? "")?.[1];
  return host ? `host ${host}` : policy.Name || policy.ID;
}
