// Package identity keeps an enrolled agent out of the cluster if its host is revoked, or if its data directory is a copy
// of another host's. A client keeps answering DNS, which its operator may need to repair it. consensus/enroll/DESIGN.md has
// the rules.
package identity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/consensus/enroll"
)

// Host is an agent that has enrolled.
type Host struct {
	Node       *cluster.Node
	Renewer    *enroll.Renewer
	FormerAddr netip.Addr // that this process advertised before it moved; zero: none
	Logger     *slog.Logger
}

func machineFile(cfg *config.Config) string { return datadir.Path(cfg.DataDir, enroll.MachineFile) }

func savedMachine(cfg *config.Config) enroll.Machine {
	file, _ := os.ReadFile(machineFile(cfg)) // hosts that enrolled with the release of level 4 have none
	return enroll.ParseMachine(file)
}

// CopyError returns an error if the data directory is known to be a copy.
func CopyError(cfg *config.Config) error {
	evidence := savedMachine(cfg).CopiedTo(enroll.ThisMachine())
	if evidence == "" || !cfg.Enrolment.Renew {
		return nil
	}
	remedy := "Run `muster enroll` here, which gives it a name and a key of its own"
	if cfg.Server {
		remedy = "Empty its data directory, and run `muster enroll -node NAME` here"
	}
	return fmt.Errorf("this machine is a copy of the enrolled host %s, so it stays out of the cluster: %s. %s. If it is the only one now, delete %s, and restart the agent",
		cfg.NodeName, evidence, remedy, machineFile(cfg))
}

// twinTimeout is how long an agent at this node's recorded address has to answer.
const twinTimeout = 800 * time.Millisecond

// CheckServerTwin returns an error if this server has a twin at its last address. It must come before raft, because the copy
// of an only server would elect itself. It starts gossip if it has to ask.
func (h *Host) CheckServerTwin() error {
	last := savedMachine(h.Node.Config()).Address
	if !last.IsValid() || last == h.Node.Config().AdvertiseAddr || last == h.FormerAddr {
		return nil
	}
	if err := h.Node.LAN.Start(); err != nil {
		return err
	}
	return h.checkTwin(context.Background(), last)
}

// checkTwin returns an error if an agent with this one's name answers at an address, and records that.
func (h *Host) checkTwin(ctx context.Context, at netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()
	if !h.Node.LAN.HasTwinAt(ctx, at) {
		return nil
	}
	machine := savedMachine(h.Node.Config())
	machine.Twin = at.String()
	if err := h.saveMachine(machine); err != nil {
		return fmt.Errorf("an agent with the same key runs at %s, so this machine is a copy: %w", at, err)
	}
	return CopyError(h.Node.Config())
}

func (h *Host) saveMachine(m enroll.Machine) error {
	if m == savedMachine(h.Node.Config()) {
		return nil
	}
	return errors.Join(atomicfile.Dir(filepath.Dir(machineFile(h.Node.Config()))), atomicfile.Replace(machineFile(h.Node.Config()), m.File()))
}

// ErrRestart means that a client has found that it is a copy. It must start again to stay out: gossip cannot stop by
// itself, and a leave would remove the original.
var ErrRestart = errors.New("this agent is a copy, and must restart")

// AwaitOwnNode returns nil when this agent may register its node. It must not move the node of an agent that still runs.
// If it finds one, the error is [ErrRestart], or why this agent must stop. current is closed when the catalog is.
func (h *Host) AwaitOwnNode(ctx context.Context, current <-chan struct{}) error {
	for asked, last := h.FormerAddr, false; !last; { // the saved catalog counts too: a copy of a server gets no other
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-current:
			last = true
		case <-time.After(250 * time.Millisecond):
		}
		at := h.otherAddressOfNode()
		if !at.IsValid() || at == asked {
			continue
		}
		asked = at
		switch err := h.checkTwin(ctx, at); {
		case err == nil:
		case h.Node.Config().Server || CopyError(h.Node.Config()) == nil:
			return err
		default:
			return ErrRestart
		}
	}
	cfg := h.Node.Config()
	if err := h.saveMachine(savedMachine(cfg).Accept(enroll.ThisMachine(), cfg.AdvertiseAddr)); err != nil {
		h.Logger.Warn("cannot record which machine this is", "error", err)
	}
	return nil
}

// otherAddressOfNode returns this node's address in the catalog, if that is not the agent's, and the agent there may have
// the same key. Operators give a copy a new node ID, but a host that has just enrolled has one too.
func (h *Host) otherAddressOfNode() netip.Addr {
	node := h.Node.State.Snapshot().Node(h.Node.Config().NodeName)
	if node == nil || !catalog.EqualFold(node.ID, h.Node.ID) && savedMachine(h.Node.Config()).DoubtAbout(enroll.ThisMachine()) == "" {
		return netip.Addr{}
	}
	if at, err := netip.ParseAddr(node.Address); err == nil && at != h.Node.Config().AdvertiseAddr {
		return at
	}
	return netip.Addr{}
}

// WatchRefusals reports why the servers refuse this host, until ctx ends. It takes a revoked host out, and calls
// disconnect to abort its connections.
func (h *Host) WatchRefusals(ctx context.Context, disconnect func()) {
	n := h.Node
	enroll.RefusalWatch{Renewer: h.Renewer, KeyFile: n.Config().TLS.RPC.KeyFile, Node: n, Refusal: n.Refusal}.Run(ctx)
	if !n.Refusal.Revoked() {
		return
	}
	n.Revoke(n.Refusal.Err())
	disconnect()
	if err := n.LeaveGossip(ctx, h.Logger); err != nil { // frees the name for a successor
		h.Logger.Warn("cannot leave gossip", "error", err)
	}
}
