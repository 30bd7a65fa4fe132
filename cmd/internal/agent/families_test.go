package agent

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"muster/cmd/internal/config"
)

// bindTo makes an agent bind and advertise an address, and serve clients on all addresses.
func on(bind string, more func(*config.Config)) func(*config.Config) {
	return func(c *config.Config) {
		a := netip.MustParseAddr(bind)
		c.BindAddr, c.AdvertiseAddr, c.AdvertiseAddrWAN = a, a, a
		c.ClientAddrs = []netip.Addr{netip.IPv6Unspecified()}
		if more != nil {
			more(c)
		}
	}
}

func skipWithoutIPv6(t *testing.T) {
	t.Helper()
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("THIS HOST HAS NO IPv6: ", err)
	}
	_ = l.Close()
}

// Agents with IPv4 and IPv6 addresses form one cluster, and each serves both families.
func TestFamilies(t *testing.T) {
	skipWithoutIPv6(t)
	t.Parallel()
	six := setup{name: "six", dataDir: t.TempDir(), tweak: on("::1", nil)}.start(t)
	join := []string{six.node.LAN.Addr().String()}
	four := setup{name: "four", dataDir: t.TempDir(), client: true, join: join, tweak: on("127.0.0.1", nil)}.start(t)
	both := setup{name: "both", dataDir: t.TempDir(), client: true, join: join, tweak: on("127.0.0.2", func(c *config.Config) {
		c.AdvertiseIPv6 = netip.IPv6Loopback()
	})}.start(t)
	for _, a := range []*testAgent{four, both} {
		a.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80}`, 200, "")
	}
	both.want("PUT", "/v1/agent/service/register", `{"Name": "own", "Port": 80, "Address": "10.1.0.1", "TaggedAddresses": {"lan_ipv6": {"Address": "fd00::1", "Port": 80}}}`, 200, "")
	for _, a := range []*testAgent{six, four, both} {
		for name, want := range map[string]string{
			"six.node.consul": "::1", "four.node.consul": "127.0.0.1", "both.node.consul": "127.0.0.2 ::1",
			"web.service.consul": "127.0.0.1 127.0.0.2 ::1", "own.service.consul": "10.1.0.1 fd00::1", "consul.service.consul": "::1",
		} {
			a.resolves(a.name, name, want)
		}
		for _, host := range []string{"127.0.0.1", "::1"} {
			_, port, _ := net.SplitHostPort(a.Agent.http.Addrs()[0].String())
			resp, err := a.http.Get("http://" + net.JoinHostPort(host, port) + "/v1/status/leader")
			if err != nil {
				t.Errorf("%s at %s: %v", a.name, host, err)
				continue
			}
			_ = resp.Body.Close()
		}
		if log := a.log.String(); strings.Contains(log, "misconfigured") {
			t.Errorf("%s: %s", a.name, log)
		}
	}
	const want = `"TaggedAddresses":{"lan":"127.0.0.2","lan_ipv4":"127.0.0.2","lan_ipv6":"::1","wan":"127.0.0.2","wan_ipv4":"127.0.0.2"}`
	if _, body := six.call("GET", "/v1/catalog/node/both", ""); !strings.Contains(body, want) {
		t.Errorf("the catalog has %s", body)
	}
}

// The servers of a cluster restart one by one, each at an IPv6 address.
func TestServersMoveToIPv6(t *testing.T) {
	skipWithoutIPv6(t)
	notUnderRace(t)
	t.Parallel()
	c := startCluster(t, 3, 1)
	c.writeKeys("before", 5)
	for _, name := range []string{"s1", "s2", "s3"} {
		old := c.by[name]
		c.kill(old)
		delete(c.by, name)
		s := old.setup
		s.tweak = on("::1", nil)
		c.start(s)
		c.settled()
		c.await(name+" is at its new address", func() error {
			for _, s := range c.leader().node.Replica.Servers() {
				if s.ID == old.node.ID && !strings.HasPrefix(s.Address, "[::1]:") {
					return fmt.Errorf("listed at %s", s.Address)
				}
			}
			return nil
		})
		c.writeKeys(name, 5)
	}
	c.keysAre("before", 5)
	c.equal()
}
