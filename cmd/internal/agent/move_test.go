package agent

import (
	"log/slog"
	"net/netip"
	"testing"

	"muster/cmd/internal/agent/internal/address"
)

// An agent without its address leaves the answers and says why. It does not end an operator's maintenance.
func TestStranded(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": `{"service": {"name": "web", "address": "192.0.2.1"}}`})
	set := func(gone netip.Addr, answer, checks string) {
		t.Helper()
		if err := (address.Node{Cluster: a.node, Store: a.store}).SetStranded(gone); err != nil {
			t.Fatal(err)
		}
		a.resolves("the answer follows the address", "web.service.consul", answer)
		a.shows("/v1/agent/checks", 200, checks)
	}
	gone, back := netip.MustParseAddr("10.0.0.5"), netip.Addr{}
	set(back, "192.0.2.1", "{}")
	set(gone, "", "the host has lost the address 10.0.0.5")
	set(back, "192.0.2.1", "{}")
	a.want("PUT", "/v1/agent/maintenance?enable=true&reason=repair", "", 200, "")
	set(gone, "", "repair")
	set(back, "", "repair")
	a.want("PUT", "/v1/agent/maintenance?enable=true&reason=the+host+has+lost+the+address+twice", "", 200, "")
	set(back, "", "twice")
}

// Releases up to 0.2.0 saved an agent's address only in its catalog.
func TestPublishedAddr(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		c.awaitEqualCatalogs()

		for _, a := range c.running() {
			cfg := a.config()
			if err := a.Close(); err != nil {
				t.Fatal(err)
			}
			if got := PublishedAddr(slog.Default(), false)(cfg); got != cfg.AdvertiseAddr {
				t.Errorf("%s had %v, want %v", cfg.NodeName, got, cfg.AdvertiseAddr)
			}
			if got := PublishedAddr(slog.Default(), true)(cfg); got.IsValid() == cfg.Server {
				t.Errorf("agent -check finds %v at %s: it must read a client's copy, and leave a server's log alone", got, cfg.NodeName)
			}
		}
	})
}
