package agent

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

func TestJudgeDatacenter(t *testing.T) {
	members := []gossip.Member{
		{Datacenter: "dc2", Status: gossip.Alive}, {Datacenter: "DC2", Status: gossip.Failed}, {Datacenter: "dc2", Status: gossip.Left}, {Datacenter: "dc3", Status: gossip.Alive},
	}
	for _, tc := range []struct {
		name   string
		copied view.Status
		began  time.Duration // ago
		lost   time.Duration // ago; 0: it is in reach
		age    string
	}{
		{"current", view.Status{Ready: true, Index: 7, Age: time.Second}, time.Hour, 0, "1s"},
		{"stale", view.Status{Ready: true, Index: 7, Age: time.Minute}, time.Hour, time.Minute, "1m0s"},
		{"older than this agent", view.Status{Ready: true, Index: 7, Age: time.Hour}, time.Second, time.Hour, "1h0m0s"},
		{"not heard of yet", view.Status{}, time.Second, 0, ""},
		{"never heard of", view.Status{}, time.Hour, time.Hour, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := judgeDatacenter("dc2", members, tc.copied, 5*time.Second, time.Now().Add(-tc.began))
			if got.Servers != 2 || got.Alive != 1 || got.CopyIndex != tc.copied.Index || got.CopyAge != tc.age || (got.LostSince != nil) != (tc.lost > 0) {
				t.Fatalf("%+v", got)
			}
			if tc.lost > 0 && time.Since(*got.LostSince).Round(10*time.Second) != tc.lost.Round(10*time.Second) {
				t.Errorf("lost since %v", got.LostSince)
			}
		})
	}
}

// Servers and clients tell that a datacenter is lost, and how old their copy is.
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
