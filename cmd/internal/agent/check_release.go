package agent

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/consensus/leader/maxlevel"
)

// checkRelease returns an error if this release cannot take the place of an older one in its cluster.
func checkRelease(cfg *config.Config) error {
	if cfg.DataDir == "" {
		return nil
	}
	if err := checkMaxLevel(cfg); err != nil {
		return err
	}

	var old []string
	for _, m := range gossip.SavedMembers(datadir.Path(cfg.DataDir, "gossip")) {
		if m.Server && m.Remembered && m.TooOld() {
			old = append(old, m.Name)
		}
	}

	// Only an agent that runs keeps its saved members current. One that was stopped for the upgrade has the servers on
	// its list as they were before.
	if len(old) == 0 || !isRunning(cfg) {
		return nil
	}

	slices.Sort(old)
	return fmt.Errorf("the agent would get no updates, because these servers run a release that is too old for this one: %s. To upgrade, %s",
		strings.Join(old, ", "), catalog.TooOldRemedy)
}

// checkMaxLevel returns an error if a server is meant to stay below the lowest level of this release.
func checkMaxLevel(cfg *config.Config) error {
	if !cfg.Server {
		return nil
	}

	// A server that runs forgets its limit when the level rises. While it remembers a low one, the other servers are still
	// at that level, whatever the files say, and would exchange no raft traffic with this release.
	remembered := maxlevel.Start{Dir: cfg.DataDir}
	if err := remembered.Check(); err != nil && isRunning(cfg) {
		return err
	}

	return maxlevel.Start{Dir: cfg.DataDir, Setting: cfg.MaxLevel}.Check()
}

// isRunning reports whether something listens on the agent's gossip port.
func isRunning(cfg *config.Config) bool {
	conn, err := net.DialTimeout("tcp", cfg.SerfLANListen().String(), time.Second)
	if err != nil {
		return false
	}

	_ = conn.Close() // nothing was sent
	return true
}
