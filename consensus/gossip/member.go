package gossip

import (
	"net/netip"
	"time"
)

// Status is the state of a member.
type Status string

// The statuses.
const (
	Alive   Status = "alive"
	Leaving Status = "leaving" // recorded as leaving, but still answers
	Left    Status = "left"    // left on purpose, or removed by ForceLeave
	Failed  Status = "failed"  // stopped answering without a leave
)

// Member is this agent's view of one agent.
type Member struct {
	Name       string // NODE, or NODE.DATACENTER in the WAN pool
	ID         string // node ID; lasts as long as the data directory
	Run        uint64 // increases with each start of the agent, also under another name
	Addr       netip.Addr
	Port       uint16 // gossip port
	Status     Status
	Since      time.Time // when this agent saw Status change
	Server     bool
	Datacenter string
	RPC        netip.AddrPort    // server port; invalid for clients
	Build      string            // version of the program
	Protocol   uint8             // version of the protocol between agents
	Level      int               // newest catalog level that it supports
	Expect     int               // bootstrap_expect; 0 if not set
	Tags       map[string]string // read-only; may be nil
	Encryption Encryption
	Mismatch   Mismatch // set if it counts as failed, but runs with other encryption settings
	// Remembered means that the member is known only from disk. Its status is that of the last run, and is corrected
	// within seconds of the start.
	Remembered bool
}
