package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/cmd/muster/console/consoletest"
)

const whyAgent = `"Agent": {"Node": "n1", "Datacenter": "dc1", "Ready": true, "Index": 42, "Age": "0s"}`

func TestWhy(t *testing.T) {
	healthy := `200 {"Name": "web.service.consul.", "Type": "A", "Rcode": "NOERROR", "Answer": ["web.service.consul. 5 IN A 192.0.2.1", "web.service.consul. 5 IN A 192.0.2.2"],
		"Names": [{"Name": "web.service.consul.", "Zone": "consul.", "ReadAs": "service \"web\"", "TTL": [{"Seconds": 5, "From": "dns_config.service_ttl.web"}], "Kept": 2, "Of": 3,
			"Considered": [
				{"Node": "n1", "ID": "w1", "Addresses": ["192.0.2.1"], "Port": 80, "Weight": 10, "Status": "passing", "In": true, "Verdict": "answered", "Why": "in the answer"},
				{"Node": "n2", "ID": "w2", "Addresses": ["192.0.2.2"], "Port": 80, "Weight": 0, "Status": "warning", "In": true, "Verdict": "answered", "Why": "in the answer",
					"Checks": [{"CheckID": "load", "OfNode": true, "Status": "warning", "Against": true, "ModifyIndex": 40}, {"CheckID": "fine", "Status": "passing"}]},
				{"Node": "n2", "ID": "w3", "Addresses": ["192.0.2.3"], "Port": 80, "Weight": 1, "Status": "passing", "Verdict": "not-drawn", "Why": "left out by a limit"},
				{"Node": "n2", "ID": "w4", "Addresses": ["192.0.2.4"], "Status": "critical", "Verdict": "lacks-tag", "Why": "does not have the tag",
					"Checks": [{"CheckID": "c4", "Status": "critical", "Against": true}]},
				{"Node": "n3", "ID": "w5", "Addresses": ["192.0.2.5", "2001:db8::5"], "Tags": ["a", "b"], "Status": "critical", "Verdict": "critical", "Why": "critical",
					"Checks": [{"CheckID": "c5", "Type": "http", "Status": "critical", "Against": true, "ModifyIndex": 17, "Since": "2026-11-23T10:00:00.5Z", "Output": "line 1\n\u001b[31mred\r\n3\n4\n5\n6\n"}]},
				{"Node": "n3", "ID": "w6", "Status": "maintenance", "Verdict": "maintenance", "Why": "in maintenance",
					"Checks": [{"CheckID": "_node_maintenance", "OfNode": true, "Status": "critical", "Against": true, "ModifyIndex": 18, "Notes": "new disk", "Output": "", "Since": "2026-11-23T10:00:00Z", "OrBefore": true}]}
			]}],
		"Message": {"Sent": 2}, ` + whyAgent + `}`
	alias := `200 {"Name": "a.service.consul.", "Type": "A", "Rcode": "NOERROR", "Answer": ["x", "y"], "Stale": true,
		"Names": [{"Name": "a.service.consul.", "Zone": "consul.", "ReadAs": "service \"a\""}, {"Name": "b.service.consul.", "Zone": "consul.", "ReadAs": "service \"b\""}],
		"Message": {"Sent": 1, "Limit": 1232, "Truncated": true}, "Agent": {"Node": "n1", "Datacenter": "dc1", "CopyOf": "us", "Ready": true, "Index": 42, "Age": "1m0s"}}`
	near := `200 {"Name": "near.service.consul.", "Type": "A", "Rcode": "NOERROR", "Answer": ["x"],
		"Names": [{"Name": "near.service.consul.", "Zone": "consul.", "ReadAs": "service \"near\"", "Kept": 1, "Of": 2, "Near": "n1", "LocalKept": 2, "LocalOf": 3, "LocalWithin": "zone a of region eu",
			"Considered": [{"Node": "n1", "ID": "a", "RTT": "0s", "Region": "eu", "Zone": "a", "Status": "passing", "In": true, "Verdict": "answered"},
				{"Node": "n2", "ID": "b", "RTT": "1.5ms", "Region": "eu", "Zone": "a", "Status": "passing", "Verdict": "not-drawn", "Why": "left out by a limit"},
				{"Node": "n3", "ID": "c", "Region": "us", "Status": "passing", "Verdict": "not-local", "Why": "elsewhere"}]}],
		"Message": {"Sent": 1}, ` + whyAgent + `}`
	const moves = `"Transitions": [
		{"At": "2026-11-23T09:00:00Z", "From": "critical", "To": "passing", "Reason": "ok"},
		{"At": "2026-11-23T09:30:00Z", "From": "passing", "To": "critical", "Reason": ""},
		{"At": "2026-11-23T09:40:00Z", "From": "critical", "To": "passing", "Reason": "ok"},
		{"At": "2026-11-23T10:00:00Z", "From": "passing", "To": "critical", "Reason": "ref\u001bused"}]`
	flapping := `200 {"Name": "f.", "Type": "A", "Rcode": "NXDOMAIN", "Names": [{"Zone": "consul.", "ReadAs": "service \"f\"", "Considered": [
		{"Node": "n1", "ID": "f1", "Status": "critical", "Verdict": "critical", "Why": "critical", "Checks": [
			{"CheckID": "a", "Status": "critical", "Against": true, "ModifyIndex": 7, ` + moves + `},
			{"CheckID": "b", "Status": "critical", "Against": true, "ModifyIndex": 8, "Transitions": [{"At": "2026-11-23T10:00:00Z", "From": "passing", "To": "critical", "Reason": "no"}]},
			{"CheckID": "c", "Status": "passing", "ModifyIndex": 9, "Output": "fine"}]}]}], ` + whyAgent + `}`
	observed := `200 {"Name": "o.", "Type": "A", "Rcode": "NOERROR", "Names": [{"Zone": "consul.", "ReadAs": "service \"o\"", "Considered": [
		{"Node": "ext", "ID": "o1", "Status": "passing", "In": true, "Verdict": "answered", "Why": "in the answer", "Checks": [
			{"CheckID": "agreed", "Status": "passing", "Observers": [{"Node": "n1", "Status": "passing"}]},
			{"CheckID": "up", "Type": "tcp", "Status": "passing", "ModifyIndex": 7, "Output": "fine", "Observers": [
				{"Node": "n1", "Status": "passing", "Output": "fine"}, {"Node": "n2", "Status": "critical", "Output": "ref\u001bused\nat all", "Dissents": true},
				{"Node": "n3", "Output": "not allowed"}]}]}]}], ` + whyAgent + `}`
	nothing := `200 {"Name": "nope.", "Type": "SRV", "Rcode": "NXDOMAIN", "Reason": "no service \"nope\"", "Answer": [], "Names": [], ` + whyAgent + `}`
	withheld := `200 {"Name": "web.", "Type": "A", "Rcode": "NOERROR", "Answer": ["x"], "Message": {"Sent": 1}, "Names": [{"Zone": "consul.", "ReadAs": "service \"web\"",
		"Withheld": "token a1 lacks node:read on nodes of service \"web\""}], ` + whyAgent + `}`
	unready := `200 {"Name": "a.", "Type": "A", "Rcode": "SERVFAIL", "Reason": "the catalog is not loaded yet", "Agent": {"Node": "n1", "Datacenter": "dc1", "Age": "0s"}}`
	outside := `200 {"Name": "db.corp.", "Type": "A", "Rcode": "REFUSED", "Recursors": ["10.0.0.2", "10.0.0.3"],
		"Forwarding": {"Name": "db.corp.", "Domain": "corp.", "Strategy": "sequential",
			"Recursors": [{"Address": "10.0.0.2:53", "Source": "ns.corp:53", "DownSince": "2026-01-02T03:04:05Z"}, {"Address": "10.0.0.3:53", "RTT": "2ms"}],
			"Cached": [{"Rcode": "NOERROR", "Answer": ["db.corp. 28 IN A 10.1.1.1"], "From": "10.0.0.3:53", "Failover": true, "Left": "28s"},
				{"DO": true, "Rcode": "NXDOMAIN", "From": "10.0.0.2:53", "Left": "-5m0s", "Expired": true}]},
		"Agent": {"Node": "n1", "Datacenter": "dc1", "Ready": true, "Index": 9, "Age": "0s"}}`
	const asksA = "GET /v1/dns/explain?name=a"
	for _, e := range []consoletest.Example{
		{Args: "why web", Responses: map[string]string{"GET /v1/dns/explain?name=web": healthy}, Requests: "GET /v1/dns/explain?name=web", Stdout: `
web.service.consul. A: NOERROR, 2 records
    web.service.consul. 5 IN A 192.0.2.1
    web.service.consul. 5 IN A 192.0.2.2

Limit:  2 of 3 records, chosen again by weight for every answer

w2 on n2: node check "load" is warning

w5 on n3: check "c5" (http) is critical since 2026-11-23T10:00:00Z
    line 1
     [31mred
    3
    4
    5
    ...

w6 on n3: the node is in maintenance since 2026-11-23T10:00:00Z or before
    new disk

     Instance  Node  Address                Port  Weight  Status       Tags  Why
in   w1        n1    192.0.2.1              80    10      passing
in   w2        n2    192.0.2.2              80    0       warning
out  w3        n2    192.0.2.3              80    1       passing            left out by a limit
out  w4        n2    192.0.2.4                            critical           does not have the tag
out  w5        n3    192.0.2.5,2001:db8::5                critical     a,b   check "c5"
out  w6        n3                                         maintenance        new disk

Read as:  service "web"
TTL:      5 s (dns_config.service_ttl.web)
Agent:    n1 in dc1, from the catalog, current
`},
		{Args: "why db.corp", Responses: map[string]string{"GET /v1/dns/explain?name=db.corp": outside}, Requests: "GET /v1/dns/explain?name=db.corp", Stdout: `
db.corp. A: forwarded, because it is not in a zone of this server

Forwarded:  db.corp.
Rule:       names in corp. (dns_config.recursor_domains); the order is sequential
Recursor:   10.0.0.2:53 (from ns.corp:53), down since 2026-01-02T03:04:05Z
Recursor:   10.0.0.3:53, answers in 2ms
Cached:     NOERROR from 10.0.0.3:53 in place of the first recursor, expires in 28s
            db.corp. 28 IN A 10.1.1.1
Cached:     NXDOMAIN for queries with DO from 10.0.0.2:53, expired 5m0s ago; used only while the recursors fail
Agent:      n1 in dc1, from the catalog, current
`},
		{Args: "why near", Responses: map[string]string{"GET /v1/dns/explain?name=near": near}, Requests: "GET /v1/dns/explain?name=near", Stdout: `
near.service.consul. A: NOERROR, 1 record
    x

Limit:  1 of 2 records, the nearest
Local:  2 of 3 healthy instances, those in the zone a of region eu
Order:  by the estimated round trip from n1

     Instance  Node  Zone  RTT    Status   Why
in   a         n1    eu/a  0s     passing
out  b         n2    eu/a  1.5ms  passing  left out by a limit
out  c         n3    us           passing  elsewhere

Read as:  service "near"
Agent:    n1 in dc1, from the catalog, current
`},
		{Args: "why a", Responses: map[string]string{asksA: alias}, Requests: asksA, Stdout: `
a.service.consul. A: NOERROR, 2 records
    x
    y

Read as:   service "a"
Alias to:  b.service.consul.

Read as:  service "b"
Message:  1 of 2 records fit into 1232 octets; TC is set, so clients ask again over TCP
Agent:    n1 in dc1, from its copy of the catalog of us, last known to be current 1m0s ago: stale
`},
		{Args: "why f", Responses: map[string]string{"GET /v1/dns/explain?name=f": flapping}, Requests: "GET /v1/dns/explain?name=f", Code: 1, Stdout: `
f. A: NXDOMAIN

f1 on n1: check "a" is critical
    Last changes of its status:
      2026-11-23T09:30:00.000Z  passing to critical
      2026-11-23T09:40:00.000Z  critical to passing: ok
      2026-11-23T10:00:00.000Z  passing to critical: ref used

f1 on n1: check "b" is critical

     Instance  Node  Status    Why
out  f1        n1    critical  check "a"

Read as:  service "f"
Agent:    n1 in dc1, from the catalog, current
`},
		{Args: "why -verbose f", Responses: map[string]string{"GET /v1/dns/explain?name=f": flapping}, Requests: "GET /v1/dns/explain?name=f", Code: 1, Stdout: `
f. A: NXDOMAIN

f1 on n1: check "a" is critical, last changed at index 7
    Last changes of its status:
      2026-11-23T09:00:00.000Z  critical to passing: ok
      2026-11-23T09:30:00.000Z  passing to critical
      2026-11-23T09:40:00.000Z  critical to passing: ok
      2026-11-23T10:00:00.000Z  passing to critical: ref used

f1 on n1: check "b" is critical, last changed at index 8
    Last changes of its status:
      2026-11-23T10:00:00.000Z  passing to critical: no

f1 on n1: check "c" is passing, last changed at index 9
    fine

     Instance  Node  Status    Why
out  f1        n1    critical  check "a"

Zone:     consul.
Read as:  service "f"
Agent:    n1 in dc1, from index 42 of the catalog, current
`},
		{Args: "why o", Responses: map[string]string{"GET /v1/dns/explain?name=o": observed}, Requests: "GET /v1/dns/explain?name=o", Code: 1, Stdout: `
o. A: NOERROR

o1 on ext: check "up" (tcp) is passing
    fine
    1 of 3 observers see it passing: n1
      n2 sees it critical: ref used
      n3 cannot tell: not allowed

    Instance  Node  Status
in  o1        ext   passing

Read as:  service "o"
Agent:    n1 in dc1, from the catalog, current
`},
		{Args: "why nope. srv -tcp", Responses: map[string]string{"GET /v1/dns/explain?name=nope.&tcp=&type=srv": nothing},
			Requests: "GET /v1/dns/explain?name=nope.&tcp=&type=srv", Code: 1, Stdout: `
nope. SRV: NXDOMAIN: no service "nope"

Agent:  n1 in dc1, from the catalog, current
`},
		{Args: "why a", Responses: map[string]string{asksA: withheld}, Requests: asksA, Stdout: `
web. A: NOERROR, 1 record
    x

Held back:  some instances, because token a1 lacks node:read on nodes of service "web"

Read as:  service "web"
Agent:    n1 in dc1, from the catalog, current
`},
		{Args: "why a", Responses: map[string]string{asksA: unready}, Requests: asksA, Code: 1, Stdout: `
a. A: SERVFAIL: the catalog is not loaded yet

Agent:  n1 in dc1, the catalog is not loaded yet
`},
		{Args: "why a", Responses: map[string]string{asksA: "404 DNS is off on this agent"}, Requests: asksA, Code: 1, Stderr: "DNS is off on this agent"},
		{Args: "why", Code: 2, Stderr: "NAME is missing"},
		{Args: "why a b c", Code: 2, Stderr: `unexpected argument "c" after TYPE`},
	} {
		e.Check(t, program)
	}
}

func TestWhyAsJSON(t *testing.T) {
	agent := consoletest.NewAgent(t, map[string]string{"GET /v1/dns/explain?name=a": `200 {"Name": "a.", "Rcode": "NXDOMAIN"}`})
	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}, "why", "-format", "json", "a")
	if code != 1 || stderr != "" || !strings.HasPrefix(stdout, "{\n    \"Name\": \"a.\",\n") {
		t.Errorf("exit code %d, stderr %q, stdout %s", code, stderr, stdout)
	}
}

func TestFirstLines(t *testing.T) {
	for text, want := range map[string]string{
		"":                               "",
		"\n \t":                          "",
		"ok\n":                           "ok",
		"a\n\nb  ":                       "a||b",
		"a\x07\x9b\u202eb":               "a \uFFFD b",
		"1\n2\n3\n4\n5":                  "1|2|3|4|5",
		"1\n2\n3\n4\n5\n6":               "1|2|3|4|5|...",
		strings.Repeat("ü", 161) + "\nx": strings.Repeat("ü", 160) + "...|x",
	} {
		if got := strings.Join(firstLines(text), "|"); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestWhyNamesURLsAndListeners(t *testing.T) {
	var out strings.Builder
	n := api.ExplainedName{Considered: []api.ExplainedInstance{
		{ID: "a", URLs: []string{"grpc://10.0.0.5:9000", "http://10.0.0.5:8000"}, Checks: []api.ExplainedCheck{{ListenerWhy: "Nothing listens on the port."}}},
		{ID: "b", LoopbackOnly: "10.0.0.5:80"},
		{ID: "c", Node: "web1", PrivatePort: "127.0.0.1:80"},
	}}
	printExplanation(&out, &api.Explanation{Names: []api.ExplainedName{n}}, nil, true)
	for _, want := range []string{
		"DNS cannot return an address that is a URL: grpc://10.0.0.5:9000 of a, and 1 more\n",
		"    Nothing listens on the port.\n",
		"b listens on loopback, but not on 10.0.0.5:80, which DNS gives out\n",
		"c is published only on 127.0.0.1:80, so callers on other hosts than web1 cannot reach it\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

func TestWhyWithoutServers(t *testing.T) {
	const recovery, change = "needs a server", "web on n1: a change that the catalog here does not have yet"
	for _, tc := range []struct{ stale, uncommitted, wantRecovery bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		var out strings.Builder
		c := api.ExplainedInstance{Node: "n1", ID: "web", Verdict: "critical", Checks: []api.ExplainedCheck{{Against: true, Uncommitted: tc.uncommitted}}}
		printExplanation(&out, &api.Explanation{Stale: tc.stale, Names: []api.ExplainedName{{Considered: []api.ExplainedInstance{c}}}}, nil, false)
		if strings.Contains(out.String(), recovery) != tc.wantRecovery || strings.Contains(out.String(), change) != tc.uncommitted {
			t.Errorf("%+v:\n%s", tc, &out)
		}
	}
}

func TestWhyShowsTheChecksOfTags(t *testing.T) {
	instance := api.ExplainedInstance{ID: "db", Node: "n1", TagChecks: []api.ExplainedTagCheck{
		{Tag: "primary", Asked: true, Check: api.ExplainedCheck{Status: "critical", Output: "# Replication\r\nrole:slave"}},
		{Tag: "backup", Check: api.ExplainedCheck{Status: "passing"}},
	}}
	const (
		asked = "\ndb on n1: the check of the tag \"primary\" is critical\n    # Replication\n    role:slave\n"
		other = "\ndb on n1: the check of the tag \"backup\" is passing\n"
	)

	for verbose, want := range map[bool]string{false: asked, true: asked + other} {
		var out strings.Builder
		printTagChecks(&out, &instance, verbose)
		if out.String() != want {
			t.Errorf("verbose: %t: %q, want %q", verbose, &out, want)
		}
	}
}

func TestWhyHasDetailsOnlyIfVerbose(t *testing.T) {
	e := &api.Explanation{Agent: api.ExplainedAgent{Ready: true, Index: 42, Age: "0s"}, Names: []api.ExplainedName{{
		Zone:      "consul.",
		TTL:       []api.ExplainedTTL{{From: api.NoServiceTTL}, {From: "dns_config.node_ttl"}},
		Brake:     &api.Brake{Index: 40, Failed: 3, Of: 4},
		Conflicts: []string{"two primaries"},
		Outdated:  []string{"an old copy"},
	}}}

	var plain, verbose strings.Builder
	printExplanation(&plain, e, nil, false)
	printExplanation(&verbose, e, nil, true)

	for text, always := range map[string]bool{
		"Zone:": false, "service_ttl": false, "index 40": false, "index 42": false,
		"node_ttl": true, "3 of 4 healthy": true, "two primaries": true, "an old copy": true,
	} {
		if strings.Contains(plain.String(), text) != always {
			t.Errorf("want %q without -verbose: %t, in\n%s", text, always, &plain)
		}
		if !strings.Contains(verbose.String(), text) {
			t.Errorf("want %q with -verbose, in\n%s", text, &verbose)
		}
	}
}

func TestWhyColumnHasTheCause(t *testing.T) {
	const hostDown = "its host or its agent is down, or cut off"

	for _, c := range []struct{ name, agentsReason, output, want string }{
		{"an error reply", "critical", "HTTP GET http://10.0.0.7:80/up: 502 Bad Gateway Output: x\ny", "502 Bad Gateway at 10.0.0.7:80"},
		{"a script with control characters", "critical", "\ndisk\tis\x1bfull\r\n", "disk is full"},
		{"a script with several lines", "critical", "OK: connected\nCRITICAL: lag 900s", `check "up"`},
		{"a long line", "critical", strings.Repeat("ü", 81), strings.Repeat("ü", 80) + "..."},
		{"no output", "critical", "", `check "up"`},
		{"the agent knows more", hostDown, "Agent not live or unreachable", hostDown},
	} {
		instance := api.ExplainedInstance{Status: "critical", Why: c.agentsReason, Checks: []api.ExplainedCheck{
			{CheckID: "load", Status: "warning", Output: "busy"},
			{CheckID: "up", Status: "critical", Against: true, Output: c.output},
		}}
		if got := whyText(&instance); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
