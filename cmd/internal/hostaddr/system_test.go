package hostaddr

import (
	"net/netip"
	"testing"
)

func TestClassify(t *testing.T) {
	eth0 := link{name: "eth0"}
	rows := []struct {
		name, prefix string
		addr         listedAddr
		want         Kind
	}{
		{"the first address of a link", "10.0.0.5/24", listedAddr{link: eth0}, Ordinary},
		{"a second one in its subnet", "10.0.0.100/24", listedAddr{link: eth0, secondary: true}, Floating},
		{"a single one beside it", "10.0.0.101/32", listedAddr{link: eth0}, Floating},
		{"one of keepalived on a link of its own", "10.0.0.102/32", listedAddr{link: link{name: "vrrp.51"}}, Floating},
		{"a cloud's single lease", "10.128.0.2/32", listedAddr{link: link{name: "ens4"}, leased: true}, Ordinary},
		{"a single one beside that", "10.128.0.9/32", listedAddr{link: link{name: "ens4"}}, Floating},
		{"anycast on a dummy link", "10.53.53.53/32", listedAddr{link: link{name: "dummy0", dummy: true}}, OnLoopback},
		{"a lease that came second", "10.0.0.6/24", listedAddr{link: eth0, secondary: true, leased: true}, Ordinary},
		{"a single one of the other family", "fd00::5/128", listedAddr{link: eth0}, Ordinary},
		{"a link-local one is no subnet for it", "fe80::1/64", listedAddr{link: eth0}, Ordinary},
		{"the only address of a VPN", "100.64.0.2/32", listedAddr{link: link{name: "tailscale0"}}, Ordinary},
		{"a privacy address", "fd01::9/64", listedAddr{link: link{name: "wlan0"}, temporary: true}, Temporary},
		{"a new address", "fd01::5/64", listedAddr{link: link{name: "wlan0"}, tentative: true}, Tentative},
		{"no carrier", "10.1.0.5/24", listedAddr{link: link{name: "eth1", down: true}}, LinkDown},
		{"anycast", "10.255.0.1/32", listedAddr{link: link{name: "lo", loopback: true}}, OnLoopback},
		{"Docker without containers", "172.17.0.1/16", listedAddr{link: link{name: "docker0", down: true}}, Bridge},
		{"a network of Compose", "172.18.0.1/16", listedAddr{link: link{name: "br-1a2b", guestsOnly: true}}, Bridge},
		{"a bridge with a network card", "10.2.0.5/24", listedAddr{link: link{name: "vmbr0"}}, Ordinary},
		{"a bridge with the default route", "10.3.0.5/24", listedAddr{link: link{name: "br0", guestsOnly: true}}, Ordinary},
	}

	var listed []listedAddr
	for _, row := range rows {
		row.addr.prefix = netip.MustParsePrefix(row.prefix)
		listed = append(listed, row.addr)
	}
	got := classify(listed, func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("10.3.0.5")} })

	for i, row := range rows {
		if got[i].Kind != row.want {
			t.Errorf("%s has the kind %d, want %d", row.name, got[i].Kind, row.want)
		}
	}
}

func TestSystemHasLoopback(t *testing.T) {
	list, err := System{}.Addrs()
	if a, has := list.Find(Loopback()); !has || a.Kind != OnLoopback {
		t.Errorf("the host has %+v, %v", list, err)
	}
	if from := (System{}).Source(Loopback()); from != Loopback() {
		t.Errorf("the route to loopback starts at %v", from)
	}
}

func BenchmarkSystemAddrs(b *testing.B) {
	for b.Loop() {
		if _, err := (System{}).Addrs(); err != nil {
			b.Fatal(err)
		}
	}
}
