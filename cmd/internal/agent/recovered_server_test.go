package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/cmd/internal/config"
)

// The client only suspects the lost servers, so they still outnumber the survivor. The survivor cannot confirm the suspicion,
// because it has not heard of them since its restart.
func TestAClientFindsARecoveredServerBeforeGossipDoes(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		patient := func(cfg *config.Config) { cfg.Gossip.LAN.Timing.SuspicionMult = 60 }
		c := setup{tweak: patient}.startCluster(t, 3, 1)
		client, survivor := c.by["c1"], c.by["s1"]
		client.put("/v1/kv/before", "1")

		for _, a := range c.servers() {
			c.kill(a)
		}
		t.split("s2", "s3")
		time.Sleep(30 * time.Second)

		peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, survivor.node.ID, survivor.server().addr)
		if err := os.WriteFile(filepath.Join(survivor.dataDir, "raft", "peers.json"), []byte(peers), 0o600); err != nil {
			t.Fatal(err)
		}
		c.restartInPlace(survivor).put("/v1/kv/recovered", "1")

		began := time.Now()
		client.want("PUT", "/v1/kv/after", "1", http.StatusOK, "true")
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("the first write takes %s", took)
		}
	})
}
