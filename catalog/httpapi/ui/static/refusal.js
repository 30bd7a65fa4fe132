// Turns ACL errors into readable sentences.

const lacking = /^Permission denied: .* lacks permission '([a-z]+:[a-z]+)'(?: on (".*"))?/s;

// refusal returns the sentence for an error text, or "" if it is not an ACL error. own is whether the page has a token.
export function refusal(text, own) {
  const [, permission, name] = lacking.exec(text) ?? [];
  if (permission) return `${own ? "Your token lacks" : "This needs a token with"} the permission ${permission}${name ? ` on ${name}` : ""}.`;
  if (text.startsWith("Permission denied")) return own ? "Your token does not allow this." : "This needs a token.";
  if (text.startsWith("ACL system must be bootstrapped")) return 'There are no tokens yet. "muster acl bootstrap" makes the first one.';
  if (text.startsWith("token does not exist")) return "This token does not exist.";
  if (text === "ACL not found") return "The agent does not know this token. It was deleted, it has expired, or it is misspelt.";
  return "";
}

// hides reports whether ACLs may have filtered a response. Agents report that only to callers with a token, which may be
// the agent's default one.
export function hides(headers, own) {
  const anonymous = !own && !headers.get("X-Muster-Default-Token");
  if (anonymous && headers.get("X-Consul-Default-ACL-Policy") === "deny") return true;
  return headers.get("X-Consul-Results-Filtered-By-ACLs") === "true";
}
