package agent

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/contrib/testkit/testwait"
)

// startPool starts the gossip of an agent whose release has a level.
func startPool(t *testing.T, cfg gossip.Config) *gossip.Pool {
	t.Helper()
	cfg.ID = "id-of-" + cfg.Name
	cfg.Datacenter = "dc1"
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")

	pool, err := gossip.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pool.Close() })

	if err := pool.Start(); err != nil {
		t.Fatal(err)
	}
	return pool
}

func TestCheckRefusesARestartAmongOldServers(t *testing.T) {
	scenario(t)
	dataDir := t.TempDir()
	saved := filepath.Join(dataDir, "gossip")
	if err := os.Mkdir(saved, 0o700); err != nil {
		t.Fatal(err)
	}

	client := startPool(t, gossip.Config{Name: "c1", Level: catalog.MinLevel - 1, Dir: saved})
	for _, other := range []gossip.Config{
		{Name: "old-server", Level: catalog.MinLevel - 1, Server: true, RPCPort: 8300},
		{Name: "new-server", Level: catalog.MinLevel, Server: true, RPCPort: 8300},
		{Name: "old-client", Level: catalog.MinLevel - 1},
	} {
		if _, err := client.Join(t.Context(), []string{startPool(t, other).Addr().String()}); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Until(t, "the members to be saved", func() bool { return len(gossip.SavedMembers(saved)) == 3 })

	cfg := &config.Config{}
	cfg.DataDir = dataDir
	cfg.BindAddr = client.Addr().Addr()
	cfg.Ports.SerfLAN = int(client.Addr().Port())

	if err := checkRelease(cfg); err == nil || !strings.Contains(err.Error(), ": old-server. ") {
		t.Errorf("while the agent runs: got %v, want an error that names only the old server", err)
	}

	cfg.Ports.SerfLAN = freshPort(t) // nothing listens there, as after a stop
	if err := checkRelease(cfg); err != nil {
		t.Errorf("in a cold upgrade: %v", err)
	}
}

func TestCheckRefusesARememberedLowLevel(t *testing.T) {
	scenario(t)
	running := int(startPool(t, gossip.Config{Name: "s1", Level: catalog.MinLevel}).Addr().Port())

	for _, c := range []struct {
		name     string
		port     int
		maxLevel int
		refused  bool
	}{
		{"the key is deleted", freshPort(t), 0, true},
		{"the key is raised for a cold upgrade", freshPort(t), catalog.MinLevel, false},
		{"the key is raised, but the running cluster has not risen", running, catalog.MinLevel, true},
	} {
		cfg := &config.Config{Origin: &config.Origin{}}
		cfg.DataDir = t.TempDir()
		cfg.Server = true
		cfg.MaxLevel = c.maxLevel
		cfg.BindAddr = netip.MustParseAddr("127.0.0.1")
		cfg.Ports.SerfLAN = c.port
		if err := os.WriteFile(filepath.Join(cfg.DataDir, "kept-level.9"), nil, 0o600); err != nil {
			t.Fatal(err)
		}

		err := CheckRestart(cfg)
		if refused := err != nil && strings.Contains(err.Error(), "max_level of 9, which is too low"); refused != c.refused {
			t.Errorf("%s: got %v, want refused=%t", c.name, err, c.refused)
		}
	}
}
