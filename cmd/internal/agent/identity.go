package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/consensus/enroll"
)

// An enrolled agent stays out of the cluster if its host is revoked, or if its data directory is a copy of another
// host's. It keeps answering DNS, which its operator may need to repair it. consensus/enroll/DESIGN.md has the rules.

func (a *Agent) machineFile() string { return datadir.Path(a.config().DataDir, enroll.MachineFile) }

func (a *Agent) savedMachine() enroll.Machine {
	file, _ := os.ReadFile(a.machineFile()) // hosts that enrolled under an earlier release have none
	return enroll.ParseMachine(file)
}

// copyError returns an error if the data directory is known to be a copy.
func (a *Agent) copyError() error {
	evidence := a.savedMachine().CopiedTo(enroll.ThisMachine())
	if evidence == "" || !a.config().Enrolment.Renew {
		return nil
	}
	remedy := "Run `muster enroll` here, which gives it a name and a key of its own"
	if a.config().Server {
		remedy = "Empty its data directory, and run `muster enroll -node NAME` here"
	}
	return fmt.Errorf("this machine is a copy of the enrolled host %s, so it stays out of the cluster: %s. %s. If it is the only one now, delete %s, and restart the agent",
		a.config().NodeName, evidence, remedy, a.machineFile())
}

// checkCopy marks a client that is a copy. It returns an error for a server, because a copy would vote a second time.
func (a *Agent) checkCopy() error {
	err := a.copyError()
	if err == nil || a.config().Server {
		return err
	}
	a.copied = true
	a.setRefusal(err)
	return nil
}

func (a *Agent) setRefusal(err error) {
	if a.node.SetRefusal(err) && err != nil {
		a.logs.Error("this agent is out of the cluster", "component", "enrolment", "reason", err)
	}
}

// twinTimeout is how long an agent at this node's recorded address has to answer.
const twinTimeout = 800 * time.Millisecond

// checkServerTwin returns an error if this server has a twin at its last address. It must come before raft, because the copy
// of an only server would elect itself. It starts gossip if it has to ask.
func (a *Agent) checkServerTwin() error {
	last := a.savedMachine().Address
	if a.renewer == nil || !last.IsValid() || last == a.config().AdvertiseAddr || last == a.opts.FormerAddr {
		return nil
	}
	if err := a.node.LAN.Start(); err != nil {
		return err
	}
	return a.checkTwin(context.Background(), last)
}

// checkTwin returns an error if an agent with this one's name answers at an address, and records that.
func (a *Agent) checkTwin(ctx context.Context, at netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()
	if !a.node.LAN.HasTwinAt(ctx, at) {
		return nil
	}
	machine := a.savedMachine()
	machine.Twin = at.String()
	if err := a.saveMachine(machine); err != nil {
		return fmt.Errorf("an agent with the same key runs at %s, so this machine is a copy: %w", at, err)
	}
	return a.copyError()
}

func (a *Agent) saveMachine(m enroll.Machine) error {
	if m == a.savedMachine() {
		return nil
	}
	return errors.Join(atomicfile.Dir(filepath.Dir(a.machineFile())), atomicfile.Replace(a.machineFile(), m.File()))
}

// awaitOwnNode returns true when this agent may register its node. It must not move the node of an agent that still runs.
// If it finds one, it ends this agent.
func (a *Agent) awaitOwnNode(ctx context.Context) bool {
	if a.renewer == nil {
		return true
	}
	for asked, current := a.opts.FormerAddr, false; !current; { // the saved catalog counts too: a copy of a server gets no other
		select {
		case <-ctx.Done():
			return false
		case <-a.current:
			current = true
		case <-time.After(250 * time.Millisecond):
		}
		at := a.otherAddressOfNode()
		if !at.IsValid() || at == asked {
			continue
		}
		asked = at
		switch err := a.checkTwin(ctx, at); {
		case err == nil:
			continue
		case a.config().Server || a.copyError() == nil:
			a.fail(err)
		default:
			a.restart(*a.config()) // gossip cannot stop by itself, and a leave would remove the original
		}
		return false
	}
	if err := a.saveMachine(a.savedMachine().Accept(enroll.ThisMachine(), a.config().AdvertiseAddr)); err != nil {
		a.logs.Warn("cannot record which machine this is", "component", "enrolment", "error", err)
	}
	return true
}

// otherAddressOfNode returns this node's address in the catalog, if that is not the agent's, and the agent there may have
// the same key. Operators give a copy a new node ID, but a host that has just enrolled has one too.
func (a *Agent) otherAddressOfNode() netip.Addr {
	node := a.node.State.Snapshot().Node(a.config().NodeName)
	if node == nil || !catalog.EqualFold(node.ID, a.node.ID) && a.savedMachine().DoubtAbout(enroll.ThisMachine()) == "" {
		return netip.Addr{}
	}
	if at, err := netip.ParseAddr(node.Address); err == nil && at != a.config().AdvertiseAddr {
		return at
	}
	return netip.Addr{}
}

// watchRefusals reports why the servers refuse this host, and takes a revoked one out, until ctx ends.
func (a *Agent) watchRefusals(ctx context.Context) {
	enroll.RefusalWatch{
		Renewer: a.renewer, KeyFile: a.config().TLS.RPC.KeyFile, Served: a.node.IsServed, Strangers: a.node.Strangers, Refused: a.setRefusal,
		Revoked: func() {
			a.node.Revoked.Store(true)
			if a.node.Replica != nil { // it may have a quorum with other lost servers, and clients know no revocations
				a.node.Replica.Fence(a.node.Refusal())
			}
			a.recheckPeers()
			if err := a.leaveGossip(ctx); err != nil { // frees the name for a successor
				a.logs.Warn("cannot leave gossip", "component", "enrolment", "error", err)
			}
		},
	}.Run(ctx)
}
