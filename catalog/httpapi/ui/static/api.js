// Requests to the agent.

import { inDatacenter } from "./datacenter.js";
import { hides, refusal } from "./refusal.js";
import { hasToken, headers, tokenSource } from "./token.js";

// access holds what responses have revealed. writable is false once the agent has refused a write for a reason other
// than the token. acl is whether ACLs are enabled. hidden is whether they may hide results.
export const access = new EventTarget();
access.writable = true;
access.acl = hasToken;
access.hidden = false;

// setAccess updates a field of access and notifies listeners.
export function setAccess(what, value) {
  if (access[what] === value) return;
  access[what] = value;
  access.dispatchEvent(new Event("change"));
}

// The catalog is loaded once for all pages. Hidden keys and sessions concern only the page that has asked for them.
let hiddenOnAllPages = false;

function noteHidden(path) {
  hiddenOnAllPages ||= !/^\/v1\/(kv|session)\//.test(path);
  setAccess("hidden", true);
}

// leavePage forgets what ACLs have hidden only from the last page.
export function leavePage() { setAccess("hidden", hiddenOnAllPages); }

// noResults returns the message for an empty result. text says that there is nothing, which holds only if ACLs hide nothing.
export function noResults(text) {
  if (!access.hidden) return text;
  return hasToken ? "Your token sees nothing here. ACLs hide what it may not read." : `ACLs hide results from requests without a token. Enter a token to see them. ${tokenSource}`;
}

// shownOf returns "3 of 5", with an optional noun. It is empty where a 0 may only mean that ACLs hide everything.
export function shownOf(shown, all, noun = "") {
  return all === 0 && access.hidden ? "" : `${shown} of ${all} ${noun}`.trim();
}

// Refused is a response with a failure status. byToken means that another token might succeed.
export class Refused extends Error {
  constructor(status, text) {
    const sentence = refusal(text, hasToken);
    super(sentence || (text ? `${text} (${status})` : `The agent answered with status ${status}`));
    this.status = status;
    this.byToken = sentence !== "";
  }
}

let stale = false;

// readStale makes all reads accept old data, or ends that. Without a leader, other reads wait and then fail.
export function readStale(on) { stale = on; }

// request sends a request with the page's token. It throws on a failure status other than expected. With
// options.mayBePartial, it says nothing about the page if ACLs hide a part of the result.
export async function request(path, options, expected) {
  if (stale && !options?.method && !/[?&]stale\b/.test(path)) path += `${path.includes("?") ? "&" : "?"}stale`;
  const response = await fetch(inDatacenter(path), { ...options, headers: headers() }).catch((error) => {
    throw options?.signal?.aborted ? error : new Error("No answer from the agent.", { cause: error });
  });
  if (response.headers.get("X-Consul-Default-ACL-Policy") === "deny") setAccess("acl", true);
  if (!options?.mayBePartial && hides(response.headers, hasToken)) noteHidden(path);
  if (response.ok || response.status === expected) return response;
  const refused = new Refused(response.status, (await response.text()).slice(0, 300).trim());
  if (refused.byToken) setAccess("acl", true);
  throw refused;
}

// bodyOf parses a response. Flags that a number might round, such as those of a lock, become a string. A text cannot
// match, because its quotes are escaped.
async function bodyOf(response) {
  return JSON.parse((await response.text()).replace(/("Flags":\s*)(\d{16,})/g, '$1"$2"'));
}

// get returns the JSON at a path.
export async function get(path, signal) {
  return bodyOf(await request(path, { signal }));
}

// find is like get, but returns null for a 404.
export async function find(path, signal) {
  try {
    return await get(path, signal);
  } catch (error) {
    if (error.status === 404) return null;
    throw error;
  }
}

// write sends a body. If the agent refuses writes regardless of the token, the page becomes read-only.
export async function write(method, path, body) {
  try {
    return await (await request(path, { method, body })).json();
  } catch (error) {
    if (!error.byToken && [401, 403, 405].includes(error.status)) setAccess("writable", false);
    throw error;
  }
}

// path appends names to a prefix, each escaped as one segment.
export function path(prefix, ...names) {
  return prefix + names.map(encodeURIComponent).join("/");
}

const deniedRetryMs = 60000; // ms before a denied request is retried, because the agent logs every denial

// retryDelay returns how long to wait after an error.
export function retryDelay(error, milliseconds) {
  return error?.byToken ? deniedRetryMs : milliseconds;
}

export function sleep(milliseconds, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, milliseconds);
    signal?.addEventListener("abort", () => { clearTimeout(timer); resolve(); }, { once: true });
  });
}

// follow runs blocking queries on a path until the signal aborts, and pauses while the page is hidden. It calls notify
// with each new result, or with null for a 404. It calls fail with an error, and with null once the error is over. rest
// is the pause between two queries in ms, which grows if the results are large.
export async function follow(where, signal, notify, fail, rest = 100) {
  let index = 0, failed = false;
  while (!signal.aborted) {
    try {
      await untilVisible(signal);
      const url = index ? `${where}${where.includes("?") ? "&" : "?"}index=${index}&wait=55s` : where;
      const response = await request(url, { signal }, 404);
      const next = Number(response.headers.get("X-Consul-Index")) || 0;
      const began = performance.now();
      const value = response.ok ? await bodyOf(response) : null;
      const effort = performance.now() - began;
      if (failed) fail(null);
      failed = false;
      if (next !== index || !next) notify(value);
      index = next;
      await sleep(next ? Math.max(rest, 5 * effort) : 5000, signal);
    } catch (error) {
      if (signal.aborted) return;
      index = 0;
      failed = true;
      fail(error);
      await sleep(retryDelay(error, 3000), signal);
    }
  }
}

// untilVisible waits while the page is hidden.
export function untilVisible(signal) {
  if (!document.hidden) return Promise.resolve();
  return new Promise((resolve) => {
    document.addEventListener("visibilitychange", resolve, { once: true, signal });
    signal?.addEventListener("abort", resolve, { once: true });
  });
}
