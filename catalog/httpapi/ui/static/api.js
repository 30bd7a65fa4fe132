// Requests to the agent.

import { inDatacenter } from "./datacenter.js";
import { hides, refusal } from "./refusal.js";
import { hasToken, headers } from "./token.js";

// writable: whether the agent accepts writes; false once it has refused one for reasons other than the token. acl: whether
// ACLs are on, as far as answers have shown. hidden: whether they may hide results.
export const access = new EventTarget();
access.writable = true;
access.acl = hasToken;
access.hidden = false;

// learn sets what is known of the access.
export function learn(what, value) {
  if (access[what] === value) return;
  access[what] = value;
  access.dispatchEvent(new Event("change"));
}

// noResults returns what to say where nothing is found.
export function noResults(text) {
  if (!access.hidden) return text;
  return hasToken ? `${text} ACLs hide what your token may not read.` : "ACLs hide results from requests without a token. Enter a token to see them.";
}

// Refused is an answer with a status that is not a success. byToken: another token may be allowed.
export class Refused extends Error {
  constructor(status, text) {
    const sentence = refusal(text, hasToken);
    super(sentence || (text ? `${text} (${status})` : `The agent answered with status ${status}`));
    this.status = status;
    this.byToken = sentence !== "";
  }
}

// ask sends a request with the page's token. One status that is no success may be expected.
export async function ask(path, options, expected) {
  const response = await fetch(inDatacenter(path), { ...options, headers: headers() }).catch((error) => {
    throw options?.signal?.aborted ? error : new Error("No answer from the agent.", { cause: error });
  });
  if (response.headers.get("X-Consul-Default-ACL-Policy") === "deny") learn("acl", true);
  if (hides(response.headers, hasToken)) learn("hidden", true);
  if (response.ok || response.status === expected) return response;
  const refused = new Refused(response.status, (await response.text()).slice(0, 300).trim());
  if (refused.byToken) learn("acl", true);
  throw refused;
}

// get returns what stands at a path, as JSON.
export async function get(path, signal) {
  return (await ask(path, { signal })).json();
}

// find is get that answers null where nothing stands.
export async function find(path, signal) {
  try {
    return await get(path, signal);
  } catch (error) {
    if (error.status === 404) return null;
    throw error;
  }
}

// write sends a body. An agent that refuses writes whatever the token makes the page read-only.
export async function write(method, path, body) {
  try {
    return await (await ask(path, { method, body })).json();
  } catch (error) {
    if (!error.byToken && [401, 403, 405].includes(error.status)) learn("writable", false);
    throw error;
  }
}

// path puts names together to a path, each as one segment. Dots and slashes in a name stay in it.
export function path(prefix, ...names) {
  return prefix + names.map(encodeURIComponent).join("/");
}

const refusedFor = 60000; // ms until what a token lacked is asked for again: each refusal is a line in the agent's log

// again returns how long to wait after an error.
export function again(error, milliseconds) {
  return error?.byToken ? refusedFor : milliseconds;
}

export function pause(milliseconds, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, milliseconds);
    signal?.addEventListener("abort", () => { clearTimeout(timer); resolve(); }, { once: true });
  });
}

// follow tells of a path's answer now and whenever it changes (null: nothing stands
// there), one question at a time, until the signal. While the page is hidden it asks nothing. fail
// is told of trouble, and of its end by null. rest is the time between two answers in ms.
export async function follow(where, signal, tell, fail, rest = 100) {
  let index = 0, failed = false;
  while (!signal.aborted) {
    try {
      await shown(signal);
      const url = index ? `${where}${where.includes("?") ? "&" : "?"}index=${index}&wait=55s` : where;
      const response = await ask(url, { signal }, 404);
      const next = Number(response.headers.get("X-Consul-Index")) || 0;
      const value = response.ok ? await response.json() : null;
      if (failed) fail(null);
      failed = false;
      if (next !== index || !next) tell(value);
      index = next;
      await pause(next ? rest : 5000, signal);
    } catch (error) {
      if (signal.aborted) return;
      index = 0;
      failed = true;
      fail(error);
      await pause(again(error, 3000), signal);
    }
  }
}

function shown(signal) {
  if (!document.hidden) return Promise.resolve();
  return new Promise((resolve) => {
    document.addEventListener("visibilitychange", resolve, { once: true, signal });
    signal.addEventListener("abort", resolve, { once: true });
  });
}
