// Run with node and the path of refusal.js as a module.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";

const { hides, refusal } = await import(pathToFileURL(process.argv[2]));

const token = "Permission denied: token with AccessorID '8c7a' lacks permission ";
for (const [text, own, want] of [
  [`${token}'key:write' on "app/a"`, true, 'Your token lacks the permission key:write on "app/a".'],
  [`${token}'key:write' on "say \\"on\\""`, true, 'Your token lacks the permission key:write on "say \\"on\\"".'],
  [`${token}'acl:read'`, true, "Your token lacks the permission acl:read."],
  [`${token}'node:read' on "web1"`, false, 'This needs a token with the permission node:read on "web1".'], // the agent's default token
  ["Permission denied: anonymous token lacks permission 'operator:read'. The anonymous token is used implicitly when a request does not specify a token.", false,
    "This needs a token with the permission operator:read."],
  ["Permission denied", true, "Your token does not allow this."],
  ["ACL not found", true, "The agent does not know this token. It was deleted, it has expired, or it is misspelt."],
  ["token does not exist: ACL not found", true, "This token does not exist."],
  ["ACL system must be bootstrapped before making any requests that require authorization: ACL not found", true, 'There are no tokens yet. "muster acl bootstrap" makes the first one.'],
  ["writes are refused here", true, ""],
  ["", false, ""],
]) assert.equal(refusal(text, own), want);

for (const [headers, own, want] of [
  [{ "X-Consul-Default-ACL-Policy": "deny" }, false, true],
  [{ "X-Consul-Default-ACL-Policy": "deny" }, true, false],
  [{ "X-Consul-Default-ACL-Policy": "allow" }, false, false],
  [{ "X-Consul-Default-ACL-Policy": "allow", "X-Consul-Results-Filtered-By-ACLs": "true" }, true, true],
  [{ "X-Consul-Default-ACL-Policy": "deny", "X-Muster-Default-Token": "true" }, false, false],
  [{ "X-Consul-Default-ACL-Policy": "deny", "X-Muster-Default-Token": "true", "X-Consul-Results-Filtered-By-ACLs": "true" }, false, true],
]) assert.equal(hides(new Map(Object.entries(headers)), own), want);
