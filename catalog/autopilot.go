package catalog

import "time"

// Autopilot configures how the leader manages the servers. It is replicated, so every leader behaves alike. The names
// are Consul's.
type Autopilot struct {
	// CleanupDeadServers removes a failed server once a healthy one has replaced it.
	CleanupDeadServers bool `key:"cleanup_dead_servers"`
	// LastContactThreshold is how long a server may go without leader contact and still count as healthy.
	LastContactThreshold time.Duration `key:"last_contact_threshold" least:"1ms"`
	// MaxTrailingLogs is how many log entries a server may lag and still count as healthy.
	MaxTrailingLogs uint64 `key:"max_trailing_logs"`
	// MinQuorum is the number of voters that cleanup always leaves. 0 means no limit.
	MinQuorum uint `key:"min_quorum"`
	// ServerStabilizationTime is how long a new server must be healthy before it votes.
	ServerStabilizationTime time.Duration `key:"server_stabilization_time" least:"0s"`
	// CreateIndex and ModifyIndex are raft indexes. They are 0 while the defaults apply.
	CreateIndex, ModifyIndex uint64
}

// DefaultAutopilot returns the settings that apply until an operator changes them.
func DefaultAutopilot() Autopilot {
	return Autopilot{
		CleanupDeadServers:      true,
		LastContactThreshold:    200 * time.Millisecond,
		MaxTrailingLogs:         250,
		ServerStabilizationTime: 10 * time.Second,
	}
}

// SetAutopilot replaces the autopilot settings. The indexes in Config are ignored. With CAS, the stored ModifyIndex
// must equal Index (0 if never set), or the Result is not OK.
type SetAutopilot struct {
	Config Autopilot
	CAS    bool   `json:",omitempty"`
	Index  uint64 `json:",omitempty"`
}

func applySetAutopilot(t *tx, c *SetAutopilot) (Result, error) {
	if c.Config.LastContactThreshold < 0 || c.Config.ServerStabilizationTime < 0 {
		return Result{}, Errorf(Invalid, "autopilot: LastContactThreshold %v and ServerStabilizationTime %v must not be negative",
			c.Config.LastContactThreshold, c.Config.ServerStabilizationTime)
	}
	var old Autopilot
	if t.autopilot != nil {
		old = *t.autopilot
	}
	if c.CAS && old.ModifyIndex != c.Index {
		return Result{}, nil
	}
	next := c.Config
	next.CreateIndex, next.ModifyIndex = t.index, t.index
	if t.autopilot != nil {
		next.CreateIndex = old.CreateIndex
	}
	t.autopilot = &next
	t.notify(watchAutopilot())
	return Result{OK: true}, nil
}

// Autopilot returns the autopilot settings, or the defaults if they were never set.
func (s *Snapshot) Autopilot() (Autopilot, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resRestored)), Changed: s.watch(watchAutopilot())}
	if s.autopilot == nil {
		return DefaultAutopilot(), m
	}
	m.Index = max(m.Index, s.autopilot.ModifyIndex)
	return *s.autopilot, m
}
