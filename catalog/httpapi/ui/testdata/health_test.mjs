// Run with node and the path of health.js as a module.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

const { address, ago, byUrgency, duration, gist, healthOf, healthyOf, matches, milliseconds, moreUrgent, order, rewordFlaky, roundTrip, shortCause, shorten, statusOf, withAnswers, worse, worst } = await import(pathToFileURL(process.argv[2]));

assert.equal(worst([]), "passing");
assert.equal(worst(["passing", "critical", "warning"]), "critical");
assert.equal(worst(["critical", "maintenance"]), "maintenance");
assert.equal(statusOf({ CheckID: "_node_maintenance", Status: "critical" }), "maintenance");
assert.equal(statusOf({ CheckID: "_service_maintenance:a", Status: "critical" }), "maintenance");
assert.equal(statusOf({ CheckID: "c", Status: "warning" }), "warning");

for (const [text, want] of [["80.176451ms", "80 ms"], ["312.5µs", "0.31 ms"], ["0s", "0 ms"], ["2.4s", "2 s"], ["1h2m3s", "1 h"], ["never", "never"], [undefined, ""]]) {
  assert.equal(duration(text), want);
}
assert.equal(shorten('HTTP GET http://127.0.0.1:8080/: Get "http://127.0.0.1:8080/": dial tcp 127.0.0.1:8080: connect: connection refused', 52),
  "HTTP GET http://127.0.0.1:8080/:… connection refused");
assert.equal(shorten("dial: refused", 52), "dial: refused");

for (const [line, want] of [
  ['HTTP GET http://10.0.0.7:8080/health/ready: 503 Service Unavailable Output: {"db": "down"}', "503 Service Unavailable at 10.0.0.7:8080"],
  ["HTTP GET https://user:xxxxx@[fd00::7]:8443?deep: 200 OK is not expected. Output:", "200 OK is not expected at [fd00::7]:8443"],
  ["HTTP GET http://10.0.0.7:8080/: dial tcp 10.0.0.7:8080: connect: connection refused", "connection refused at 10.0.0.7:8080"],
  ["TCP connect db:5432: dial tcp 10.0.0.9:5432: i/o timeout", "i/o timeout at db:5432"],
  ['TCP connect db:6379: closed without an answer that matches "role: master"', "closed without an answer that matches \"role: ma… at db:6379"],
  ["HTTP GET http://db:80/: dial tcp: lookup db on 10.0.0.2:53: no such host", "DNS lookup: no such host at db:80"],
  ["TCP connect db:80: dial tcp: lookup db on 10.0.0.2:53: read udp 10.0.0.7:4711->10.0.0.2:53: i/o timeout", "DNS lookup: i/o timeout at db:80"],
  ["HTTP GET https://db/: tls: failed to verify certificate: x509: certificate signed by unknown authority", "certificate signed by unknown authority at db"],
  ["TCP+TLS connect db:443: tls: failed to verify certificate: x509: certificate has expired or is not yet valid: current time 2027-01-02T00:00:00Z is after 2027-01-01T00:00:00Z",
    "certificate has expired or is not yet valid: cu… at db:443"],
  ["TCP+TLS connect db:80: tls: first record does not look like a TLS handshake", "first record does not look like a TLS handshake at db:80"],
  ['gRPC db:9090/ledger: Unavailable: connection error: desc = "transport: Error while dialing: dial tcp 10.0.0.9:9090: connect: connection refused"', "connection refused at db:9090"],
  ["gRPC db:9090: NOT_SERVING", "NOT_SERVING at db:9090"],
  ["DNS www.example.com. A at 10.0.0.2:53: read udp 10.0.0.7:4711->10.0.0.2:53: read: connection refused", "connection refused at 10.0.0.2:53"],
  ["ICMP echo 10.0.0.9: no answer within 1s", "no answer within 1s at 10.0.0.9"],
  ["TCP connect [2001:db8:85a3:8d3:1319:8a2e:370:7348]:9000: no answer within 1s", "no answer within 1s at [2001:db8:85…:7348]:9000"],
  ["disk /var: 98 % full", "disk /var: 98 % full"],
]) assert.equal(gist(line, 56), want);

// CauseInUI is set where the UI cuts a long cause.
const realOutputs = JSON.parse(readFileSync(new URL("../../../../probes/testdata/outputs.json", import.meta.url)));
for (const { Name, Output, Cause, CauseInUI } of realOutputs) {
  assert.equal(shortCause(Output, 56), CauseInUI ?? Cause, Name);
  assert.doesNotMatch(rewordFlaky(Output), /relapse/, Name);
  assert.doesNotMatch(rewordFlaky(Output.split("\n")[0]), /relapse/, `the first line of ${Name}`);
}

assert.equal(address("10.0.0.1", 80), "10.0.0.1:80");
assert.equal(address("fe80::1", 80), "[fe80::1]:80");
assert.equal(address("fe80::1", 0), "fe80::1");

const names = [{ name: "b", status: "passing" }, { name: "a", status: "passing" }, { name: "z", status: "critical" }].sort(order).map((s) => s.name);
assert.deepEqual(names, ["z", "a", "b"]);

assert.ok(matches("", ["web"]));
assert.ok(matches("WEB blue", ["web", "Blue"]));
assert.ok(!matches("web red", ["web", "blue"]));

const at = (x, height, adjustment) => ({ Vec: [x, 0], Height: height, Adjustment: adjustment });
assert.equal(roundTrip(at(0, 0, 0), at(0.25, 0, 0)), 0.25);
assert.equal(roundTrip(at(0, 0.5, 0), at(0, 0.25, 0.25)), 1);
assert.equal(roundTrip(at(0, 0.5, -1), at(0, 0.5, 0)), 1); // an adjustment that would make it 0 or less is ignored
assert.equal(roundTrip(null, at(0, 0, 0)), null);
assert.equal(milliseconds(0.0004), "0.40 ms");
assert.equal(milliseconds(0.087), "87.0 ms");
assert.equal(milliseconds(null), "");

// A service is rated by its instances.
const counts = (passing, warning, critical, maintenance) => ({ passing, warning, critical, maintenance });
for (const [given, want] of [[counts(3, 0, 0, 0), "passing"], [counts(1, 0, 3, 0), "impaired"], [counts(0, 1, 0, 0), "warning"], [counts(2, 0, 0, 1), "maintenance"],
  [counts(0, 0, 3, 0), "critical"], [counts(0, 0, 0, 1), "maintenance"], [counts(0, 0, 1, 1), "critical"], [counts(0, 1, 2, 0), "impaired"], [counts(0, 0, 0, 0), "passing"]]) {
  assert.equal(healthOf(given), want, JSON.stringify(given));
}
assert.equal(healthyOf(counts(2, 1, 4, 8)), 3);
assert.deepEqual([["b", "warning"], ["a", "passing"], ["c", "critical"], ["d", "maintenance"], ["a", "warning"], ["e", "impaired"]].map(([name, status]) => ({ name, status })).sort(byUrgency).map((s) => `${s.name} ${s.status}`),
  ["c critical", "e impaired", "a warning", "b warning", "d maintenance", "a passing"]);

const warns = { CheckID: "w", Status: "warning" }, fails = { CheckID: "f", Status: "critical" };
assert.equal(worse(warns, fails), fails);
assert.equal(worse(fails, warns), fails);
assert.equal(worse(undefined, warns), warns);
assert.equal(worse(undefined, undefined), undefined);

const held = { CheckID: "_service_maintenance:_hold:a", Status: "critical" };
assert.equal(moreUrgent(held, fails), fails);
assert.equal(moreUrgent(undefined, held), held);

assert.deepEqual([0, 59, 60, 3599, 3600, 172799, 172800, -5].map((s) => ago(0, s * 1000)), ["0 s", "59 s", "1 min", "59 min", "1 h", "47 h", "2 days", "0 s"]);

for (const [LateCause, short] of [
  ["relapse", "flaky, in DNS"],
  ["slow", "slow, in DNS"],
  ["silent-node", "slow, in DNS"],
  [undefined, "slow or flaky, in DNS"],
]) {
  const service = { name: "web", counts: { passing: 1, warning: 0 }, instances: [{ node: "n", id: "0", status: "passing" }] };
  const exceptions = { Instances: [{ Node: "n", ID: "0", InDNS: true, Late: true, LateCause, Why: "a reason" }] };
  assert.deepEqual(withAnswers(service, exceptions).instances[0].note, { inDNS: true, short, why: "a reason" });
}

for (const [name, statuses, exceptions, want] of [
  ["no exception", ["passing", "critical"], {}, "impaired 1"],
  ["one is slow, and out", ["passing", "passing"], { Instances: [{ Node: "N", ID: "0", InDNS: false }] }, "impaired 1"],
  ["one is on the loopback of another host", ["passing", "passing"], { Instances: [{ Node: "n", ID: "0", OnLoopback: true, InDNS: false }] }, "passing 1"],
  ["the only one is slow, and stays", ["passing"], { Instances: [{ Node: "n", ID: "0", InDNS: true }] }, "warning 1"],
  ["gossip takes the last one out", ["passing"], { Instances: [{ Node: "n", ID: "0", InDNS: false }] }, "critical 0"],
  ["the catalog has caught up", ["critical"], { Instances: [{ Node: "n", ID: "0", InDNS: false }] }, "critical 0"],
  ["a guard keeps it", ["critical"], { Instances: [{ Node: "n", ID: "0", InDNS: true }] }, "critical 1"],
  ["two primaries", ["passing", "passing"], { Tags: [{ Why: "a rival" }] }, "critical 2"],
  ["the agent answers nothing", ["passing", "warning"], { Failure: "too stale" }, "critical 0"],
]) {
  const counts = { passing: 0, warning: 0, critical: 0, maintenance: 0 };
  for (const status of statuses) counts[status]++;

  const instances = statuses.map((status, n) => ({ node: "n", id: String(n), status }));
  const got = withAnswers({ name: "web", counts, instances, status: healthOf(counts) }, exceptions);
  assert.equal(`${got.status} ${got.inDNS}`, want, name);
}

const { notReporting } = await import(pathToFileURL(process.argv[2]));

assert.deepEqual(notReporting([
  { Name: "well", Status: 1, Tags: {} },
  { Name: "cut-off", Status: 1, Tags: { "no-server": "1" } },
  { Name: "failed", Status: 4, Tags: { "no-server": "1" } },
]), ["cut-off"]);
