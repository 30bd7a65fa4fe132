package simulation

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The step here follows "Keep clusters apart" in reference/by-hand.md, and "Rehearse a recovery" in fix/recovery.md.

// callTime is enough for each agent to call a dead member again.
const callTime = 45 * time.Second

// reuseAddress cuts the power of a host, and gives its address to another cluster. To the model the host is just dead, so
// anything that the other cluster says in its place is a wrong answer.
func (c *cluster) reuseAddress(s plan.Step) bool {
	dead := c.answering(s.At)
	if dead == nil || dead.Datacenter != model.Home || !c.audited {
		return false
	}
	if dead.Server && (!c.votersKnown || len(c.named("servers")) < 3) {
		return false
	}

	c.observe(firstJoinTime)
	if slices.ContainsFunc(c.hosts, func(h *host) bool { return h.Server && h.answers() && h.isStillJoining() }) {
		return false
	}

	heir := c.newStranger(dead.addr, dead.machine)
	if c.Enrolled {
		c.copyBackups(dead, heir)
	}
	c.stopAgent(dead, "power-cut")
	c.observe(time.Duration(s.Time))

	defer c.switchOff(heir)
	size := 1
	if c.Enrolled {
		c.rehearse(heir)
	} else {
		first := c.startStranger()
		defer c.switchOff(first)

		c.launchStranger(heir, object{"server": dead.Server, "retry_join": []string{first.Address}})
		size++
	}
	c.world.ServicesRun(dead.Label) // a gossip port that accepts connections earns a silent agent its grace period
	c.observe(callTime)

	members := parsed[[]struct{ Name string }](heir.insist("GET", "/v1/agent/members", ""))
	if len(members) != size {
		broken("two clusters stay two", "the one at the address of %s has the members %v", dead.Label, members)
	}
	return true
}

// copyBackups puts a snapshot and the gossip keys from a running host on another.
func (c *cluster) copyBackups(from, to *host) {
	snapshot := from.insist("GET", "/v1/snapshot", "")
	must(os.WriteFile(filepath.Join(to.dir, "backup.snap"), []byte(snapshot.body), 0o600))
	must(os.WriteFile(filepath.Join(to.dir, "keyring.json"), []byte(readFile(from.dataDir(), "gossip", "keyring.json")), 0o600))
}

// rehearse recovers the cluster from those backups on a spare host, while the original runs.
func (c *cluster) rehearse(h *host) {
	keys := filepath.Join(h.dir, "keyring.json")
	c.setUp(h, "", "init", "-snapshot", filepath.Join(h.dir, "backup.snap"), "-gossip-key-file", keys)

	if readFile(h.dataDir(), "gossip", "keyring.json") == readFile(keys) {
		broken("a rehearsal makes a separate copy", "%s has the original's gossip key", h.Label)
	}
	c.launch(h)
}
