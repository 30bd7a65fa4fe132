package agent

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// buildRenewer builds the renewer of an enrolled agent's certificates.
func (a *Agent) buildRenewer(cfg *config.Config) (err error) {
	if !cfg.Enrolment.Renew {
		return nil
	}
	a.renewer, err = enroll.NewRenewer(enroll.RenewerConfig{
		Store: a.certs.rpc, CAFile: cfg.TLS.RPC.CAFile, CertFile: cfg.TLS.RPC.CertFile, Files: &a.reloadMu, Installed: a.recheckPeers,
		Issuer: a.issuer, Snapshot: a.node.State.Snapshot, Members: a.node.Members, Servers: a.node.ServerAddrs, Dial: a.dial,
		Logger: a.logs.With("component", "enrolment"),
	})
	a.tags.Renewer, a.node.Renewer = a.renewer, a.renewer
	return err
}

func (a *Agent) issuer() enroll.Issuer { return a.config().Issuer() }

// checkPeer refuses revoked hosts. On an enrolled agent it also refuses certificates of a CA that has been replaced
// since the handshake began.
func (a *Agent) checkPeer(peer tls.ConnectionState) error {
	if len(peer.PeerCertificates) == 0 { // verify_incoming is off
		return nil
	}
	if a.node.Revoked.Load() {
		return a.node.Refusal()
	}
	if a.config().Enrolment.Renew {
		if err := a.certs.rpc.CheckIssuer(peer.PeerCertificates); err != nil {
			return err
		}
	}
	return enroll.CheckPeer(a.node.State.Snapshot(), peer.PeerCertificates[0])
}

// foundingFile returns the path of the file from `muster init`, or "" if this agent founds no cluster.
func foundingFile(cfg *config.Config) string {
	path := datadir.Path(cfg.DataDir, enroll.FoundingFile)
	if _, err := os.Stat(path); err != nil || !cfg.Server {
		return ""
	}
	return path
}

// foundingTimeout is how long a single server may take to elect itself and commit the first rows.
const foundingTimeout = time.Minute

// startEnrolment starts renewal, and on a server the enrolment of others. Gossip must be running. HTTP must not be
// open yet, because anyone could bootstrap the ACLs of a cluster that has not been founded.
func (a *Agent) startEnrolment() error {
	if a.config().Server && a.config().Enrolment.Step == enroll.Accepts { // its cluster is open anyway, and DNS must not wait
		a.background("enrolment in place", a.leadEnrolment)
	} else if path := foundingFile(a.config()); path != "" {
		ctx, cancel := context.WithTimeout(context.Background(), foundingTimeout)
		defer cancel()
		if err := enroll.CommitFounding(ctx, path, a.node.Replica, a.node.State.Snapshot); err != nil {
			return fmt.Errorf("found the cluster: %w", err)
		}
	}
	if a.renewer != nil {
		a.background("renewal", a.renewer.Run)
	}
	if a.renewer != nil && !a.copied {
		a.background("refusals", a.watchRefusals)
	}
	if a.node.Replica == nil {
		return nil
	}
	server := &enroll.Server{
		Raft: a.node.Replica, Snapshot: a.node.State.Snapshot, Issuer: a.issuer, Cluster: a.settingsForHosts, LiveServer: a.liveServer,
		Servers: a.node.ServerAddrs, WAN: a.wanForEnrolment(), Logger: a.logs.With("component", "enrolment"),
	}
	a.background("enrolment", func(ctx context.Context) { server.Serve(ctx, a.enrolmentPort) })
	a.background("revocations", a.watchRevocations)
	return nil
}

// leadEnrolment takes the leadership from servers that have not enrolled, until ctx ends. Only an enrolled leader can
// commit the CA, and knows the settings for other hosts.
func (a *Agent) leadEnrolment(ctx context.Context) {
	log, failures := a.logs.With("component", "enrolment"), throttle.Log{Interval: time.Minute}
	for wait.Sleep(ctx, 250*time.Millisecond) == nil {
		var err error
		leader, known := a.node.LAN.Member(a.node.ServerNamed(a.node.Replica.Leader()))
		if path := foundingFile(a.config()); path != "" && a.node.IsLeader() {
			err = enroll.CommitFounding(ctx, path, a.node.Replica, a.node.State.Snapshot)
		} else if known && leader.Tags[enroll.Tag] == "" {
			err = a.takeLeadership(ctx)
		}
		if err != nil && ctx.Err() == nil && failures.Allow() {
			log.Warn("other hosts cannot enroll yet, trying again", "error", err)
		}
	}
}

func (a *Agent) takeLeadership(ctx context.Context) error {
	self, err := a.selfClient("")
	if err != nil {
		return err
	}
	defer self.Close()
	if err := self.TransferLeader(ctx, a.node.ID, ""); err != nil {
		return fmt.Errorf("this server must lead, so run `muster operator raft transfer-leader -id %s`: %w", a.node.ID, err)
	}
	return nil
}

// settingsForHosts returns what a new host needs to join.
func (a *Agent) settingsForHosts() enroll.Cluster {
	cfg := a.config()
	c := enroll.Cluster{Datacenter: cfg.Datacenter, Domain: cfg.DNS.Domain, ACL: cfg.ACL.Mode().String(), GossipKeys: a.node.LAN.Keys()}
	if c.Step, c.PlainGossip = cfg.Enrolment.Step, !cfg.Gossip.VerifyIncoming; a.certs.rpc == nil {
		c.Step = enroll.Open
	}
	members, _ := a.admittedMembers()
	for _, m := range members {
		if m.Server && m.Status == gossip.Alive {
			c.Join = append(c.Join, netip.AddrPortFrom(m.Addr, m.Port).String())
		}
	}
	slices.Sort(c.Join)
	return c
}

// liveServer returns the IP address of the live server with a name, or "".
func (a *Agent) liveServer(node string) string {
	members, _ := a.admittedMembers()
	for _, m := range members {
		if m.Server && m.Status == gossip.Alive && catalog.EqualFold(m.Name, node) {
			return m.RPC.Addr().String()
		}
	}
	return ""
}

// watchRevocations aborts the connections of hosts when they are revoked, until ctx ends.
func (a *Agent) watchRevocations(ctx context.Context) {
	for {
		changed := a.node.State.Snapshot().TrustChanged()
		a.recheckPeers()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// admittedMembers returns the members for the leader. A revoked host counts as having left, although it can still
// gossip. So the leader removes its node and its services, and keeps it out of raft.
func (a *Agent) admittedMembers() ([]gossip.Member, <-chan struct{}) {
	members, changed := a.node.Members()
	if snap := a.node.State.Snapshot(); snap.Trust() != nil {
		for i := range members {
			if _, revoked := snap.HostNamed(members[i].Name); revoked {
				members[i].Status = gossip.Left
			}
		}
	}
	return members, changed
}
