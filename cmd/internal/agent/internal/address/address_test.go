package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/config"
)

const old, moved, bridge = "10.0.0.5/24", "10.0.1.9/24", "172.17.0.1/16"

// fakeAgent has no route from the bridge, and cannot bind one address. It notes when it goes out of DNS, and back in.
type fakeAgent struct{ did *[]string }

func (fakeAgent) Bind(a netip.Addr) error {
	return map[string]error{"fd00::bad": errors.New("tentative")}[a.String()]
}

func (fakeAgent) RoutesFrom(a netip.Addr) bool { return !netip.MustParsePrefix(bridge).Contains(a) }

func (f fakeAgent) SetStranded(gone netip.Addr) error {
	*f.did = append(*f.did, map[bool]string{true: "out", false: "in"}[gone.IsValid()])
	return nil
}

func TestWatcher(t *testing.T) {
	for _, tc := range []struct {
		name     string
		config   string
		looks    []string // the host's addresses besides loopback, one look after the other
		want     string
		logged   string
		problems int // different ones, if more than one
	}{
		{name: "nothing changes", looks: []string{old, old, old}},
		{name: "another address comes and goes", looks: []string{old, old + " " + bridge, old, old}},
		{name: "a new address", looks: []string{old, moved}, want: "move to 10.0.1.9", logged: "gone=10.0.0.5 address=10.0.1.9"},
		{name: "which comes late", looks: []string{old, "", "", moved}, want: "out, move to 10.0.1.9", logged: "the host has no new address"},
		{name: "or early", looks: []string{old, old + " 10.0.0.6/24", "10.0.0.6/24"}, want: "move to 10.0.0.6"},
		{name: "or cannot be bound yet", looks: []string{old, "fd00::bad/64", "fd00::bad/64"}, want: "out", logged: "tentative"},
		{name: "a wildcard", config: `{"bind_addr": "0.0.0.0"}`, looks: []string{old, moved}, want: "move to 10.0.1.9"},
		{name: "a template", config: `{"bind_addr": "{{ GetPrivateIPv4 }}"}`, looks: []string{old, moved}, want: "move to 10.0.1.9"},
		{name: "a short gap", looks: []string{old, "", old, "", old}},
		{name: "a long gap", looks: []string{old, "", "", "", old, old}, want: "out, in", logged: "has this agent's address again"},
		{name: "a bridge is no new address", looks: []string{old, old + " " + bridge, bridge, bridge}, want: "out", logged: "if 172.17.0.1 is the right one"},
		{name: "nor is one that comes meanwhile", looks: []string{old, "", "", bridge, old + " " + bridge}, want: "out, in", logged: "no route to another agent starts at 172.17.0.1", problems: 2},
		{name: "several new ones", looks: []string{old, moved + " " + bridge, moved + " " + bridge}, want: "out", logged: "several private addresses"},
		{name: "a fixed address", config: `{"bind_addr": "10.0.0.5"}`, looks: []string{old, moved, moved}, want: "out", logged: "the configuration names 10.0.0.5"},
		{name: "a fixed address for DNS", config: `{"addresses": {"dns": "10.0.0.5"}}`, looks: []string{old, moved, moved}, want: "out", logged: "the configuration names 10.0.0.5"},
		{name: "NAT", config: `{"bind_addr": "0.0.0.0", "advertise_addr": "10.9.9.9"}`, looks: []string{old, old, moved, moved}},
		{name: "NAT, and a new address to bind", config: `{"advertise_addr": "10.9.9.9"}`, looks: []string{old, old, moved}, want: "move to 10.9.9.9"},
		{name: "the list fails", looks: []string{old, "fails", "fails", old}, logged: "list the host's addresses"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				host := func() ([]netip.Prefix, error) {
					var list []netip.Prefix
					for _, text := range strings.Fields("127.0.0.1/8 " + tc.looks[time.Since(began)/interval]) {
						p, err := netip.ParsePrefix(text)
						if err != nil {
							return nil, err
						}
						list = append(list, p)
					}
					return list, nil
				}
				o := config.LoadOptions{Flags: map[string]any{"data_dir": t.TempDir(), "node_name": "n1"}, Texts: strings.FieldsFunc(tc.config, func(r rune) bool { return r == '\n' })}
				o.HostAddrs = func() (addrs []netip.Addr, err error) {
					list, err := host()
					for _, p := range list {
						addrs = append(addrs, p.Addr())
					}
					return addrs, err
				}
				running, err := config.Load(o)
				if err != nil {
					t.Fatal(err)
				}
				var did []string
				var log bytes.Buffer
				w := &Watcher{
					Running: &running, Host: host, Load: func() (config.Config, error) { return config.Load(o) }, Logger: slog.New(slog.NewTextHandler(&log, nil)),
					Agent: fakeAgent{&did},
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(tc.looks))*interval-interval/2)
				defer cancel()
				if next := w.Run(ctx); next != nil {
					did = append(did, fmt.Sprint("move to ", next.AdvertiseAddr))
				}
				if got := strings.Join(slices.Compact(did), ", "); got != tc.want {
					t.Errorf("did %q, want %q", got, tc.want)
				}
				if !strings.Contains(log.String(), tc.logged) || tc.logged+tc.want == "" && log.Len() > 0 || strings.Count(log.String(), "level=ERROR") > max(1, tc.problems) {
					t.Errorf("logged %q, want %q", &log, tc.logged)
				}
			})
		})
	}
}
