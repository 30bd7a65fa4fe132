package doctor

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
)

func TestEvaluateLookups(t *testing.T) {
	const name, at = "n1.node.dc1.consul.", "127.0.0.1:53"
	one, two := lookup{addresses: []string{"10.0.0.1"}}, lookup{addresses: []string{"10.0.0.2"}}
	none := lookup{err: &net.DNSError{Err: "no such host", IsNotFound: true}}
	broken := lookup{err: &net.DNSError{Err: "timeout", Name: name, Server: at, IsTimeout: true}}
	for _, v := range []findingsCase{
		{"well", evaluateLookups(name, at, one, one), "ok " + name + " is 10.0.0.1, from the machine's resolver and from the agent"},
		{"not forwarded", evaluateLookups(name, at, one, none), "warn the machine's resolver does not find " + name + ", but the agent at " + at + " does"},
		{"no resolver", evaluateLookups(name, at, one, broken), "warn the machine's resolver does not answer for " + name + ": timeout"},
		{"another cluster", evaluateLookups(name, at, one, two), "FAIL for " + name + ", the machine's resolver answers 10.0.0.2, and the agent 10.0.0.1"},
		{"deaf agent", evaluateLookups(name, at, broken, one), "FAIL " + at + " does not answer: timeout"},
		{"not registered", evaluateLookups(name, at, none, none), "warn the agent does not know its own name, " + name},
	} {
		v.check(t)
	}
}

func TestRecursors(t *testing.T) {
	closed, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := closed.LocalAddr().String()
	_ = closed.Close()
	if l := queryRecursor(t.Context(), at); l.err == nil {
		t.Error("nothing listens, and yet it answered")
	}
	dead := lookup{err: &net.DNSError{Err: "timeout", IsTimeout: true}}
	alive := lookup{err: &net.DNSError{Err: "no such host", IsNotFound: true}}
	for _, v := range []findingsCase{
		{"none", evaluateRecursors(nil, nil), "ok none are set: names outside the zones are refused"},
		{"well", evaluateRecursors([]string{"10.0.0.2", "10.0.0.3"}, []lookup{{}, alive}), "ok 2 recursors answer"},
		{"one", evaluateRecursors([]string{"10.0.0.2", "10.0.0.3"}, []lookup{{}, dead}), "warn 1 of 2 recursors do not answer: 10.0.0.3 (timeout)"},
		{"all", evaluateRecursors([]string{"10.0.0.2"}, []lookup{dead}), "FAIL no recursor answers, and names outside the zones get SERVFAIL: 10.0.0.2 (timeout)"},
	} {
		v.check(t)
	}
}

func TestSecondaries(t *testing.T) {
	for _, tt := range []struct {
		stats map[string]string
		leads bool
		level Level
		says  string
	}{
		{nil, false, OK, "provides no copies"},
		{map[string]string{"serial": "7"}, true, OK, "none are listed"},
		{map[string]string{"serial": "7"}, false, OK, "10.0.0.1:8300"},
		{map[string]string{"serial": "7", "secondary 10.0.0.53 consul.": "serial 7, up to date"}, true, OK, "10.0.0.53 consul. (serial 7)"},
		{map[string]string{"serial": "7", "secondary 10.0.0.53 consul.": "serial 5, behind for 3s"}, true, Warn, "behind for 3s"},
		{map[string]string{"serial": "7", "settings_differ": "dns_config.node_ttl"}, false, Warn, "dns_config.node_ttl"},
		{map[string]string{"serial": "7", "secondary 10.0.0.53 consul.": "signs, notified of serial 7"}, true, OK, "count their own: 10.0.0.53 consul."},
		{map[string]string{"serial": "7", "records_left_out": "big has 2000 SRV records"}, false, Warn, "secondaries lack records: big has 2000"},
		{map[string]string{"serial": "7", "names_left_out": "x is too long"}, false, OK, "nobody can ask for: x is too long"},
	} {
		found := evaluateSecondaries(stats.Values{"dns_zone": tt.stats}, tt.leads, "10.0.0.1:8300")
		if len(found) != 1 || found[0].Level != tt.level || !strings.Contains(found[0].Text, tt.says) {
			t.Errorf("%v: %v", tt.stats, found)
		}
	}
}

func TestEvaluateDNSSEC(t *testing.T) {
	now := time.Date(2027, 5, 1, 0, 0, 0, 0, time.UTC)
	at := func(days int) *time.Time { t := now.AddDate(0, 0, days); return &t }
	with := func(keys ...api.DNSSECKey) *api.DNSSEC {
		return &api.DNSSEC{Signed: true, Keys: append(keys, api.DNSSECKey{KeyTag: 7, State: "active"}), Zones: make([]api.DNSSECZone, 2)}
	}
	clock := func(off string) []api.AutopilotServerHealth {
		return []api.AutopilotServerHealth{{Name: "s1"}, {Name: "s2", ClockOffset: off}}
	}
	restored := with()
	restored.Restored = true
	for _, v := range []findingsCase{
		{"well", evaluateDNSSEC(with(), clock("1.5s"), now), "ok 2 zones signed with key 7"},
		{"clock", evaluateDNSSEC(with(), clock("-5s"), now), "warn the clock of server s2 differs from the leader's by 5s, and signatures are valid only for a limited time"},
		{"bad clock", evaluateDNSSEC(with(), clock("2h"), now), "FAIL the clock of server s2 differs from the leader's by 2h0m0s, and signatures are valid only for a limited time"},
		{"restored", evaluateDNSSEC(restored, nil, now), "warn the keys come from a snapshot that was restored, and resolvers may have other trust anchors"},
		{"waits", evaluateDNSSEC(with(api.DNSSECKey{KeyTag: 3, State: "leaving", Since: *at(-9)}), nil, now), "warn a rollover has been waiting for you since 2027-04-22"},
		{"far", evaluateDNSSEC(with(api.DNSSECKey{KeyTag: 3, State: "leaving", Next: at(33)}), nil, now), "ok 2 zones signed with key 7"},
		{"near", evaluateDNSSEC(with(api.DNSSECKey{KeyTag: 3, State: "leaving", Next: at(2)}), nil, now),
			"warn key 3 is revoked at 2027-05-03T00:00:00Z. Resolvers that trust no other then reject all answers"},
	} {
		v.check(t)
	}
}

// TestRecursorsInUse checks that the recursors of a file are those that the agent reports.
func TestRecursorsInUse(t *testing.T) {
	closed, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := closed.LocalAddr().String()
	_ = closed.Close()
	for explanation, want := range map[string]string{
		`{"Recursors": ["` + at + `"], "Forwarding": {}}`: "FAIL no recursor answers, and names outside the zones get SERVFAIL: " + at,
		`{"Forwarding": {"Missing": ["only its own"]}}`:   "FAIL the agent finds no recursor, and names outside the zones get SERVFAIL: only its own",
		`{"Forwarding": {"Withheld": "no agent:read"}}`:   "the agent does not say which recursors it has from resolv.conf",
	} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, explanation) }))
		t.Cleanup(agent.Close)
		c := agentInfo{self: &api.AgentSelf{}, settings: settings{DNSRecursorFile: "resolv.conf"}}
		if c.Agent, err = client.New(client.Config{Addr: agent.URL}); err != nil {
			t.Fatal(err)
		}
		if got := formatFindings(checkRecursors(t.Context(), &c)); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", explanation, got, want)
		}
	}
}

func TestEvaluateRecursorFile(t *testing.T) {
	const onlyMuster = "has no address but this server's own"
	s := settings{DNSRecursorFile: "/etc/resolv.conf"}

	if got := evaluateRecursorFile(s, ""); got != nil {
		t.Errorf("a sound file is reported: %v", got)
	}

	got := evaluateRecursorFile(s, onlyMuster)
	if len(got) != 1 || got[0].Level != Warn || !strings.Contains(got[0].Text, "next restart, all names outside") {
		t.Errorf("a file that names only muster: %v", got)
	}
}

func TestNobodyWaitsForTheNameOfAClone(t *testing.T) {
	info := stats.Values{}
	info.SetText(stats.HostRefusal, "one host is a clone")
	c := &agentInfo{self: &api.AgentSelf{Stats: info}, settings: settings{DNSAddrs: []string{"udp://127.0.0.1:1"}}}

	found := checkResolver(t.Context(), c)
	if len(found) != 1 || !strings.Contains(found[0].Text, "out of the cluster") {
		t.Errorf("got %+v, want the check to be skipped", found)
	}
}
