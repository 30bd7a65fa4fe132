package hostaddr_test

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"muster/cmd/internal/hostaddr"
	"muster/cmd/internal/hostaddr/hosttest"
)

const (
	eth0   = "eth0=10.0.0.5/24 "
	routed = "eth0=10.0.0.5/24,gateway "
	docker = "docker0=172.17.0.1/16,bridge "
	vpn    = "wg0=10.8.0.2/24 "
	nat    = "eth1=10.0.2.15/24,leased,gateway "
	public = "ens3=198.51.100.7/24,gateway "

	near = "10.0.0.1"  // a server in the subnet of eth0
	far  = "10.50.0.1" // a server behind a router
)

type example struct {
	name   string
	host   string
	peers  string // addresses, or "?" for peers whose addresses are unknown
	public bool
	founds bool
	// want is an address, "borrow ADDRESS", "try ADDRESS [or ADDRESS]", "wait" or "tie".
	want string
	why  string
}

func (e example) check(t *testing.T, record hostaddr.Record) {
	var peers hostaddr.Peers
	for text := range strings.FieldsSeq(e.peers) {
		if text == "?" {
			peers.Unknown = true
			continue
		}
		peers.Addrs = append(peers.Addrs, netip.AddrPortFrom(netip.MustParseAddr(text), 8301))
	}
	host := hosttest.Parse(e.host)
	q := hostaddr.Question{
		Host: host, Addrs: host.List, Record: record, Public: e.public, Founds: e.founds,
		Peers: func() hostaddr.Peers { return peers },
	}

	choice, err := hostaddr.Choose(q)
	if got := describe(choice, err); got != e.want || !strings.Contains(choice.Why, e.why) {
		t.Fatalf("got %q because %q, want %q because %q", got, choice.Why, e.want, e.why)
	}

	keeps := !strings.HasPrefix(e.want, "borrow")
	if recorded := choice.Record.Own.Addr() == choice.Addr; choice.Addr.IsValid() && recorded != keeps {
		t.Errorf("the record has %v, and an agent must remember exactly the addresses that it keeps", choice.Record.Own)
	}

	q.Record = choice.Record
	if again, err := hostaddr.Choose(q); describe(again, err) != e.want {
		t.Errorf("the next start on the same host gets %q", describe(again, err))
	}
}

func describe(c hostaddr.Choice, err error) string {
	switch {
	case errors.Is(err, hostaddr.ErrTie):
		return "tie"
	case c.Trial != nil && c.Trial.Otherwise.IsValid():
		return "try " + c.Trial.Addr.String() + " or " + c.Trial.Otherwise.String()
	case c.Trial != nil:
		return "try " + c.Trial.Addr.String()
	case !c.Addr.IsValid():
		return "wait"
	case c.Interim && !c.Record.Unproven:
		return "borrow " + c.Addr.String()
	}
	return c.Addr.String()
}

func TestAHostWithoutPeers(t *testing.T) {
	for _, e := range []example{
		{name: "one address", host: eth0, want: "10.0.0.5"},
		{name: "beside Docker", host: docker + eth0, want: "10.0.0.5"},
		{name: "beside a floating address", host: "eth0=10.0.0.100/32,floating " + eth0, want: "10.0.0.5"},
		{name: "beside an address on lo", host: "lo=10.255.0.1/32,lo " + eth0, want: "10.0.0.5"},
		{name: "beside a link that is down", host: "eth1=10.1.0.5/24,down " + eth0, want: "10.0.0.5"},
		{name: "beside a temporary address", host: "eth0=fd00::99/64,temporary eth0=fd00::5/64", want: "fd00::5"},
		{name: "the default route decides", host: vpn + routed, want: "10.0.0.5", why: "default route"},
		{name: "but not for a tunnel", host: "wg0=10.8.0.2/32,tunnel,gateway " + eth0, want: "10.0.0.5"},
		{name: "init had only the bridge", host: docker + eth0, peers: "172.17.0.1", want: "10.0.0.5"},
		{name: "nothing decides", host: vpn + eth0 + docker, want: "tie", why: "10.8.0.2, 10.0.0.5"},
		{name: "IPv4 before IPv6", host: "eth0=fd00::5/64 " + eth0, want: "10.0.0.5"},
		{name: "private before public", host: public + eth0, public: true, want: "10.0.0.5"},
		{name: "public before a bridge", host: docker + public, public: true, want: "198.51.100.7"},
		{name: "public needs security", host: public, want: "borrow 127.0.0.1"},
		{name: "no network", want: "borrow 127.0.0.1"},
		{name: "only a link-local address", host: "eth0=169.254.3.4/16 eth0=fe80::1/64", want: "borrow 127.0.0.1"},
		{name: "only a bridge", host: docker, want: "borrow 172.17.0.1"},
		{name: "peers on loopback count as none", peers: "127.0.0.2", want: "borrow 127.0.0.1"},
	} {
		t.Run(e.name, func(t *testing.T) { e.check(t, hostaddr.Record{}) })
	}
}

func TestANewHostWithServers(t *testing.T) {
	for _, e := range []example{
		{name: "the servers' subnet", host: nat + vpn + docker + eth0, peers: near, want: "10.0.0.5", why: "leads to the servers"},
		{name: "a router", host: vpn + docker + routed, peers: far, want: "10.0.0.5"},
		{name: "a VPN", host: routed + vpn, peers: "10.8.0.1", want: "10.8.0.2"},
		{name: "a server nearby outweighs routed ones", host: nat + eth0, peers: "10.50.0.1 10.50.0.2 " + near, want: "10.0.0.5"},
		{name: "servers in containers of this host", host: routed + docker, peers: "172.17.0.2", want: "172.17.0.1"},
		{name: "a container with one address", host: "eth0=10.244.1.7/32,gateway", peers: far, want: "10.244.1.7"},
		{name: "the route starts at a floating address", host: "eth0=10.0.0.100/24,floating " + eth0, peers: near, want: "10.0.0.5"},
		{name: "the route starts at a temporary address", host: "eth0=fd00::99/64,temporary eth0=fd00::5/64", peers: "fd00::1", want: "fd00::5"},
		{name: "the servers' family", host: eth0 + "eth0=fd00::5/64", peers: "fd00::1", want: "fd00::5"},
		{name: "public, with security", host: public + "ens3=10.10.0.5/16", peers: "192.0.2.1", public: true, want: "198.51.100.7"},
		{name: "public, without", host: public + docker, peers: "192.0.2.1", want: "wait", why: "needs a gossip key and certificates"},
		{name: "public without security, beside a private one", host: public + eth0, peers: far, want: "10.0.0.5"},
		{name: "no address", peers: near, want: "wait", why: "no route to 10.0.0.1"},
		{name: "only a bridge", host: docker, peers: near, want: "wait"},
		{name: "a route that borrows the bridge's address", host: "docker0=172.17.0.1/16,bridge,gateway", peers: near, want: "wait"},
		{name: "only another network", host: vpn, peers: near, want: "wait"},
		{name: "a founder needs no route", host: vpn, peers: near, founds: true, want: "10.8.0.2"},
		{name: "but an address", host: docker, peers: near, founds: true, want: "wait"},
		{name: "an address that is not ready", host: "eth0=fd00::5/64,tentative", peers: "fd00::1", want: "wait"},
		{name: "unknown servers", host: docker + vpn + routed, peers: "?", want: "10.0.0.5"},
		{name: "unknown servers, and only a bridge", host: docker, peers: "?", want: "wait"},
	} {
		t.Run(e.name, func(t *testing.T) { e.check(t, hostaddr.Record{}) })
	}
}

func TestAHostThatHasRun(t *testing.T) {
	before := hosttest.Parse(eth0 + nat + "eth0=10.0.0.100/24,floating").List
	own, _ := before.Find(netip.MustParseAddr("10.0.0.5"))
	record := hostaddr.Record{}.At(own, before)

	for _, e := range []example{
		{name: "Docker and a VPN come", host: docker + vpn + eth0, peers: near, want: "10.0.0.5", why: "had it before"},
		{name: "a VPN takes the route", host: "wg0=10.8.0.2/24,gateway " + eth0, peers: far, want: "10.0.0.5"},
		{name: "its link is down", host: "eth0=10.0.0.5/24,down " + nat, peers: near, want: "10.0.0.5"},
		{name: "a new lease", host: nat + "eth0=10.0.0.6/24,leased", peers: near, want: "10.0.0.6"},
		{name: "a new lease, and a VPN has the route", host: "wg0=10.8.0.2/24,gateway eth0=10.0.0.6/24", peers: far, want: "10.0.0.6"},
		{name: "another network", host: docker + "eth0=10.1.0.9/24,gateway", peers: near, want: "10.1.0.9"},
		{name: "another network without a router", host: "eth0=10.1.0.9/24", peers: near, want: "10.1.0.9"},
		{name: "another network, alone", host: "eth0=10.1.0.9/24", peers: "10.0.0.5", want: "10.1.0.9"},
		{name: "another link in the servers' subnet", host: "ens3=10.50.0.9/24", peers: far, want: "10.50.0.9"},
		{name: "another link behind a router", host: "ens3=10.1.0.9/24,gateway", peers: far, want: "try 10.1.0.9"},
		{name: "another network, but the route is elsewhere", host: nat + "eth0=10.1.0.9/24", peers: near, want: "try 10.0.2.15 or 10.1.0.9"},
		{name: "a late lease", peers: near, want: "wait", why: "the host lacks 10.0.0.5"},
		{name: "a late lease, alone", want: "wait"},
		{name: "a late lease beside Docker", host: docker, peers: near, want: "wait"},
		{name: "a late lease beside Docker, alone", host: docker, want: "wait"},
		{name: "a late lease beside a VPN", host: vpn, peers: near, want: "wait"},
		{name: "a late lease beside a VPN, alone", host: vpn, want: "try 10.8.0.2"},
		{name: "a late lease beside NAT", host: nat, peers: near, want: "try 10.0.2.15"},
		{name: "a late lease beside IPv6", host: "eth0=fd00::5/64,leased", peers: near + " fd00::1", want: "try fd00::5"},
		{name: "a late lease beside a known floating address", host: "eth0=10.0.0.100/24", peers: near, want: "try 10.0.0.100"},
		{name: "a late lease beside a new floating address", host: "eth0=10.0.0.101/32", peers: near, want: "wait"},
		{name: "a public lease without security", host: "eth0=198.51.100.7/24,gateway", peers: near, want: "wait"},
		{name: "a public lease with security", host: "eth0=198.51.100.7/24,gateway", peers: near, public: true, want: "198.51.100.7"},
	} {
		t.Run(e.name, func(t *testing.T) { e.check(t, record) })
	}

	record.StandIn = netip.MustParseAddr("10.0.2.15")
	for _, e := range []example{
		{name: "a stand-in stays", host: nat, peers: near, want: "borrow 10.0.2.15"},
		{name: "until the own address is back", host: nat + eth0, peers: near, want: "10.0.0.5"},
		{name: "or a new lease comes", host: nat + "eth0=10.0.0.6/24", peers: near, want: "10.0.0.6"},
		{name: "but not for a network that leads nowhere", host: nat + "eth0=192.168.7.7/24", peers: near, want: "borrow 10.0.2.15"},
	} {
		t.Run(e.name, func(t *testing.T) { e.check(t, record) })
	}
}

func TestTheAddressOfAnEarlierRelease(t *testing.T) {
	for earlier, examples := range map[string][]example{
		"10.0.0.5/32": {
			{name: "is kept", host: "wg0=10.8.0.2/24,gateway " + eth0, peers: far, want: "10.0.0.5"},
			{name: "is waited for", host: docker + vpn, peers: near, want: "wait"},
			{name: "is replaced", host: "eth0=10.0.0.6/24", peers: near, want: "10.0.0.6"},
		},
		"10.53.53.53/32":  {{name: "is not kept on lo", host: "lo=10.53.53.53/32,lo " + routed, peers: far, want: "10.0.0.5"}},
		"172.17.0.1/32":   {{name: "is not kept on a bridge", host: docker + routed, peers: far, want: "10.0.0.5"}},
		"198.51.100.7/32": {{name: "is not kept without security", host: public, peers: far, want: "wait", why: "needs a gossip key"}},
	} {
		for _, e := range examples {
			t.Run(e.name, func(t *testing.T) { e.check(t, hostaddr.Record{Own: netip.MustParsePrefix(earlier)}) })
		}
	}
}

// Later releases must read this file.
func TestRecordFile(t *testing.T) {
	const text = `{"Own":"10.0.0.5/24","Link":"eth0","Beside":["fd00::5"],"StandIn":"10.8.0.2","Unproven":true,"Former":"10.0.0.4","Templates":["{{ GetPrivateIP }}"]}`
	want := hostaddr.Record{
		Own: netip.MustParsePrefix("10.0.0.5/24"), Link: "eth0", Beside: []netip.Addr{netip.MustParseAddr("fd00::5")},
		StandIn: netip.MustParseAddr("10.8.0.2"), Unproven: true, Former: netip.MustParseAddr("10.0.0.4"),
		Templates: []string{"{{ GetPrivateIP }}"},
	}
	dir := t.TempDir()
	if err := want.Save(dir); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(dir, "address")
	file, err := os.ReadFile(path)
	if string(file) != "crc32c d5e39014\n"+text+"\n" {
		t.Errorf("the file has %q, %v", file, err)
	}
	if got, err := hostaddr.ReadRecord(dir); !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v, %v", got, err)
	}

	if err := os.WriteFile(path, []byte(strings.Replace(string(file), "10.0.0.5", "10.0.0.6", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := hostaddr.ReadRecord(dir); err == nil {
		t.Errorf("a damaged file gives %+v", got)
	}
}
