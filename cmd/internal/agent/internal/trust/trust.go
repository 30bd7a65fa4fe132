// Package trust runs a server's part of enrolment: it commits the cluster's CA, admits hosts, and keeps the links to other
// datacenters. Package enroll has the protocol.
package trust

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// Server is a server's part of enrolment.
type Server struct {
	Node    *cluster.Node
	Replica *consensus.Replica
	Linker  *enroll.Linker
	Logger  *slog.Logger
}

// NewServer returns a Server with its linker. replaceCA begins to replace this datacenter's CA.
func NewServer(node *cluster.Node, replica *consensus.Replica, replaceCA func(context.Context) error, log *slog.Logger) *Server {
	s := &Server{Node: node, Replica: replica, Logger: log}
	s.Linker = &enroll.Linker{Raft: replica, Node: node, Certs: node.Certs, WAN: s, Dial: node.Dial, Replace: replaceCA, Logger: log}
	return s
}

// Found commits the first rows of a cluster that `muster init` has prepared, if there is one. HTTP must not be open yet,
// because anyone could bootstrap the ACLs of a cluster that has not been founded.
func (s *Server) Found() error {
	path := FoundingFile(s.Node.Config())
	if path == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), foundingTimeout)
	defer cancel()
	if err := enroll.CommitFounding(ctx, path, s.Replica, s.Node.Snapshot); err != nil {
		return fmt.Errorf("found the cluster: %w", err)
	}
	return nil
}

// Keyring holds the gossip keys of this datacenter's agents.
type Keyring interface {
	KeyringForLink(context.Context, enroll.KeyringRequest) ([]api.Keyring, error)
}

// datacenter implements [enroll.Datacenter].
type datacenter struct {
	*Server
	keyring Keyring
}

func (s datacenter) Keyring(ctx context.Context, q enroll.KeyringRequest) ([]api.Keyring, error) {
	return s.keyring.KeyringForLink(ctx, q)
}

// Serve answers hosts and other datacenters on a listener, until ctx ends. keyring serves the requests of linked datacenters.
func (s *Server) Serve(ctx context.Context, ln net.Listener, keyring Keyring) {
	server := &enroll.Server{Raft: s.Replica, Node: s.Node, Datacenter: datacenter{s, keyring}, Logger: s.Logger}
	server.Serve(ctx, ln)
}

// Lead runs the leader's duties, until ctx ends.
func (s *Server) Lead(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	if s.Node.WAN != nil && s.Node.Certs != nil {
		work.Go(func() { s.Linker.Run(ctx) })
	}
	work.Go(func() {
		enroll.Replacer{Raft: s.Replica, Node: s.Node, Behind: s.Linker.Behind, Logger: s.Logger}.Run(ctx)
	})
	enroll.AbsenceWatch{Raft: s.Replica, Snapshot: s.Node.Snapshot, Members: s.Node.Members, Logger: s.Logger}.Run(ctx)
}

// FoundingFile returns the path of the file from `muster init`, or "" if this agent founds no cluster.
func FoundingFile(cfg *config.Config) string {
	path := datadir.Path(cfg.DataDir, enroll.FoundingFile)
	if _, err := os.Stat(path); err != nil || !cfg.Server {
		return ""
	}
	return path
}

// foundingTimeout is how long a single server may take to elect itself and commit the first rows.
const foundingTimeout = time.Minute

// LeadEnrolment takes the leadership from servers that have not enrolled, until ctx ends. Only an enrolled leader can
// commit the CA, and knows the settings for other hosts. self is this agent's HTTP API.
func (s *Server) LeadEnrolment(ctx context.Context, self http.Handler) {
	log, failures := s.Logger, throttle.Log{Interval: time.Minute}
	for wait.Sleep(ctx, 250*time.Millisecond) == nil {
		var err error
		leader, known := s.Node.LAN.Member(s.Node.ServerNamed(s.Replica.Leader()))
		if path := FoundingFile(s.Node.Config()); path != "" && s.Node.IsLeader() {
			err = enroll.CommitFounding(ctx, path, s.Replica, s.Node.State.Snapshot)
		} else if known && leader.Tags[enroll.Tag] == "" {
			err = s.takeLeadership(ctx, self)
		}
		if err != nil && ctx.Err() == nil && failures.Allow() {
			log.Warn("other hosts cannot enroll yet, trying again", "error", err)
		}
	}
}

func (s *Server) takeLeadership(ctx context.Context, self http.Handler) error {
	c, err := client.New(client.Config{Via: self})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.TransferLeader(ctx, s.Node.ID, ""); err != nil {
		return fmt.Errorf("this server must lead, so run `muster operator raft transfer-leader -id %s`: %w", s.Node.ID, err)
	}
	return nil
}

// Settings returns what a new host needs to join.
func (s datacenter) Settings() enroll.Cluster {
	cfg := s.Node.Config()
	c := enroll.Cluster{Datacenter: cfg.Datacenter, Domain: cfg.DNS.Domain, ACL: cfg.ACL.Mode().String(), GossipKeys: s.Node.LAN.Keys()}
	if c.Step, c.PlainGossip = cfg.Enrolment.Step, !cfg.Gossip.VerifyIncoming; s.Node.Certs == nil {
		c.Step = enroll.Open
	}
	members, _ := s.Node.AdmittedMembers()
	for _, m := range members {
		if m.Server && m.Status == gossip.Alive {
			c.Join = append(c.Join, netip.AddrPortFrom(m.Addr, m.Port).String())
		}
	}
	slices.Sort(c.Join)
	return c
}

// LiveServer returns the IP address of the live server with a name, or "".
func (s datacenter) LiveServer(node string) string {
	members, _ := s.Node.AdmittedMembers()
	for _, m := range members {
		if m.Server && m.Status == gossip.Alive && catalog.EqualFold(m.Name, node) {
			return m.RPC.Addr().String()
		}
	}
	return ""
}

// WatchRevocations calls recheck to abort the connections of hosts when they are revoked, until ctx ends.
func (s *Server) WatchRevocations(ctx context.Context, recheck func()) {
	for {
		changed := s.Node.State.Snapshot().TrustChanged()
		recheck()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// WANMembers returns the WAN pool, and a channel that closes when it changes. The pool is empty where it is off, and
// without certificates, which a link needs.
func (s *Server) WANMembers() ([]gossip.Member, <-chan struct{}) {
	if s.Node.WAN == nil || s.Node.Certs == nil || s.Node.Certs.Own() == nil {
		return nil, nil
	}
	changed := s.Node.WAN.Changed() // before the read, so that no change is missed
	return s.Node.WAN.Members(), changed
}

// JoinWAN implements [enroll.WAN].
func (s *Server) JoinWAN(ctx context.Context, addrs []string) error {
	_, err := s.Node.WAN.Join(ctx, addrs)
	return err
}

// WANGossip returns the keys of the WAN pool, and the addresses of this datacenter's servers in it.
func (s datacenter) WANGossip() (keys [][]byte, addrs []string) {
	if s.Node.WAN == nil {
		return s.Node.LAN.Keys(), nil
	}
	members, _ := s.WANMembers()
	for _, m := range members {
		if m.Status == gossip.Alive && catalog.EqualFold(m.Datacenter, s.Node.Config().Datacenter) {
			addrs = append(addrs, netip.AddrPortFrom(m.Addr, m.Port).String())
		}
	}
	return s.Node.WAN.Keys(), addrs
}
