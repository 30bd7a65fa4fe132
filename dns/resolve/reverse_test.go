package resolve_test

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// hostWithServices has two services that are registered with their node's address.
const hostWithServices = `
	node n1 10.0.0.1
	node n2 10.0.0.2
	service n1 web addr=10.0.0.1
	service n2 db addr=10.0.0.1`

const reverseOfHost = "1.0.0.10.in-addr.arpa."

func withReverseZone(cfg *resolve.Config) {
	cfg.ReverseNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
}

// Each step is followed by the names that the answer and the transfer have for the address.
func TestReverseNameOfANode(t *testing.T) {
	s := dnstest.Catalog(t, hostWithServices)
	cfg := resolve.DefaultConfig()
	withReverseZone(&cfg)
	exporter, err := resolve.NewZoneExporter(cfg)
	if err != nil {
		t.Fatal(err)
	}

	moveTo := func(address string) command.Command {
		return &command.Register{Node: catalog.Node{Name: "n1", Address: address}}
	}
	for _, step := range []struct {
		name                  string
		do                    command.Command
		answered, transferred string
	}{
		{"at first", &command.SetLevel{Level: catalog.Level}, "n1.node", "n1.node"},
		{"the node moves away", moveTo("10.0.0.9"), "db.service web.service", "db.service web.service"},
		{"the node returns", moveTo("10.0.0.1"), "n1.node", "n1.node"},
	} {
		before, _ := s.Snapshot().ZoneSerial()
		dnstest.Apply(t, s, step.do)
		if after, _ := s.Snapshot().ZoneSerial(); after == before {
			t.Errorf("%s: the serial stays at %d", step.name, before)
		}

		ask := dnstest.Case{Name: step.name, Ask: reverseOfHost + " PTR"}
		for name := range strings.FieldsSeq(step.answered) {
			ask.Answer += reverseOfHost + " PTR " + name + ".dc1.consul.\n"
		}
		dnstest.Run(t, dnstest.NewHandler(t, dnstest.SourceOf(s), nil), []dnstest.Case{ask})

		var names []string
		exporter.Zone("10.in-addr.arpa.").Records(s.Snapshot(), func(rr mdns.RR) bool {
			if ptr, is := rr.(*mdns.PTR); is && ptr.Hdr.Name == reverseOfHost {
				names = append(names, strings.TrimSuffix(ptr.Ptr, ".dc1.consul."))
			}
			return true
		})
		slices.Sort(names)
		if got := strings.Join(names, " "); got != step.transferred {
			t.Errorf("%s: the transfer has %q, want %q", step.name, got, step.transferred)
		}
	}
}

func TestServerSignsTheReverseNameOfAnOlderClient(t *testing.T) {
	view := resolve.View(dnstest.SourceOf(dnstest.Catalog(t, hostWithServices)))
	signer := resolve.Signer{Resolver: resolver(t, withReverseZone), View: view, Rand: rand.New(rand.NewPCG(1, 1))}

	for names, want := range map[string]bool{
		"n1.node":                        true,
		"n1.node web.service db.service": true,
		"n1.node cache.service":          false,
	} {
		var claim dnssec.Set
		for name := range strings.FieldsSeq(names) {
			rr, err := mdns.NewRR(reverseOfHost + " 0 PTR " + name + ".dc1.consul.")
			if err != nil {
				t.Fatal(err)
			}
			claim.Records = append(claim.Records, rr)
		}

		if got := signer.Confirm(&claim); got != want {
			t.Errorf("%s: confirmed is %t, want %t", names, got, want)
		}
	}
}

func TestReverseNameOfAHiddenNode(t *testing.T) {
	view := dnstest.SourceOf(dnstest.Catalog(t, hostWithServices))
	view.Access = dnstest.ReadToken(t, "service:db node:n2")

	dnstest.Run(t, dnstest.NewHandler(t, view, nil), []dnstest.Case{
		{Ask: reverseOfHost + " PTR", Answer: reverseOfHost + " PTR db.service.dc1.consul."},
	})
}
