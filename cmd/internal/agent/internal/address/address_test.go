package address

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
	"muster/cmd/internal/hostaddr/hosttest"
)

const (
	old    = "eth0=10.0.0.5/24 "
	moved  = "eth0=10.0.1.9/24,gateway "
	bridge = "docker0=172.17.0.1/16,bridge "
	vip    = "eth0=10.0.0.100/24 "
	public = "ens3=198.51.100.7/24 "
	nat    = "eth1=10.0.2.15/24,gateway " // the servers answer there
	dead   = "wg0=10.8.0.2/24,gateway "   // they do not

	joins = `{"retry_join": ["10.0.0.1"]}`
)

// scriptedHost has other addresses at each look.
type scriptedHost struct {
	began time.Time
	looks []string
}

func (h scriptedHost) now() string { return h.looks[time.Since(h.began)/interval] }

func (h scriptedHost) Addrs() (hostaddr.Addrs, error) {
	if h.now() == "fails" {
		return nil, errors.New("no list")
	}
	return hosttest.Parse(h.now()).Addrs()
}

func (h scriptedHost) Source(to netip.Addr) netip.Addr { return hosttest.Parse(h.now()).Source(to) }
func (h scriptedHost) Lookup(string) []netip.Addr      { return nil }

// fakeAgent notes when it goes out of DNS, and back in.
type fakeAgent struct{ did *[]string }

func (fakeAgent) Bind(netip.Addr) error { return nil }

func (fakeAgent) Reaches(_ context.Context, from netip.Addr, _ netip.AddrPort) bool {
	return strings.Contains(nat, from.String())
}

func (f fakeAgent) SetStranded(gone netip.Addr) error {
	*f.did = append(*f.did, map[bool]string{true: "out", false: "in"}[gone.IsValid()])
	return nil
}

func TestWatcher(t *testing.T) {
	const reboot = "reboot" // takes the place of a look
	times := func(n int, look string) []string { return slices.Repeat([]string{look}, n) }

	for _, tc := range []struct {
		name   string
		config string
		looks  []string // the host's addresses besides loopback, one look after the other
		want   string
		logged string
	}{
		{name: "nothing changes", looks: []string{old, old, old}, want: "10.0.0.5"},
		{name: "other addresses come and go", looks: []string{old, dead + old + bridge, reboot, dead + old + bridge, old}, want: "10.0.0.5"},
		{name: "a new address", looks: []string{old, moved}, want: "10.0.0.5, 10.0.1.9", logged: "gone=10.0.0.5 address=10.0.1.9"},
		{name: "which comes late", looks: []string{old, "", "", moved}, want: "10.0.0.5, out, 10.0.1.9", logged: "the host lacks 10.0.0.5"},
		{name: "or early", looks: []string{old, old + "eth0=10.0.0.6/24,leased", "eth0=10.0.0.6/24,leased"}, want: "10.0.0.5, 10.0.0.6", logged: "new address"},
		{name: "or cannot be bound yet", looks: []string{old, "eth0=fd00::5/64,tentative", "eth0=fd00::5/64,tentative"}, want: "10.0.0.5, out", logged: "is gone"},
		{name: "or with a bridge", looks: []string{old, bridge + moved}, want: "10.0.0.5, 10.0.1.9", logged: "new address"},
		{name: "a wildcard", config: `{"bind_addr": "0.0.0.0"}`, looks: []string{old, moved}, want: "10.0.0.5 on all, 10.0.1.9 on all", logged: "new address"},
		{name: "a short gap", looks: []string{old, "", old, "", old}, want: "10.0.0.5"},
		{name: "a long gap", looks: []string{old, "", "", "", old, old}, want: "10.0.0.5, out, in", logged: "has this agent's address again"},
		{name: "a bridge is no new address", looks: slices.Concat([]string{old}, times(20, bridge), []string{old}), want: "10.0.0.5, out, in", logged: "no other address"},
		{name: "the list fails", looks: []string{old, "fails", "fails", old}, want: "10.0.0.5", logged: "list the host's addresses"},

		{name: "a late lease", config: joins, looks: []string{old, reboot, "", bridge, bridge + old}, want: "10.0.0.5, waits, 10.0.0.5", logged: "waits for an address"},
		{name: "a late first lease", config: joins, looks: []string{bridge, bridge, bridge + old}, want: "waits, 10.0.0.5", logged: "no route to 10.0.0.1"},
		{name: "a late first lease, alone", looks: []string{"", bridge, bridge + old}, want: "127.0.0.1, 172.17.0.1, 10.0.0.5", logged: "new address"},
		{name: "a late lease beside NAT", config: joins, looks: slices.Concat([]string{old, reboot}, times(9, nat), []string{nat + old}), want: "10.0.0.5, waits, 10.0.0.5", logged: "10.0.2.15 stands in if"},
		{name: "a very late one", config: joins, looks: slices.Concat([]string{old, reboot}, times(30, nat), []string{reboot, nat, nat + old}), want: "10.0.0.5, waits, 10.0.2.15, 10.0.0.5", logged: "new address"},
		{name: "NAT that the host always had", config: joins, looks: slices.Concat([]string{nat + old, reboot}, times(100, nat), []string{nat + old}), want: "10.0.0.5, waits, 10.0.0.5", logged: "stands in if"},
		{name: "stands in much later", config: joins, looks: slices.Concat([]string{nat + old, reboot}, times(125, nat)), want: "10.0.0.5, waits, 10.0.2.15", logged: "stands in if"},
		{name: "NAT comes first on a new host", config: joins, looks: []string{nat, nat, nat + old, reboot, nat + old}, want: "10.0.2.15, 10.0.0.5", logged: "new address"},
		{name: "a floating address comes first", config: joins, looks: []string{old, reboot, vip, vip + old, reboot, vip + old}, want: "10.0.0.5, 10.0.0.100, 10.0.0.5", logged: "new address"},
		{name: "the old address returns as an alias later", config: joins, looks: []string{old, vip, reboot, vip, vip + old}, want: "10.0.0.5, 10.0.0.100", logged: "new address"},
		{name: "IPv6 comes first, alone", looks: []string{"eth0=fd00::5/64", "eth0=fd00::5/64 " + old}, want: "fd00::5, 10.0.0.5", logged: "new address"},
		{name: "a route on which nobody answers", config: joins, looks: slices.Concat([]string{old}, times(30, dead)), want: "10.0.0.5, out", logged: "stands in if"},
		{name: "and a new network", config: joins, looks: slices.Concat([]string{old}, times(12, dead+"eth0=10.0.1.9/24")), want: "10.0.0.5, out, 10.0.1.9", logged: "new address"},

		{name: "a fixed address goes", config: `{"bind_addr": "10.0.0.5"}`, looks: []string{old, moved, moved}, want: "10.0.0.5, out", logged: "which bind_addr names"},
		{name: "a fixed address comes late", config: `{"bind_addr": "10.0.0.5"}`, looks: []string{old, reboot, moved, old}, want: "10.0.0.5, waits, 10.0.0.5", logged: "which bind_addr names"},
		{name: "so does one to advertise", config: `{"bind_addr": "0.0.0.0", "advertise_addr": "10.0.0.5"}`, looks: []string{old, reboot, "", old}, want: "10.0.0.5 on all, waits, 10.0.0.5 on all", logged: "which advertise_addr names"},
		{name: "a template", config: `{"bind_addr": "{{ GetPrivateIPv4 }}"}`, looks: []string{old, moved}, want: "10.0.0.5, 10.0.1.9", logged: "new address"},
		{name: "a template that gives nothing yet", config: `{"bind_addr": "{{ GetPrivateIPv4 }}"}`, looks: []string{old, reboot, "", old}, want: "10.0.0.5, waits, 10.0.0.5", logged: "gives 0 addresses"},
		{name: "a template that gives the bridge first", config: `{"bind_addr": "{{ GetPrivateIPv4 }}"}`, looks: []string{bridge, old + bridge}, want: "172.17.0.1, 10.0.0.5", logged: "new address"},
		{name: "NAT", config: `{"bind_addr": "0.0.0.0", "advertise_addr": "10.9.9.9"}`, looks: []string{old, moved, reboot, "", ""}, want: "10.9.9.9 on all"},
		{name: "NAT, and a new address to bind", config: `{"advertise_addr": "10.9.9.9"}`, looks: []string{old, old, moved}, want: "10.9.9.9", logged: "gone=10.0.0.5"},
		{name: "an open wildcard gets a public address", config: `{"bind_addr": "0.0.0.0"}`, looks: []string{old, old + public, reboot, old + public}, want: "10.0.0.5 on all, 10.0.0.5", logged: "new address"},
		{name: "and loses it", config: `{"bind_addr": "0.0.0.0"}`, looks: []string{old, old + public, old}, want: "10.0.0.5 on all, 10.0.0.5, 10.0.0.5 on all", logged: "new address"},
		{name: "or has only that", config: `{"bind_addr": "0.0.0.0"}`, looks: []string{old, reboot, public, public}, want: "10.0.0.5 on all, waits", logged: "the host lacks"},
		{name: "or gets it as its first", config: `{"bind_addr": "0.0.0.0"}`, looks: []string{"", public, public}, want: "127.0.0.1", logged: "would open gossip"},
		{name: "loopback on purpose", config: `{"bind_addr": "127.0.0.1"}`, looks: []string{"", old, reboot, old}, want: "127.0.0.1"},
	} {
		play := func(t *testing.T, announces bool) {
			synctest.Test(t, func(t *testing.T) {
				o := config.LoadOptions{Flags: map[string]any{"data_dir": t.TempDir(), "node_name": "n1"}}
				if tc.config != "" {
					o.Texts = []string{tc.config}
				}

				var did []string
				var log bytes.Buffer
				for life := range strings.SplitSeq(strings.Join(tc.looks, "|"), "|"+reboot+"|") {
					o.Host = scriptedHost{time.Now(), strings.Split(life, "|")}
					runLife(t, o, announces, fakeAgent{&did}, slog.New(slog.NewTextHandler(&log, nil)))
				}

				if got := strings.Join(slices.Compact(did), ", "); got != tc.want {
					t.Errorf("did %q, want %q", got, tc.want)
				}
				if !strings.Contains(log.String(), tc.logged) || (tc.logged == "" && log.Len() > 0) {
					t.Errorf("logged %q, want %q", &log, tc.logged)
				}
				if strings.Count(log.String(), "level=ERROR") > 1 {
					t.Errorf("one problem was logged several times:\n%s", &log)
				}
			})
		}

		t.Run(tc.name, func(t *testing.T) { play(t, false) })
		t.Run(tc.name+", announced", func(t *testing.T) { play(t, true) })
	}
}

// runLife starts an agent, and moves it as the program does until the host's script ends.
func runLife(t *testing.T, o config.LoadOptions, announces bool, agent fakeAgent, log *slog.Logger) {
	script := o.Host.(scriptedHost)
	if announces {
		o.Host = &announcingHost{scriptedHost: script}
	}

	looks := len(script.looks)
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(looks)*interval-interval/2)
	defer cancel()

	load := func() (config.Config, error) { return o.Load(config.ReadFiles(nil)) }
	first, err := load()
	if err != nil {
		t.Fatal(err)
	}

	for running := &first; running != nil; {
		at := running.AdvertiseAddr.String()
		if running.Waits() {
			at = "waits"
		} else if running.BindAddr.IsUnspecified() {
			at += " on all"
		}
		*agent.did = append(*agent.did, at)

		running = (&Watcher{Running: running, Host: o.Host, Load: load, Agent: agent, Logger: log}).Run(ctx)
	}
}

func TestOnlyServerIsStrandedOnlyOnANetwork(t *testing.T) {
	for left, want := range map[string]string{"": "in", bridge: "in", public: "out"} {
		synctest.Test(t, func(t *testing.T) {
			host := scriptedHost{time.Now(), []string{old, left, left}}
			o := config.LoadOptions{Host: host, Flags: map[string]any{"data_dir": t.TempDir(), "node_name": "n1"}}
			load := func() (config.Config, error) { return o.Load(config.ReadFiles(nil)) }
			running, err := load()
			if err != nil {
				t.Fatal(err)
			}

			var did []string
			w := Watcher{
				Running: &running, Host: host, Load: load, Agent: fakeAgent{&did}, Logger: slog.New(slog.DiscardHandler),
				OnlyServer: func() bool { return true },
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*interval/2)
			defer cancel()
			w.Run(ctx)

			if !slices.Equal(did, []string{want}) || w.Missing() == "" {
				t.Errorf("with %q left, its services are %v because %q; want %s, and a reason", left, did, w.Missing(), want)
			}
		})
	}
}
