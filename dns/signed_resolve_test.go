package dns_test

import (
	"context"
	"errors"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog/command"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// A client agent answers with a server's signatures, even after it has lost all servers.
func TestSignaturesFromServer(t *testing.T) {
	state := dnstest.Catalog(t, signedCatalog)
	signing := newSigning(t)
	server := dnstest.NewHandler(t, &signedView{state, signing}, signedConfig)
	asked, gone := 0, false
	view := &signedView{state, &resolve.Signing{Keys: signing.Keys, Ask: func(_ context.Context, query []byte) ([]byte, error) {
		if asked++; gone {
			return nil, errors.New("no server")
		}
		return dnstest.Exchange(server, query, false), nil
	}}}
	client := dnstest.NewHandler(t, view, signedConfig)
	ask := func(name string, qtype uint16) string {
		t.Helper()
		m := new(mdns.Msg)
		if err := m.Unpack(dnstest.Exchange(client, signedQuery(t, name, qtype), true)); err != nil {
			t.Fatal(err)
		}
		says, err := validated(m, signing.Keys, name, qtype)
		if err != nil {
			t.Errorf("%s: %v\n%v", name, err, m)
		}
		return says
	}
	for _, c := range signedAnswers {
		if got := ask(c.name, c.qtype); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.name, mdns.TypeToString[c.qtype], got, c.want)
		}
	}
	before := asked
	gone = true
	for _, c := range signedAnswers {
		if got := ask(c.name, c.qtype); got != c.want {
			t.Errorf("%s %s without a server: %s, want %s", c.name, mdns.TypeToString[c.qtype], got, c.want)
		}
	}
	if asked != before {
		t.Errorf("a server was asked for %d answers that were kept", asked-before)
	}
	if got := ask("other.service.consul.", mdns.TypeA); got != "SERVFAIL" {
		t.Errorf("a new name without a server: %s, want SERVFAIL", got)
	}
	if _, err := state.Apply(state.Applied()+1, &command.Deregister{Node: "n1", ServiceID: "web"}); err != nil {
		t.Fatal(err)
	}
	if got := ask("web.service.consul.", mdns.TypeA); got != "SERVFAIL" {
		t.Errorf("a service that changed, without a server: %s, want SERVFAIL", got)
	}
}
