package transfer_test

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/transfer"
)

// BenchmarkTransfer measures a full transfer of 10,000 instances of 1,000 services, as in contrib/bench/transfer.sh but
// without a network.
func BenchmarkTransfer(b *testing.B) {
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg, state := resolve.DefaultConfig(), state.New()
	cfg.Transfer.Networks = []netip.Prefix{netip.PrefixFrom(loopback, 32)}
	all := []command.Command{&command.SetLevel{Level: catalog.Level}, &command.SetZone{Settings: cfg.ZoneSettings()}}
	for i := range 10000 {
		all = append(all, &command.Register{
			Node: catalog.Node{Name: fmt.Sprint("n", i/100), Address: fmt.Sprint("10.0.0.", i/100), Datacenter: "dc1"},
			Instance: &catalog.Instance{
				ID: fmt.Sprint("i", i), Name: fmt.Sprint("s", i/10), Port: 1000 + i%10, Tags: []string{"v1"}, Weights: catalog.DefaultWeights,
				Address: fmt.Sprintf("10.1.%d.%d", i>>8, i&255),
			},
		})
	}
	for _, c := range all {
		if _, err := state.Apply(state.Applied()+1, c); err != nil {
			b.Fatal(err)
		}
	}
	s, err := transfer.New(cfg, transfer.Deps{State: state, Ready: func() bool { return true }, Raft: local{state}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	query, err := new(mdns.Msg).SetAxfr("consul.").Pack()
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		w := &counter{Writer: dnstest.Writer{From: loopback}}
		s.Transfer(b.Context(), w, query, nil)
		if w.bytes < 1e6 {
			b.Fatalf("%d octets", w.bytes)
		}
		b.ReportMetric(float64(w.bytes), "octets")
	}
}

// counter counts and discards the bytes written.
type counter struct {
	dnstest.Writer
	bytes int
}

func (c *counter) Write(reply []byte) error {
	c.bytes += len(reply)
	return nil
}
