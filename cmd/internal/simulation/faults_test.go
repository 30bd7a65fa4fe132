package simulation

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/cmd/internal/simulation/plan"
)

// each applies a change to the named hosts that it fits, and reports whether there was one.
func (c *cluster) each(names string, fits func(*host) bool, change func(*host)) bool {
	hosts := slices.DeleteFunc(c.named(names), func(h *host) bool { return !fits(h) })
	for _, h := range hosts {
		change(h)
		c.disturbed()
	}
	return len(hosts) > 0
}

func (c *cluster) start(s plan.Step) bool {
	return c.each(s.At, func(h *host) bool { return h.agent == nil }, c.startAgent)
}

func (c *cluster) stop(s plan.Step) bool {
	fits := func(h *host) bool { return h.agent != nil || s.Do == "power-cut" && h.powered }
	return c.each(s.At, fits, func(h *host) { c.stopAgent(h, s.Do) })
}

// bounce restarts an agent. A settled client is back before anybody may take it for dead.
func (c *cluster) bounce(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil {
		return false
	}
	if h.Server || !c.world.Settled(h.Label) || !c.world.AllCurrent() {
		c.stopAgent(h, s.Value)
		c.startAgent(h)
		return true
	}
	c.terminate(h, s.Value)
	time.Sleep(250 * time.Millisecond) // as the systemd unit waits
	c.launch(h)
	c.world.Bounced(h.Label)
	c.registered(h)
	c.disturbed()
	return true
}

// typo restarts an agent while its service files are cut off, and a new one has a misspelt key. No answer may change.
func (c *cluster) typo(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil {
		return false
	}
	added := filepath.Join(h.configDir(), "typo.json")
	must(os.WriteFile(added, []byte(`{"service": {"name": "web", "id": "typo", "prot": 80}}`), 0o600))
	defer func() { must(os.Remove(added)) }()
	for id := range h.files {
		path := filepath.Join(h.configDir(), id+".json")
		text, err := os.ReadFile(path)
		must(err)
		must(os.WriteFile(path, text[:len(text)/2], 0o600))
		defer func() { must(os.WriteFile(path, text, 0o600)) }()
	}
	return c.bounce(s)
}

// loseSettings restarts an agent whose settings a full disk has emptied. No answer may change, and no door may open.
//
// Each life of an agent has its own data directory here, so an enrolled host's accepted settings name certificates that
// are gone.
func (c *cluster) loseSettings(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || c.Enrolled || !c.world.Settled(h.Label) || !c.world.AllCurrent() {
		return false
	}

	path := filepath.Join(h.configDir(), "host.json")
	text := readFile(path)
	must(os.WriteFile(path, nil, 0o600))
	h.wrongSettings = true
	c.bounce(s)

	must(os.WriteFile(path, []byte(text), 0o600))
	h.wrongSettings = false
	if _, err := h.agent.Reload(); err != nil {
		broken("a corrected file can be reloaded", "%s: %v", h.Label, err)
	}
	return true
}

func (c *cluster) pause(s plan.Step) bool {
	return c.each(s.At, (*host).answers, func(h *host) {
		h.paused = true
		h.process.Pause()
		h.delay.Stop()
	})
}

func (c *cluster) resume(plan.Step) bool {
	return c.each("all", func(h *host) bool { return h.paused }, func(h *host) {
		h.paused = false
		h.process.Resume()
		h.delay.Resume()
	})
}

func (c *cluster) breakDisk(s plan.Step) bool {
	return c.each(s.At, func(h *host) bool { return h.agent != nil && h.Server }, func(h *host) { h.disk.set(s.Value) })
}

func (c *cluster) repairDisks(plan.Step) bool {
	return c.each("all", func(h *host) bool { return h.disk.fault() != "" }, func(h *host) { h.disk.set("") })
}

// dropRule is a firewall rule. A zero port and an empty protocol match all.
type dropRule struct {
	from, to []netip.Addr
	port     uint16
	protocol string
	fromPort uint16
}

func addrsOf(hosts []*host) (out []netip.Addr) {
	for _, h := range hosts {
		out = append(out, h.addr)
	}
	return out
}

func (c *cluster) partition(s plan.Step) bool {
	inside := addrsOf(c.named(s.At))
	outside := slices.DeleteFunc(append(addrsOf(c.hosts), recursorAddr.Addr()), func(a netip.Addr) bool { return slices.Contains(inside, a) })
	if s.To != "" {
		outside = addrsOf(c.named(s.To))
	}
	c.drops = append(c.drops, dropRule{from: inside, to: outside}, dropRule{from: outside, to: inside})
	return c.applyFaults()
}

func (c *cluster) drop(s plan.Step) bool {
	from, to, port := addrsOf(c.named(s.At)), addrsOf(c.named(s.To)), uint16(s.Port)
	c.drops = append(c.drops, dropRule{from: from, to: to, port: port, protocol: s.Name})
	if s.Value == "replies" {
		c.drops = append(c.drops, dropRule{from: to, to: from, fromPort: port, protocol: s.Name})
	}
	return c.applyFaults()
}

func (c *cluster) degrade(s plan.Step) bool {
	switch s.Do {
	case "loss":
		c.faults.Loss = float64(s.Size) / 100
	case "resets":
		c.faults.Resets = float64(s.Size) / 100
	default:
		c.faults.Delay = time.Duration(s.Time)
	}
	return c.applyFaults()
}

func (c *cluster) networkWorks() bool {
	return c.drops == nil && c.faults.Loss+c.faults.Resets == 0 && c.faults.Delay == 0
}

func (c *cluster) repairNetwork(plan.Step) bool {
	if c.networkWorks() {
		return false
	}
	c.drops, c.faults.Loss, c.faults.Resets, c.faults.Delay = nil, 0, 0, 0
	return c.applyFaults()
}

func (c *cluster) applyFaults() bool {
	rules := slices.Clone(c.drops)
	c.faults.Blocks = func(protocol string, from, to netip.AddrPort) bool {
		return slices.ContainsFunc(rules, func(r dropRule) bool {
			return (r.port == 0 || r.port == to.Port()) && (r.protocol == "" || r.protocol == protocol) &&
				(r.fromPort == 0 || r.fromPort == from.Port()) &&
				slices.Contains(r.from, from.Addr()) && slices.Contains(r.to, to.Addr())
		})
	}
	c.net.SetFaults(c.faults)
	c.disturbed()
	return true
}

func (c *cluster) promise(s plan.Step) bool {
	c.world.Promise(time.Duration(s.Time))
	return true
}
