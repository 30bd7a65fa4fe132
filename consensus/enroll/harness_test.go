package enroll

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/consensus/clock"
	"muster/consensus/gossip"
	"muster/consensus/transport"
	"muster/contrib/testkit/memnet"
)

const serverAddr = "10.0.0.1:8300"

// firstServerID is what gossip lists as the ID of each cluster's server.
const firstServerID = "id-of-s1"

// cluster is a founded cluster of one server, with a real server port on a virtual network. Use it within synctest.
type cluster struct {
	t        testing.TB
	network  *memnet.Network
	addr     string // of the server
	state    *state.State
	issuer   Issuer
	clock    *clock.Common // of the server
	founding Founding
	first    *host // the server
	mux      *transport.Mux
	dial     Dial // from another machine
	follower atomic.Bool
	isHeir   atomic.Bool  // the server is not the one that gossip lists at its address
	resumed  atomic.Bool  // the last peer that the server has checked came with a TLS session
	step     atomic.Int64 // the server's Step
	mu       sync.Mutex   // held while a command is applied
}

// host is an enrolled machine with its files.
type host struct {
	key   crypto.Signer
	token string
	store *certs.Store
	cfg   certs.Config
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newKey() (crypto.Signer, []byte) {
	key, text, err := certs.NewKey()
	return must(key, err), text
}

func newCluster(t testing.TB) *cluster {
	network := memnet.New(1)
	other := network.AddHost(netip.MustParseAddr("10.0.0.2")).Start()
	c := (&cluster{t: t, network: network, dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
		return other.Dial(ctx, new(net.Dialer), network, addr)
	}}).sibling("dc1", serverAddr)
	key, keyPEM := newKey()
	c.start(must(c.issuer.Found("s1", key, serverAddr)), key, keyPEM)
	return c
}

// sibling returns a cluster on the same network that has not started yet.
func (c *cluster) sibling(datacenter, addr string) *cluster {
	return &cluster{t: c.t, network: c.network, dial: c.dial, addr: addr, clock: among(), state: state.New(), issuer: Issuer{Config: DefaultConfig(), Datacenter: datacenter, Domain: "consul."}}
}

func (c *cluster) port(h *host) Port {
	return Port{Store: h.store, Snapshot: c.state.Snapshot, Issuer: func() Issuer { return c.issuer }}
}

// checkPeer is what an agent checks after a handshake.
func (c *cluster) checkPeer(s tls.ConnectionState) error {
	snap, chain := c.state.Snapshot(), s.PeerCertificates
	if linked, err := c.issuer.CheckLinked(snap.Trust(), chain); linked || err != nil {
		return err
	}
	return cmp.Or(c.issuer.CheckClient(snap, chain[0]), CheckPeer(snap, chain[0]))
}

// start starts the first server.
func (c *cluster) start(f Founding, key crypto.Signer, keyPEM []byte) {
	t, server := c.t, c.network.AddHost(netip.MustParseAddrPort(c.addr).Addr()).Start()
	c.founding = f
	c.apply(&command.SetLevel{Level: catalog.Level})
	path := filepath.Join(t.TempDir(), FoundingFile)
	c.check(os.WriteFile(path, c.founding.File, 0o600))
	c.check(CommitFounding(t.Context(), path, c, c.state.Snapshot))
	if _, err := os.Stat(path); err == nil {
		t.Error("the founding file, which holds the CA's key, is still there")
	}
	c.first = c.install(key, keyPEM, Grant{Certificates: c.founding.Certificates, Token: c.founding.Token})
	c.mux = must(transport.Listen(transport.Config{Addr: c.addr, Network: server, TLS: c.port(c.first), CheckPeer: func(s tls.ConnectionState) error {
		c.resumed.Store(s.DidResume)
		if len(c.state.Snapshot().Trust().Links) == 0 { // with links, the tests rely on Port alone
			return cmp.Or(c.first.store.CheckIssuerOf(s), c.checkPeer(s))
		}
		return c.checkPeer(s)
	}}))
	s := c.server(c, nil)
	port, rpc := c.mux.Layer(transport.ProtoEnroll), c.mux.Layer(transport.ProtoRPC)
	c.mux.Start()
	c.run(func(ctx context.Context) { s.Serve(ctx, port) })
	c.run(func(context.Context) {
		for conn, err := rpc.Accept(); err == nil; conn, err = rpc.Accept() {
			_, _ = conn.Write([]byte{1}) // tells the peer that it was admitted
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				conn.Close()
			}()
		}
	})
	t.Cleanup(func() { c.mux.Close() })
}

// server returns a server with the cluster's state, which knows the given other servers.
func (c *cluster) server(raft Raft, others []string) *Server {
	return &Server{
		Raft: raft, Node: fakeNode{cluster: c, own: c.state, servers: others}, Datacenter: c, Clock: c.clock, Keyring: c.Keyring, Logger: slog.New(slog.DiscardHandler),
	}
}

// fakeNode is an agent of a cluster.
type fakeNode struct {
	cluster *cluster
	own     *state.State
	servers []string
	members func() []gossip.Member // nil: only s1, which has the newest generation
}

func (n fakeNode) Snapshot() *state.Snapshot { return n.own.Snapshot() }
func (n fakeNode) Issuer() Issuer            { return n.cluster.issuer }
func (n fakeNode) ServerAddrs() []string     { return n.servers }

func (n fakeNode) ServerIDAt(string, string) string { return firstServerID }

func (n fakeNode) Members() ([]gossip.Member, <-chan struct{}) {
	if n.members != nil {
		return n.members(), nil
	}
	changed := n.cluster.state.Snapshot().TrustChanged()
	return []gossip.Member{member("s1", n.cluster.state.Snapshot().Trust().Generation)}, changed
}

// node returns a server of the cluster that sees the given members.
func (c *cluster) node(members func() []gossip.Member) fakeNode {
	return fakeNode{cluster: c, own: c.state, members: members}
}

func (c *cluster) Settings() Cluster {
	return Cluster{Datacenter: "dc1", GossipKeys: [][]byte{{1}}, Step: Step(c.step.Load())}
}

func (c *cluster) LiveServer(node string) string {
	return map[string]string{"s1": "10.0.0.1", "s2": "10.0.0.2"}[node]
}

func (c *cluster) Knows(id string) bool { return id == firstServerID && !c.isHeir.Load() }

func (c *cluster) WANGossip() ([][]byte, []string) { return [][]byte{{1}}, nil }

func (c *cluster) Keyring(context.Context, KeyringRequest) ([]api.Keyring, error) { return nil, nil }

// follower is a server that does not lead.
type follower struct {
	Raft
	leader string
	knows  []string
}

func (f follower) IsLeader() bool { return false }
func (f follower) Leader() string { return f.leader }

// addFollower starts a follower at a host:port.
func (c *cluster) addFollower(addr string, f follower) {
	machine := c.network.AddHost(netip.MustParseAddrPort(addr).Addr()).Start()
	mux := must(transport.Listen(transport.Config{Addr: addr, Network: machine, TLS: c.first.store}))
	port := mux.Layer(transport.ProtoEnroll)
	mux.Start()
	c.run(func(ctx context.Context) { c.server(f, f.knows).Serve(ctx, port) })
	c.t.Cleanup(func() { mux.Close() })
}

// run runs f until the test ends.
func (c *cluster) run(f func(context.Context)) {
	var work sync.WaitGroup
	work.Go(func() { f(c.t.Context()) })
	c.t.Cleanup(func() {
		c.mux.Close()
		work.Wait()
	})
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// refused fails the test unless the error contains a text.
func (c *cluster) refused(err error, want string) {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		c.t.Fatalf("got the error %v, want %q", err, want)
	}
}

func (c *cluster) IsLeader() bool { return !c.follower.Load() }
func (c *cluster) Leader() string { return "" }

// Apply passes the command through its encoding, as raft does.
func (c *cluster) Apply(_ context.Context, cmd command.Command) (command.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Apply(c.state.Applied()+1, must(command.Decode(must(command.Encode(cmd)))))
}

func (c *cluster) apply(cmd command.Command) {
	c.t.Helper()
	_, err := c.Apply(c.t.Context(), cmd)
	c.check(err)
}

// invite creates an invitation that is valid for an hour.
func (c *cluster) invite(i enrolment.Invitation) Ticket {
	i.Created = time.Now().UTC()
	i.Expires = i.Created.Add(time.Hour)
	ticket := must(Invite(&i, c.state.Snapshot().Trust(), c.issuer.ServerName(), []string{serverAddr}))
	c.apply(&command.ChangeEnrolment{Invite: &i})
	return must(ParseTicket(ticket.Text()))
}

func (c *cluster) enroll(node string, t Ticket) (*host, error) {
	key, keyPEM := newKey()
	g, err := Host{Node: node, Key: key, Dial: c.dial}.Enroll(c.t.Context(), t)
	if err != nil {
		return nil, err
	}
	return c.install(key, keyPEM, g), nil
}

func (c *cluster) install(key crypto.Signer, keyPEM []byte, g Grant) *host {
	dir := c.t.TempDir()
	cfg := certs.Config{
		CAFile: dir + "/ca.pem", CertFile: dir + "/agent.pem", KeyFile: dir + "/key.pem", VerifyIncoming: true, VerifyServerHostname: true, Datacenter: c.issuer.Datacenter, Domain: "consul",
	}
	for path, data := range map[string][]byte{cfg.CAFile: g.Certificates.CAFile(), cfg.CertFile: []byte(g.Certificates.Cert), cfg.KeyFile: keyPEM} {
		c.check(os.WriteFile(path, data, 0o600))
	}
	return &host{key: key, token: g.Token, cfg: cfg, store: must(certs.New(cfg))}
}

// renewer returns a host's renewer. It knows the state only on the server, and sees the server's generation in gossip.
func (c *cluster) renewer(h *host) *Renewer {
	cfg := RenewerConfig{
		Store: h.store, CAFile: h.cfg.CAFile, CertFile: h.cfg.CertFile, Files: new(sync.Mutex), Installed: func() {},
		Node:      fakeNode{cluster: c, own: state.New(), servers: []string{serverAddr}},
		HasLeader: c.IsLeader, Clock: among(), Dial: c.dial, Logger: slog.New(slog.DiscardHandler),
	}
	if h == c.first {
		cfg.Node, cfg.Installed = c.node(nil), c.mux.Recheck
		cfg.Addr = c.addr
		cfg.Clock = c.clock
	}
	return must(NewRenewer(cfg))
}

func (c *cluster) renew(h *host) error {
	return c.renewer(h).renew(c.t.Context(), h.store.Own().Leaf, 0, true)
}

// connect opens an ordinary connection to the server port, and waits until the server has admitted it.
func (c *cluster) connect(h *host) (net.Conn, error) { return c.connectWith(h.store) }

func (c *cluster) connectWith(policy transport.TLS) (net.Conn, error) {
	d := transport.NewDialer(transport.Config{TLS: policy, Dial: c.dial})
	c.t.Cleanup(func() { d.Close() })
	conn, err := d.Dial(serverAddr, time.Second)
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return conn, err
}

func (c *cluster) admits(h *host) bool {
	_, err := c.connect(h)
	return err == nil
}

func (c *cluster) snapshot() []byte {
	var b bytes.Buffer
	c.check(c.state.Snapshot().Persist(&b))
	return b.Bytes()
}

// restore restores a snapshot as a leader does, and then reloads the state as a restart does.
func (c *cluster) restore(saved []byte) {
	var merged bytes.Buffer
	index := must(state.Inspect(bytes.NewReader(saved), nil)).Index
	c.check(c.state.Snapshot().CarryEnrolment(&merged, bytes.NewReader(saved), index))
	c.check(c.state.RestoreAs(&merged, c.state.Applied()+100, c.state.Snapshot().Ancestry()))
	c.check(c.state.Restore(bytes.NewReader(c.snapshot())))
}
