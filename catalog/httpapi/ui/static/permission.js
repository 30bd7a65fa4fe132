// Checks what the token may change, so that users do not edit what they cannot save.

import { access, request } from "./api.js";

const batchSize = 1000; // queries per request

// may reports for each {Resource, Access, Segment} whether it is allowed. If the request fails, it assumes so, because
// the agent authorizes the write anyway.
export async function may(wanted) {
  if (!access.acl) return wanted.map(() => true);
  const answers = [];
  for (let i = 0; i < wanted.length; i += batchSize) {
    const part = wanted.slice(i, i + batchSize);
    try {
      const results = await (await request("/v1/internal/acl/authorize", { method: "POST", body: JSON.stringify(part) })).json();
      answers.push(...results.map((t) => t.Allow));
    } catch {
      answers.push(...part.map(() => true));
    }
  }
  return answers;
}
