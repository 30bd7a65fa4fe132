package hostdns

import (
	"net/netip"
	"strings"
	"testing"
)

func TestByHand(t *testing.T) {
	const loopback = "nameserver 127.0.0.1\n"
	held := func(program, addr string) []Listener {
		return []Listener{{Protocol: "udp", Addr: netip.MustParseAddrPort(addr), PID: 7, Program: program}}
	}

	for name, c := range map[string]struct {
		files     map[string]string
		listeners []Listener
		want      string // the start of the only warning; empty for none
	}{
		"resolv.conf names only the agent": {
			files:     map[string]string{resolvConfPath: loopback},
			listeners: held("muster", "127.0.0.1:53"),
			want:      "/etc/resolv.conf names only muster (127.0.0.1). Without the agent, this host resolves no name: put",
		},
		"resolv.conf names only the socket unit": {
			files: withSocketUnit(loopback, ""),
			want:  "/etc/resolv.conf names only muster",
		},
		"resolv.conf has a second server": {
			files:     map[string]string{resolvConfPath: loopback + "nameserver 192.0.2.53\n"},
			listeners: held("muster", "0.0.0.0:53"),
			want:      "/etc/resolv.conf names muster (127.0.0.1). Take that line out",
		},
		"resolv.conf names an agent that is stopped": {
			files: map[string]string{resolvConfPath: loopback, "/proc/net/udp": ""},
			want:  "/etc/resolv.conf names only this host (127.0.0.1), where nothing listens",
		},
		"resolv.conf names another program": {
			files:     map[string]string{resolvConfPath: loopback, "/proc/net/udp": ""},
			listeners: held("dnsmasq", "127.0.0.1:53"),
		},
		"resolv.conf names another host": {
			files:     map[string]string{resolvConfPath: "nameserver 192.0.2.53\n", "/proc/net/udp": ""},
			listeners: held("muster", "0.0.0.0:53"),
		},
		"dnsmasq": {
			files: map[string]string{"/etc/dnsmasq.d/consul.conf": "server=/consul/127.0.0.1#8600\n"},
			want:  "/etc/dnsmasq.d/consul.conf sends lookups to muster at 127.0.0.1:8600",
		},
		"systemd-resolved, with a port of the user's choice": {
			files:     map[string]string{"/etc/systemd/resolved.conf.d/consul.conf": "[Resolve]\nDNS=[::1]:5300\n"},
			listeners: held("muster", "[::1]:5300"),
			want:      "/etc/systemd/resolved.conf.d/consul.conf sends lookups to muster at [::1]:5300",
		},
		"unbound": {
			files: map[string]string{"/etc/unbound/unbound.conf.d/consul.conf": "stub-zone:\n  stub-addr: 127.0.0.1@8600\n"},
			want:  "/etc/unbound/unbound.conf.d/consul.conf sends",
		},
		"BIND": {
			files: map[string]string{"/etc/bind/named.conf.local": "  forwarders { 127.0.0.1 port 8600; };\n"},
			want:  "/etc/bind/named.conf.local sends",
		},
		"a comment": {
			files: map[string]string{dnsmasqMain: "#server=/consul/127.0.0.1#8600\n"},
		},
		"Consul has the port": {
			files:     map[string]string{dnsmasqMain: "server=/consul/127.0.0.1#8600\n"},
			listeners: held("consul", "127.0.0.1:8600"),
		},
		"a file that undo removes": {
			files: map[string]string{"/etc/dnsmasq.d/muster.conf": withHeader("server=/consul/127.0.0.1#8600\n")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, c.files)
			h.forceLive = true

			got, err := h.ByHand(func(...uint16) ([]Listener, error) { return c.listeners, nil })
			if err != nil {
				t.Fatal(err)
			}

			only, err := h.AsksOnlyAgent(func(...uint16) ([]Listener, error) { return c.listeners, nil })
			if want := strings.Contains(c.want, "names only muster"); only != want || err != nil {
				t.Errorf("the host asks only the agent: %v, %v; want %v", only, err, want)
			}

			switch {
			case c.want == "" && len(got) > 0:
				t.Errorf("got the warnings %q, want none", got)
			case c.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], c.want)):
				t.Errorf("got the warnings %q, want one that starts with %q", got, c.want)
			}
		})
	}
}
