package resolve_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

func onNode(name string) func(*resolve.Config) {
	return func(c *resolve.Config) { c.Node = name }
}

// loopbackVerdicts returns the nodes in the answer of the agent "me", and after a slash those that are out for loopback.
func loopbackVerdicts(t *testing.T, view resolve.View, ask string) string {
	e := resolver(t, onNode("me")).Explain(question(t, ask), view, rand.New(rand.NewPCG(1, 1)))
	return nodesByVerdict(e, resolve.OthersLoopback)
}

func TestLoopbackOfOtherHosts(t *testing.T) {
	const (
		a   = "web.service.consul. A"
		srv = "web.service.consul. SRV"
	)

	for _, tc := range []struct {
		name, instances, ask, want string
	}{
		{"an address", "n1, n2 addr=127.0.0.1", a, "n1 / n2"},
		{"an SRV record", "n1, n2 addr=127.0.0.1", srv, "n1 / n2"},
		{"IPv6", "n1 addr=fd00::1, n2 addr=::1", "web.service.consul. AAAA", "n1 / n2"},
		{"beside a host name", "n1 addr=db.example, n2 addr=127.0.1.1", a, "n1 / n2"},
		{"beside a stand-by", "n1 priority=5, n2 addr=127.0.0.1", a, "n1 / n2"},
		{"this host's own stays", "n1, Me addr=127.0.0.1", a, "Me n1"},
		{"and is the only sidecar here", "n1 addr=127.0.0.1, me addr=127.0.0.1", srv, "me / n1"},
		{"a name with only such instances", "n1 addr=127.0.0.1, n2 addr=127.0.0.1", a, "n1 n2"},
		{"the other instance fails", "n1 status=critical, n2 addr=127.0.0.1", a, "n2"},
		{"the other lacks the tag", "n1, n2 addr=127.0.0.1 tags=blue", "blue.web.service.consul. A", "n2"},
		{"the other has no address", "n1 addr=http://a, n2 addr=127.0.0.1", a, "n2"},
		{"it has a real address too", "n1, n2 addr=127.0.0.1 lan_ipv6=fd00::2", "web.service.consul. AAAA", "n2"},
	} {
		if got := loopbackVerdicts(t, resolve.View(dnstest.SourceOf(webOn(t, tc.instances))), tc.ask); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestNodesOnLoopbackAreExempt(t *testing.T) {
	rows := dnstest.Catalog(t, `
node n1 127.0.0.2
node n2 127.0.0.3
node n3 10.0.0.3
service n1 web
service n2 web addr=127.0.0.1
service n3 web`)

	if got := loopbackVerdicts(t, resolve.View(dnstest.SourceOf(rows)), "web.service.consul. A"); got != "n1 n2 n3" {
		t.Errorf("got %q, want all three", got)
	}
}

// A node of another datacenter is another host, whatever its name.
func TestLoopbackInAnotherDatacenter(t *testing.T) {
	there := resolve.View(dnstest.SourceOf(webOn(t, "me addr=127.0.0.1")))
	view := resolve.View(dnstest.SourceOf(webOn(t, "n1")))
	view.Remote = dnstest.Remote(func(string) (resolve.View, bool) { return there, true }, "dc2")

	if got := loopbackVerdicts(t, view, "web.service.all.dcs.consul. A"); got != "n1 / me" {
		t.Errorf("got %q, want only n1", got)
	}
}

func TestEveryServerSignsWhatEveryHostAnswersWithLoopback(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}

	for _, instances := range []string{"n1, n2 addr=127.0.0.1", "n1 addr=db.example, n2 addr=127.0.0.1"} {
		view := resolve.View(dnstest.SourceOf(webOn(t, instances)))
		for _, client := range nodes {
			q := resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA, Signed: true}
			rng := rand.New(rand.NewPCG(1, 1))
			a := resolver(t, onNode(client)).Resolve(q, view, rng)

			for _, server := range nodes {
				signer := resolve.Signer{Resolver: resolver(t, onNode(server)), View: view, Rand: rng}
				if !signer.Confirm(&dnssec.Set{Records: a.Answer}) {
					t.Errorf("%s: %s does not sign %v for %s", instances, server, a.Answer, client)
				}
			}
		}
	}
}

func TestTransfersKeepLoopback(t *testing.T) {
	exporter, err := resolve.NewZoneExporter(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}

	var records []mdns.RR
	exporter.Zone("consul.").Records(webOn(t, "n1, n2 addr=127.0.0.1").Snapshot(), func(rr mdns.RR) bool {
		records = append(records, mdns.Copy(rr))
		return true
	})
	if text := resolve.ZoneText(records); !slices.Contains(text, "web.service.consul. 0 IN A 127.0.0.1") {
		t.Errorf("the zone is\n%s", strings.Join(text, "\n"))
	}
}
