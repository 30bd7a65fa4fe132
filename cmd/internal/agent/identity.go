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

// awaitOwnNode returns true when this agent may register its node. It must not move the node of an agent that still runs.
// If it finds one, it records that, and ends this agent.
func (a *Agent) awaitOwnNode(ctx context.Context) bool {
	if a.renewer == nil {
		return true
	}
	twin, asked := netip.Addr{}, a.opts.FormerAddr
	for current := false; !current && !twin.IsValid(); { // the saved catalog counts too: a copy of a server gets no other
		select {
		case <-ctx.Done():
			return false
		case <-a.current:
			current = true
		case <-time.After(250 * time.Millisecond):
		}
		if at := a.otherAddressOfNode(); at.IsValid() && at != asked {
			within, cancel := context.WithTimeout(ctx, twinTimeout)
			if asked = at; a.node.LAN.HasTwinAt(within, at) {
				twin = at
			}
			cancel()
		}
	}
	machine := a.savedMachine()
	if twin.IsValid() {
		machine.Twin = twin.String()
	} else if !asked.IsValid() { // after a move, a difference remains a reason for doubt
		machine = enroll.ThisMachine()
	}
	var err error
	if machine != a.savedMachine() {
		err = errors.Join(atomicfile.Dir(filepath.Dir(a.machineFile())), atomicfile.Replace(a.machineFile(), machine.File()))
	}
	switch {
	case twin.IsValid() && err != nil:
		a.fail(fmt.Errorf("an agent with the same key runs at %s, so this machine is a copy: %w", twin, err))
	case twin.IsValid() && a.config().Server:
		a.fail(a.copyError())
	case twin.IsValid():
		a.restart(*a.config()) // gossip cannot stop by itself, and a leave would remove the original
	case err != nil:
		a.logs.Warn("cannot record which machine this is", "component", "enrolment", "error", err)
	}
	return !twin.IsValid()
}

// otherAddressOfNode returns this node's address in the catalog, if that is not the agent's, and the agent there may have
// the same key. Operators give a copy a new node ID, but a host that has just enrolled has one too.
func (a *Agent) otherAddressOfNode() netip.Addr {
	node := a.node.State.Snapshot().Node(a.config().NodeName)
	if node == nil || !catalog.EqualFold(node.ID, a.node.ID) && len(a.savedMachine().Differences(enroll.ThisMachine())) == 0 {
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
