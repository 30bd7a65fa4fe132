// Run with node and the path of spans.js as a module.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";

const { rowsOf, serviceSpans } = await import(pathToFileURL(process.argv[2]));

// The range is 0..10, and a strip has one letter for each unit: "-" is not registered, and "?" unknown.
const at = (ms) => new Date(ms).toISOString();
const letters = { passing: "p", warning: "w", impaired: "i", critical: "c", conflict: "x", maintenance: "m", absent: "-", unknown: "?" };
const drawn = (spans) => spans.map((s) => letters[s.status].repeat(s.to - s.from)).join("");
const change = (time, Name, was, Status) => ({ Time: at(time), Kind: "instance", Action: "changed", Service: "web", Node: "N1", Name, Status, Was: was ? { Status: was } : undefined });
const gap = (from, time, names) => ({ Time: at(time), From: from === null ? undefined : at(from), Kind: "instance", Action: "gap", ...names });
const outage = (time, until) => ({ Time: at(time), Until: until && at(until), Kind: "service", Action: "no healthy instance", Service: "web" });
const said = (time, Detail, was = "passing", status = was) => ({ ...change(time, "a", was, status), Detail });
const claims = 'claims the exclusive tag "primary", and does not have it';
const withdraws = 'no longer claims the tag "primary"';
const ofA = { Service: "web", Node: "n1", Name: "a" };

for (const [name, { now = { a: "passing" }, begins = -5, ends = 10, events = [], contested, want, service }] of Object.entries({
  "no events": { now: { a: "warning" }, want: { a: "wwwwwwwwww" }, service: "wwwwwwwwww" },
  "before the beginning and after the end": { begins: 2, ends: 7, want: { a: "??ppppp???" }, service: "??ppppp???" },
  "a timeline that ends before the range": { ends: -1, want: { a: "??????????" } },
  "a failure": { events: [change(2, "a", "passing", "critical"), change(4, "a", "critical", "passing")], want: { a: "ppccpppppp" } },
  "an event is newer than the page's catalog": { events: [change(8, "a", "passing", "critical")], want: { a: "ppppppppcc" } },
  "an instance comes and goes": { now: {}, events: [change(2, "b", "", "critical"), change(3, "b", "critical", "passing"), change(6, "b", "passing", undefined)], want: { b: "--cppp----" }, service: "--cppp----" },
  "a gap of one instance": { now: { a: "passing", b: "passing" }, events: [gap(null, 4, ofA), change(6, "a", "critical", "passing")], want: { a: "????ccpppp", b: "pppppppppp" }, service: "ppppiipppp" },
  "a gap of the service": { events: [change(1, "a", "passing", "warning"), gap(3, 5, { Service: "WEB" })], want: { a: "pww??ppppp" } },
  "a gap of another service": { events: [gap(3, 5, { Service: "db" })], want: { a: "pppppppppp" } },
  "a gap of keys": { events: [gap(3, 5, { Kind: "key" })], want: { a: "pppppppppp" } },
  "a gap of the cluster and its net change": { now: { a: "passing", b: "passing" }, events: [gap(3, 5, { Kind: "cluster" }), change(5, "a", "warning", "passing")], want: { a: "www??ppppp", b: "ppp??ppppp" } },
  "a gap whose changes are lost": { events: [change(1, "a", "passing", "critical"), gap(null, 5, { Kind: "cluster" })], want: { a: "?????ppppp" } },
  "an outage from before the range": { events: [outage(-3, 2), change(2, "a", "", "passing")], want: { a: "--pppppppp" }, service: "ccpppppppp" },
  "an outage that lasts": { now: {}, ends: 8, events: [change(5, "a", "passing", undefined), outage(5)], want: { a: "ppppp---??" }, service: "pppppccc??" },
  "one of two instances fails": { now: { a: "critical", b: "passing" }, events: [change(4, "a", "passing", "critical")], want: { a: "ppppcccccc", b: "pppppppppp" }, service: "ppppiiiiii" },
  "a hold is no outage": { now: { a: "maintenance" }, events: [change(4, "a", "passing", "maintenance"), outage(4)], want: { a: "ppppmmmmmm" }, service: "ppppmmmmmm" },
  "a failure beside a hold is one": { now: { a: "maintenance", b: "critical" }, events: [change(4, "b", "passing", "critical"), outage(4)], want: { a: "mmmmmmmmmm", b: "ppppcccccc" }, service: "mmmmcccccc" },
  "a conflict that ends": { now: { a: "passing", b: "passing" }, events: [said(2, claims), said(5, withdraws)], want: { a: "ppxxxppppp", b: "pppppppppp" }, service: "ppxxxppppp" },
  "an outage outranks a conflict": { contested: ["primary"], events: [outage(3, 5)], want: { a: "xxxxxxxxxx" }, service: "xxxccxxxxx" },
  "a conflict about a tag with a capital letter": { contested: ["primary"], events: [said(2, claims.replace("primary", "Primary"))], want: { a: "ppxxxxxxxx" } },
  "a conflict that lasts": { contested: ["primary"], events: [said(2, claims)], want: { a: "ppxxxxxxxx" } },
  "a conflict of which only the history knows": { events: [said(2, claims)], want: { a: "ppxxxxxxxx" } },
  "a conflict from before the range ends": { events: [said(4, withdraws)], want: { a: "xxxxpppppp" } },
  "a conflict from before the range lasts": { contested: ["primary"], want: { a: "xxxxxxxxxx" }, service: "xxxxxxxxxx" },
  "a conflict since the registration": { contested: ["primary"], events: [{ ...change(3, "a", "", "passing"), Action: "registered" }], want: { a: "---xxxxxxx" } },
  "the rival gets the tag": { events: [said(2, claims), said(5, "now 10.0.0.1:80, tags v1 primary")], want: { a: "ppxxxppppp" } },
  "the rival gets another tag": { events: [said(2, claims), said(5, "now 10.0.0.1:80, tags v1")], want: { a: "ppxxxxxxxx" } },
  "the rival fails for a while": { events: [said(2, claims), said(4, "", "passing", "critical"), said(6, "", "critical", "passing")], want: { a: "ppxxccxxxx" } },
  "the rival's rule is removed": { contested: [], events: [said(2, claims), said(5, "new settings")], want: { a: "ppxxxppppp" } },
  "the end of a conflict is newer than the page's claims": { contested: ["primary"], events: [said(2, claims), said(8, withdraws)], want: { a: "ppxxxxxxpp" } },
})) {
  const history = { Begins: at(begins), Ends: at(ends), Events: events };
  const rows = rowsOf(history, Object.entries(now).map(([id, status]) => ({ node: "n1", id, service: "web", status, contested })), 0, 10);
  assert.deepEqual(Object.fromEntries(rows.map((r) => [r.id, drawn(r.spans)])), want, name);
  if (service) assert.equal(drawn(serviceSpans(history, rows, 0, 10)), service, name);
}
