package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/wait"
	"muster/consensus/gossip"
)

const (
	// originalTimeout is how long the agent that the catalog names has to answer.
	originalTimeout = 800 * time.Millisecond
	// askAgainAfter is how long its silence counts. The catalog shows a move by then, so a moved host waits only once.
	askAgainAfter = 3 * time.Second
	// catalogTimeout is how long the first registration waits for a current catalog.
	catalogTimeout = 2 * time.Second
	// leaderTime is how long the leader may take to give a node back to the agent that gossip has admitted.
	leaderTime = 2 * time.Second
	// takeOverAfter is how long the original must be dead or gone. A restart of its agent takes less.
	takeOverAfter = 10 * time.Second
)

// CloneWatch finds out whether a client without enrolment has the node ID of another agent that still runs.
//
// A copy of a data directory looks like a host that was renamed or has moved: the catalog has its ID with another name or
// address. The only difference is that the original still answers there. If both registered, they would take the node
// from each other several times a second.
//
// Only one goroutine at a time may use a CloneWatch.
type CloneWatch struct {
	Node       *Node
	FormerAddr netip.Addr      // that this process has advertised before; no original can be there
	Current    <-chan struct{} // closed when the catalog has caught up with the cluster

	registers bool      // Check has allowed a registration
	silent    place     // where nobody answered last
	silentAt  time.Time // and when
}

// place is the name and address of a node.
type place struct {
	name string
	addr netip.Addr
}

// CheckSaved returns an error if the catalog that this agent has now shows that it is a clone. It needs no server.
func (w *CloneWatch) CheckSaved(ctx context.Context) error {
	owner, found := w.otherOwner()
	if !found || (owner == w.silent && time.Since(w.silentAt) < askAgainAfter) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, originalTimeout)
	defer cancel()
	if w.Node.LAN.HasOriginalAt(ctx, owner.name, owner.addr) {
		return w.cloneError(owner)
	}

	w.silent = owner
	w.silentAt = time.Now()
	return nil
}

// Check returns an error if this agent must leave its node to another one. Call it before each registration.
func (w *CloneWatch) Check(ctx context.Context) error {
	if !w.registers {
		select {
		case <-ctx.Done():
		case <-w.Current:
		case <-time.After(catalogTimeout):
		}

		err := w.CheckSaved(ctx)
		w.registers = err == nil
		return err
	}

	// Both have registered, for example because a network fault hid one from the other. Only one may give up, so the
	// leader decides: it writes the name and address of the one that is its member in gossip.
	for began := time.Now(); ; {
		changed := w.Node.Snapshot().NodeIndex(w.Node.Config().NodeName).Changed
		err := w.CheckSaved(ctx)
		left := leaderTime - time.Since(began)
		if err == nil || left <= 0 || wait.SleepOrWake(ctx, left, changed) != nil {
			return err
		}
	}
}

// AwaitVacancy returns true when the servers have had no live node with this agent's ID for a while, or false if ctx ends.
func (w *CloneWatch) AwaitVacancy(ctx context.Context) bool {
	for taken := time.Now(); time.Since(taken) < takeOverAfter; {
		if wait.Sleep(ctx, time.Second) != nil {
			return false
		}

		owner, found := w.otherOwner()
		lives := found && w.Node.Snapshot().NodeCondition(owner.name) != health.Dead
		if lives || !w.Node.IsServed() {
			taken = time.Now()
		}
	}
	return true
}

// otherOwner returns where the catalog has this agent's node, if that is not here.
func (w *CloneWatch) otherOwner() (owner place, found bool) {
	node := w.Node.Snapshot().NodeByID(w.Node.ID)
	if node == nil {
		return place{}, false
	}
	addr, err := netip.ParseAddr(node.Address)
	if err != nil { // no agent has written this row
		return place{}, false
	}

	cfg := w.Node.Config()
	ownAddr := addr == cfg.AdvertiseAddr || addr == w.FormerAddr
	if ownAddr && catalog.EqualFold(node.Name, cfg.NodeName) {
		return place{}, false
	}
	return place{node.Name, addr}, true
}

func (w *CloneWatch) cloneError(owner place) error {
	cfg := w.Node.Config()
	remedy := "delete " + filepath.Join(cfg.DataDir, "node-id")
	if cfg.NodeID != "" {
		remedy = "set another node_id"
	}
	if catalog.EqualFold(owner.name, cfg.NodeName) {
		remedy += ", set another node_name"
	}

	return fmt.Errorf("the agent %s at %s runs with the same node id, so one host is a clone, and this one registers nothing. "+
		"To run both, %s, and restart this agent. If this host replaces the other, stop that one", owner.name, owner.addr, remedy)
}

// takenError returns an error while an agent finds no server, because gossip refuses its name or ID. A clone ends up there
// if its saved catalog lacks the original, as after a leave.
//
// The error has the whole remedy. Such an agent cannot check a token, so with ACLs, its readiness is all that doctor sees.
func (n *Node) takenError() error {
	if n.IsServed() || !errors.Is(n.LAN.JoinError(), gossip.ErrNameTaken) {
		return nil
	}
	if met, _ := n.LAN.Met(); met { // the refusal is out of date
		return nil
	}

	return fmt.Errorf("this agent cannot join, because another one runs with its name or node id, as the log shows: %s",
		gossip.TakenRemedy(n.Config().Server))
}
