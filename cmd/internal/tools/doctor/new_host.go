package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"muster/cmd/internal/config"
	"muster/cmd/internal/image"
)

// setUpRemedy begins with the agent's start, because a crashed agent whose files are outside the package's directories
// looks exactly like a new host.
const setUpRemedy = "start it, or choose another agent with -http-addr; with -config-dir, doctor also checks its configuration. " +
	"If this host is not set up yet, `sudo muster init` starts a cluster, and `sudo muster enroll` joins one"

// imageRemedy is for a container that runs nothing but doctor.
const imageRemedy = "run doctor in the agent's container, as with `docker exec`, or choose an agent with -http-addr"

// isNewHost reports whether no agent runs, and the package's directories have neither a role nor data.
func (c *agentInfo) isNewHost() bool {
	if c.DefaultDir == "" || !isRefused(c.agentErr) {
		return false
	}
	if !isEmptyDir(filepath.Join(c.HostRoot, config.PackageDataDir)) {
		return false
	}

	cfg := c.asService
	if cfg == nil {
		return isEmptyDir(c.DefaultDir)
	}
	return cfg.DataDir == config.PackageDataDir && !cfg.Server && !cfg.Enrolment.Renew && len(cfg.Gossip.LAN.Join) == 0
}

// isEmptyDir is also true for a missing directory, but not for one that this user may not read.
func isEmptyDir(path string) bool {
	entries, err := os.ReadDir(path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return len(entries) == 0
}

// adviseSetUp names the first steps, and drops the checks that have nothing to look at yet.
func adviseSetUp(found []Finding) []Finding {
	remedy := setUpRemedy
	if image.Runs(os.Getenv) {
		remedy = imageRemedy
	}

	for i := range found {
		if found[i].Check == "agent" {
			found[i].Remedy = remedy
		}
	}
	return slices.DeleteFunc(found, func(f Finding) bool { return f.Level == Skip })
}
