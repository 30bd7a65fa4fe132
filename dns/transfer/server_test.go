package transfer_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/dns/transfer"
	"muster/metrics"
)

// local applies commands to a state, as a cluster of one server does.
type local struct{ state *state.State }

func (l local) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return l.state.Apply(l.state.Applied()+1, c)
}

func (l local) View() resolve.View { return resolve.View{Snapshot: l.state.Snapshot(), Ready: true} }

const secret = "0123456789abcdef0123456789abcdef"

// rig is a primary server.
type rig struct {
	t      *testing.T
	state  *state.State
	server *transfer.Server
	addr   string
	cfg    resolve.Config
}

func start(t *testing.T, change func(*resolve.Config)) *rig {
	r := &rig{t: t, state: state.New(), cfg: resolve.DefaultConfig()}
	r.cfg.Addrs = []string{"127.0.0.1:0"}
	if change != nil {
		change(&r.cfg)
	}
	r.apply(&command.SetLevel{Level: catalog.Level}, &command.SetZone{Settings: r.cfg.ZoneSettings()},
		&command.SetTSIGKey{Key: dynamic.Key{Name: "copy", Algorithm: "hmac-sha256", Secret: []byte(secret), Transfer: true}},
		&command.SetTSIGKey{Key: dynamic.Key{Name: "write", Algorithm: "hmac-sha256", Secret: []byte(secret), Names: []string{"*"}}},
		r.instance("web1"))
	var err error
	r.server, err = transfer.New(r.cfg, transfer.Deps{State: r.state, Ready: func() bool { return true }, Raft: local{r.state}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	d, err := server.New(r.cfg, local{r.state}, server.Deps{Deps: dns.Deps{Metrics: metrics.New(metrics.Build{}).DNS, Transfers: r.server}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	d.Start()
	r.addr = d.Addrs()[0].String()
	return r
}

func (r *rig) apply(commands ...command.Command) {
	r.t.Helper()
	for _, c := range commands {
		if _, err := r.state.Apply(r.state.Applied()+1, c); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *rig) instance(id string) command.Command {
	return &command.Register{
		Node:     catalog.Node{Name: "n1", Address: "10.0.0.1", Datacenter: "dc1"},
		Instance: &catalog.Instance{ID: id, Name: "web", Port: 80 + len(id), Weights: catalog.DefaultWeights, Tags: []string{id}},
	}
}

func (r *rig) serial() uint32 {
	serial, _ := r.state.Snapshot().ZoneSerial()
	return serial
}

// copy requests a full transfer, or an incremental one since a serial.
func (r *rig) copy(zone string, since *uint32, key string) ([]mdns.RR, error) {
	m := new(mdns.Msg).SetAxfr(zone)
	if since != nil {
		m = new(mdns.Msg).SetIxfr(zone, *since, "ns."+zone, "hostmaster."+zone)
	}
	x := &mdns.Transfer{}
	if key != "" {
		x.TsigSecret = map[string]string{key + ".": base64.StdEncoding.EncodeToString([]byte(secret))}
		m.SetTsig(key+".", mdns.HmacSHA256, 300, time.Now().Unix())
	}
	envelopes, err := x.In(m, r.addr)
	if err != nil {
		return nil, err
	}
	var all []mdns.RR
	for e := range envelopes {
		if e.Error != nil {
			return nil, e.Error
		}
		all = append(all, e.RR...)
	}
	return all, nil
}

func TestWhoMayCopy(t *testing.T) {
	loopback := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	for _, tt := range []struct {
		name, zone, key string
		change          func(*resolve.Config)
		refusal         string
	}{
		{name: "nobody by default", zone: "consul.", refusal: "rcode: 5"},
		{name: "by key", zone: "consul.", key: "copy"},
		{name: "a key that may not", zone: "consul.", key: "write", refusal: "rcode: 5"},
		{name: "an unknown key", zone: "consul.", key: "other", refusal: "bad authentication"},
		{name: "by network", zone: "consul.", change: func(c *resolve.Config) { c.Transfer.Networks = loopback }},
		{name: "another zone", zone: "example.org.", key: "copy", refusal: "bad authentication"},
		{name: "the second domain", zone: "corp.", key: "copy", change: func(c *resolve.Config) { c.AltDomain = "corp" }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := start(t, tt.change)
			all, err := r.copy(tt.zone, nil, tt.key)
			if tt.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), tt.refusal) {
					t.Errorf("%d records, error %v, want %s", len(all), err, tt.refusal)
				}
				return
			}
			if err != nil || len(all) < 10 || all[0].(*mdns.SOA).Serial != r.serial() || all[0].String() != all[len(all)-1].String() {
				t.Errorf("%d records, error %v", len(all), err)
			}
		})
	}
}

func TestOtherSettingsAreRefused(t *testing.T) {
	r := start(t, nil)
	other := r.cfg
	other.NodeTTL = time.Minute
	r.apply(&command.SetZone{Settings: other.ZoneSettings()})
	if _, err := r.copy("consul.", nil, "copy"); err == nil || !strings.Contains(err.Error(), "rcode: 5") {
		t.Errorf("a server with other settings gives copies: %v", err)
	}
	if keys := r.server.Differing(); !slices.Equal(keys, []string{"dns_config.node_ttl"}) {
		t.Errorf("differing: %v", keys)
	}
	if err := r.server.Reload(other); err != nil {
		t.Fatal(err)
	}
	if _, err := r.copy("consul.", nil, "copy"); err != nil {
		t.Error(err)
	}
}

func TestDifferences(t *testing.T) {
	r := start(t, nil)
	if _, err := r.copy("consul.", nil, "copy"); err != nil { // this turns on the journal
		t.Fatal(err)
	}
	r.apply(&command.SetKey{Key: []byte("k")})
	before := r.serial()
	r.apply(r.instance("web22"))
	all, err := r.copy("consul.", &before, "copy")
	if err != nil {
		t.Fatal(err)
	}
	var text []string
	size := 0
	for _, rr := range all {
		size += mdns.Len(rr)
		if soa, is := rr.(*mdns.SOA); is {
			text = append(text, fmt.Sprint("SOA ", int32(soa.Serial-before)))
		}
	}
	want := []string{"SOA 2", "SOA 0", "SOA 2", "SOA 2"}
	if !slices.Equal(text, want) || len(all) != 4+12 || size > 1232 { // SRV records for another port, and the names with the new tag
		t.Errorf("%d records of %d octets: %v, want %v", len(all), size, text, want)
	}
	now := r.serial()
	if all, err = r.copy("consul.", &now, "copy"); err != nil || len(all) != 1 {
		t.Errorf("a secondary that is up to date gets %d records, %v", len(all), err)
	}
	long := before - 100
	if all, err = r.copy("consul.", &long, "copy"); err != nil || len(all) < 20 || all[1].Header().Rrtype == mdns.TypeSOA {
		t.Errorf("a secondary that is far behind gets %d records, %v", len(all), err)
	}
}

// TestOddQuestions checks queries that are refused for every client.
func TestOddQuestions(t *testing.T) {
	r := start(t, func(c *resolve.Config) { c.Transfer.Networks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
	chaos := new(mdns.Msg).SetAxfr("consul.")
	chaos.Question[0].Qclass = mdns.ClassCHAOS
	malformed := new(mdns.Msg).SetAxfr("consul.")
	malformed.Extra = []mdns.RR{&mdns.ANY{Hdr: mdns.RR_Header{Name: "copy.", Rrtype: mdns.TypeTSIG, Class: mdns.ClassANY}}}
	for _, tt := range []struct {
		name  string
		query *mdns.Msg
		want  int
	}{{"another class", chaos, mdns.RcodeNotAuth}, {"a signature without data", malformed, mdns.RcodeFormatError}} {
		c, err := mdns.DialTimeout("tcp", r.addr, 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
		wire, err := tt.query.Pack()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write(wire); err != nil {
			t.Fatal(err)
		}
		if reply, err := c.ReadMsg(); err != nil || reply.Rcode != tt.want {
			t.Errorf("%s: %v, %v", tt.name, reply, err)
		}
		_ = c.Close()
	}
}

// TestForgedSerial checks that a serial in an unsigned UDP query does not raise ours.
func TestForgedSerial(t *testing.T) {
	loopback := netip.MustParseAddr("127.0.0.1")
	r := start(t, func(c *resolve.Config) {
		c.Transfer.Networks, c.Transfer.Secondaries = []netip.Prefix{netip.PrefixFrom(loopback, 32)}, []string{"127.0.0.1:1"}
	})
	ask := func(has uint32, udp bool) {
		t.Helper()
		wire, err := new(mdns.Msg).SetIxfr("consul.", has, "a.", "b.").Pack()
		if err != nil {
			t.Fatal(err)
		}
		r.server.Transfer(t.Context(), &dnstest.Writer{From: loopback, OverUDP: udp}, wire, nil)
	}
	ask(1_000_000, true)
	ask(5000, false)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { r.server.Run(ctx); close(ended) }()
	defer func() { cancel(); <-ended }()
	testwait.Until(t, "the serial to be raised", func() bool { return r.serial() > 5000 })
	if got := r.serial(); got != 5001 {
		t.Errorf("the serial is %d, want 5001", got)
	}
}

// TestRefusalIsLoggedOnce checks that each reason is logged once, however many clients ask.
func TestRefusalIsLoggedOnce(t *testing.T) {
	r := start(t, nil)
	var logged strings.Builder
	r.server.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	wire, err := new(mdns.Msg).SetAxfr("consul.").Pack()
	if err != nil {
		t.Fatal(err)
	}
	key := r.state.Snapshot().TSIGKey("copy")
	for _, change := range []func(*resolve.Config){func(c *resolve.Config) { c.NodeTTL = time.Minute }, func(c *resolve.Config) { c.OnlyPassing = !c.OnlyPassing }} {
		other := r.cfg
		change(&other)
		r.apply(&command.SetZone{Settings: other.ZoneSettings()})
		for range 3 {
			r.server.Transfer(t.Context(), &dnstest.Writer{}, wire, key)
		}
	}
	if n := strings.Count(logged.String(), "no zone transfers"); n != 2 {
		t.Errorf("logged %d times:\n%s", n, &logged)
	}
}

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
