package agent

import (
	"context"
	"crypto/tls"
	"net/netip"
	"sync"

	"muster/catalog"
	"muster/catalog/state"
	"muster/cmd/internal/agent/internal/apibackend"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// buildEnrolment returns the backend of the enrolment API. On a server it also builds the linker, which that backend
// and the keyring use.
func (a *Agent) buildEnrolment(operator *apibackend.Operator) *apibackend.Enrolment {
	e := &apibackend.Enrolment{Operator: operator, Logger: a.logs.With("component", "enrolment")}
	if a.node.Replica == nil {
		return e
	}
	operator.Linker = &enroll.Linker{
		Raft: a.node.Replica, Snapshot: a.node.State.Snapshot, Issuer: a.issuer, Members: a.wanMembers, Dial: a.dial, Logger: e.Logger,
		Own: func() *tls.Certificate { return a.certs.rpc.Own() },
		Join: func(ctx context.Context, addrs []string) error {
			_, err := a.node.WAN.Join(ctx, addrs)
			return err
		},
		Replace: func(ctx context.Context) error {
			_, err := e.ReplaceCA(ctx)
			return err
		},
	}
	return e
}

// leadTrust runs the leader's duties for enrolment, until ctx ends.
func (a *Agent) leadTrust(ctx context.Context) {
	log, linker := a.logs.With("component", "enrolment"), a.reporter.Operator.Linker
	var work sync.WaitGroup
	defer work.Wait()
	if a.node.WAN != nil && a.certs.rpc != nil {
		work.Go(func() { linker.Run(ctx) })
	}
	work.Go(func() {
		enroll.Replacer{Raft: a.node.Replica, Snapshot: a.node.State.Snapshot, Members: a.node.Members, Behind: linker.Behind, Logger: log}.Run(ctx)
	})
	enroll.AbsenceWatch{Raft: a.node.Replica, Snapshot: a.node.State.Snapshot, Members: a.node.Members, Logger: log}.Run(ctx)
}

// wanMembers returns the WAN pool, and a channel that closes when it changes. The pool is empty where it is off, and
// without certificates, which a link needs.
func (a *Agent) wanMembers() ([]gossip.Member, <-chan struct{}) {
	if a.node.WAN == nil || a.certs.rpc == nil || a.certs.rpc.Own() == nil {
		return nil, nil
	}
	changed := a.node.WAN.Changed() // before the read, so that no change is missed
	return a.node.WAN.Members(), changed
}

// wanForEnrolment returns what a server needs to answer other datacenters.
func (a *Agent) wanForEnrolment() enroll.WAN {
	return enroll.WAN{Keyring: a.reporter.Operator.KeyringForLink, Gossip: func() (keys [][]byte, addrs []string) {
		members, _ := a.wanMembers()
		for _, m := range members {
			if m.Status == gossip.Alive && catalog.EqualFold(m.Datacenter, a.config().Datacenter) {
				addrs = append(addrs, netip.AddrPortFrom(m.Addr, m.Port).String())
			}
		}
		if a.node.WAN == nil {
			return a.node.LAN.Keys(), nil
		}
		return a.node.WAN.Keys(), addrs
	}}
}

// portTLS returns the TLS policy for connections to and from server ports.
func (a *Agent) portTLS() enroll.Port {
	return enroll.Port{Store: a.certs.rpc, Issuer: a.issuer, Snapshot: func() *state.Snapshot { return a.node.State.Snapshot() }} // the state is built later
}

// checkCertificate returns why the peer of a connection to or from a server port is not trusted, or nil.
func (a *Agent) checkCertificate(peer tls.ConnectionState) error {
	if len(peer.PeerCertificates) == 0 { // verify_incoming is off
		return a.checkPeer(peer)
	}
	snap := a.node.State.Snapshot()
	if linked, err := a.issuer().CheckLinked(snap.Trust(), peer.PeerCertificates); linked || err != nil {
		return err
	}
	if err := a.issuer().CheckClient(snap, peer.PeerCertificates[0]); err != nil {
		return err
	}
	return a.checkPeer(peer)
}

// secretFor returns the token for this agent's own requests to a datacenter. A linked one needs only the certificate.
// It does not get the agent's token, with which it could write here.
func (a *Agent) secretFor(dc string) string {
	if a.node.State.Snapshot().Trust().Link(dc) != nil {
		return string(a.enforcer.Tokens().Replication)
	}
	return a.enforcer.Secret(dc)
}
