package agent

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/config"
)

// Servers and clients report a lost datacenter and the age of their copy.
func TestLostDatacenterIsTold(t *testing.T) {
	t.Parallel()
	n := newTestNetwork()
	s := setup{dc: "dc1", tweak: func(cfg *config.Config) { cfg.DNS.StaleAfter = time.Second }}
	dc1 := s.startCluster(t, n, 1, 1)
	s.dc = "dc2"
	dc2 := s.startCluster(t, n, 1, 0)
	dc1.joinWAN(dc2)
	dc2.external("web", "192.0.2.2")
	state := func(a *testAgent) string {
		_, body := a.call("GET", "/v1/agent/self", "")
		var self api.AgentSelf
		if err := json.Unmarshal([]byte(body), &self); err != nil {
			return err.Error()
		}
		at, known := self.Datacenters["dc2"]
		return fmt.Sprintf("known=%t copy=%t lost=%t", known, at.CopyIndex > 0, at.LostSince != nil)
	}
	for _, a := range dc1.running() {
		a.resolves("at "+a.name, "web.service.dc2.consul", "192.0.2.2")
		eventually(t, a.name+" reaches it", "known=true copy=true lost=false", func() string { return state(a) })
	}
	n.set(func(from, to string) bool { return strings.HasSuffix(from, ".dc2") != strings.HasSuffix(to, ".dc2") })
	for _, a := range dc1.running() {
		eventually(t, a.name+" has lost it", "known=true copy=true lost=true", func() string { return state(a) })
		if _, text := a.call("GET", "/v1/agent/metrics?format=prometheus", ""); !strings.Contains(text, `muster_datacenter_age_seconds{datacenter="dc1"} 0`) ||
			!strings.Contains(text, `muster_datacenter_age_seconds{datacenter="dc2"} `) {
			t.Errorf("%s has no metric of it", a.name)
		}
	}
}
