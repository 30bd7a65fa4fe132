package agent

import (
	"context"
	"crypto/tls"
	"sync"

	"muster/consensus/enroll"
)

// leadTrust runs the leader's duties for enrolment, until ctx ends.
func (a *Agent) leadTrust(ctx context.Context) {
	log := a.logs.With("component", "enrolment")
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { a.replaceCA(ctx) })
	enroll.AbsenceWatch{Raft: a.node.Replica, Snapshot: a.node.State.Snapshot, Members: a.node.Members, Logger: log}.Run(ctx)
}

// checkCertificate returns why the peer of a connection to or from a server port is not trusted, or nil.
func (a *Agent) checkCertificate(peer tls.ConnectionState) error {
	if len(peer.PeerCertificates) == 0 { // verify_incoming is off
		return a.checkPeer(peer)
	}
	if err := a.issuer().CheckClient(a.node.State.Snapshot(), peer.PeerCertificates[0]); err != nil {
		return err
	}
	return a.checkPeer(peer)
}
