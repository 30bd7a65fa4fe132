package enroll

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
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// Place is where, and as what, an enrolled agent runs.
type Place struct {
	Name        string // of the node
	Server      bool
	Addr        netip.Addr // advertised
	MachineFile string     // the path of [MachineFile]
}

// Identity keeps an enrolled agent out of the cluster if its data directory is a copy of another host's.
type Identity struct {
	Place
	ID         string     // of the node
	FormerAddr netip.Addr // that this process advertised before it moved; zero: none
	LAN        *gossip.Pool
	Snapshot   func() *state.Snapshot
	Logger     *slog.Logger
}

func (p Place) savedMachine() Machine {
	file, _ := os.ReadFile(p.MachineFile) // hosts that enrolled with the release of level 4 have none
	return ParseMachine(file)
}

// CopyError returns an error if the data directory is known to be a copy.
func (p Place) CopyError() error {
	evidence := p.savedMachine().CopiedTo(ThisMachine())
	if evidence == "" {
		return nil
	}
	remedy := "Run `muster enroll` here, which gives it a name and a key of its own"
	if p.Server {
		remedy = "Empty its data directory, and run `muster enroll -node NAME` here"
	}
	return fmt.Errorf("this machine is a copy of the enrolled host %s, so it stays out of the cluster: %s. %s. If it is the only one now, delete %s, and restart the agent",
		p.Name, evidence, remedy, p.MachineFile)
}

// twinTimeout is how long an agent at this node's recorded address has to answer.
const twinTimeout = 800 * time.Millisecond

// CheckServerTwin returns an error if this server has a twin at its last address. It must come before raft, because the copy
// of an only server would elect itself. It starts gossip if it has to ask.
func (h *Identity) CheckServerTwin() error {
	last := h.savedMachine().Address
	if !last.IsValid() || last == h.Addr || last == h.FormerAddr {
		return nil
	}
	if err := h.LAN.Start(); err != nil {
		return err
	}
	return h.checkTwin(context.Background(), last)
}

// checkTwin returns an error if an agent with this one's name answers at an address, and records that.
func (h *Identity) checkTwin(ctx context.Context, at netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()
	if !h.LAN.HasTwinAt(ctx, at) {
		return nil
	}
	machine := h.savedMachine()
	machine.Twin = at.String()
	if err := h.saveMachine(machine); err != nil {
		return fmt.Errorf("an agent with the same key runs at %s, so this machine is a copy: %w", at, err)
	}
	return h.CopyError()
}

func (h *Identity) saveMachine(m Machine) error {
	if m == h.savedMachine() {
		return nil
	}
	return errors.Join(atomicfile.Dir(filepath.Dir(h.MachineFile)), atomicfile.Replace(h.MachineFile, m.File()))
}

// ErrRestart means that a client has found that it is a copy. It must start again to stay out: gossip cannot stop by
// itself, and a leave would remove the original.
var ErrRestart = errors.New("this agent is a copy, and must restart")

// AwaitOwnNode returns nil when this agent may register its node. It must not move the node of an agent that still runs.
// If it finds one, the error is [ErrRestart], or why this agent must stop. current is closed when the catalog is.
func (h *Identity) AwaitOwnNode(ctx context.Context, current <-chan struct{}) error {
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
		case h.Server || h.CopyError() == nil:
			return err
		default:
			return ErrRestart
		}
	}
	if err := h.saveMachine(h.savedMachine().Accept(ThisMachine(), h.Addr)); err != nil {
		h.Logger.Warn("cannot record which machine this is", "error", err)
	}
	return nil
}

// otherAddressOfNode returns this node's address in the catalog, if that is not the agent's, and the agent there may have
// the same key. Operators give a copy a new node ID, but a host that has just enrolled has one too.
func (h *Identity) otherAddressOfNode() netip.Addr {
	node := h.Snapshot().Node(h.Name)
	if node == nil || !catalog.EqualFold(node.ID, h.ID) && h.savedMachine().DoubtAbout(ThisMachine()) == "" {
		return netip.Addr{}
	}
	if at, err := netip.ParseAddr(node.Address); err == nil && at != h.Addr {
		return at
	}
	return netip.Addr{}
}
