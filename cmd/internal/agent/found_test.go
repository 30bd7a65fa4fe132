package agent

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/cmd/internal/config"
)

// A cluster of one server grows with copies of its configuration, and the first server returns without its disk.
// Neither creates a second cluster. A server that finds nobody still bootstraps alone.
func TestCopiedConfigurationMakesNoSecondCluster(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	server := func(name string) *testAgent {
		return c.start(setup{name: name, expect: 1, dataDir: t.TempDir(), tweak: func(cfg *config.Config) {
			cfg.Autopilot.ServerStabilizationTime = 50 * time.Millisecond
		}})
	}
	first := server("s1")
	c.writeKeys("k", 5)
	c.votes(server("s2"))
	c.votes(server("s3"))
	c.settled()
	eventually(t, "the rules in use", strconv.Itoa(catalog.Level), func() string { return first.reporter.Stats()["catalog"]["level"] })

	c.kill(first)
	c.votes(c.wipe(first))
	c.settled()
	c.keysAre("k", 5)
	c.equal()

	nobody := first.node.LAN.Addr().String()
	for _, a := range c.running() {
		c.kill(a)
	}
	alone := setup{name: "s4", expect: 1, dataDir: t.TempDir(), join: []string{nobody}}.start(t)
	await(t, "a cluster of its own", func() error { _, err := agree([]*testAgent{alone}); return err })
	if log := alone.log.String(); strings.Count(log, "new cluster bootstrapped") != 1 {
		t.Errorf("want one new cluster in %s", log)
	}
}
