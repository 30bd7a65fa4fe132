package hostdns

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func TestResolvConfChangesLast(t *testing.T) {
	const plain = "nameserver 192.0.2.1\n"
	taken := []Listener{{Protocol: "udp", Addr: netip.MustParseAddrPort("127.0.0.1:53"), PID: 9, Program: "dnsmasq"}}

	for name, c := range map[string]struct {
		files     map[string]string
		listeners []Listener
		want      []string // the start of each step
	}{
		"a plain host":      {map[string]string{resolvConfPath: plain}, nil, []string{"let muster answer", "restart", "make this"}},
		"the port is taken": {map[string]string{resolvConfPath: plain}, taken, []string{"free", "let muster answer", "restart", "make this"}},
		"the socket unit":   {withSocketUnit(plain, ""), nil, []string{"let muster forward", "restart", "make this"}},
	} {
		p, err := NewPlan(newHost(t, c.files), &Detection{Kind: Resolvconf}, defaultTarget(), c.listeners)
		if err != nil {
			t.Fatal(err)
		}

		if !slices.EqualFunc(p.Steps, c.want, strings.HasPrefix) {
			t.Errorf("%s: the steps are %q, want %q", name, p.Steps, c.want)
		}
	}
}
