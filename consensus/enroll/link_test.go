package enroll

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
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
	"muster/consensus/certs"
	"muster/consensus/gossip"
	"muster/consensus/transport"
)

// settle is enough time for a replacement of the CA, and for all links to follow.
const settle = 2 * maxLinkPause

// world is a WAN pool of datacenters with one server each. The first is dc1.
type world struct {
	mu       sync.Mutex
	sites    []*site
	networks int
}

// site is a datacenter whose leader runs its duties.
type site struct {
	*cluster
	linker *Linker
	cut    atomic.Bool // gossip between it and the others fails
}

func newWorld(c *cluster) (*world, *site) {
	w := &world{}
	return w, w.add(c)
}

func (w *world) add(c *cluster) *site {
	s, log := &site{cluster: c}, slog.New(slog.DiscardHandler)
	s.linker = &Linker{
		Raft: c, Node: c.node(nil), Certs: c.first.store, WAN: siteWAN{w, s}, Dial: c.dial, Logger: log,
		Replace: func(ctx context.Context) error {
			_, err := c.Apply(ctx, &command.ChangeEnrolment{SetTrust: c.state.Snapshot().Trust().Replace(must(NewAuthority()))})
			return err
		},
	}
	w.mu.Lock()
	w.sites = append(w.sites, s)
	w.mu.Unlock()
	renewer := c.renewer(c.first)
	c.run(renewer.Run)
	c.run(s.linker.Run)
	c.run(Replacer{Raft: c, Behind: s.linker.Behind, Logger: log, Node: c.node(func() []gossip.Member {
		return []gossip.Member{member("s1", renewer.generation.Load())}
	})}.Run)
	return s
}

// siteWAN is the WAN pool as one site sees it. Its joins time out.
type siteWAN struct {
	world *world
	site  *site
}

func (p siteWAN) WANMembers() ([]gossip.Member, <-chan struct{}) { return p.world.seenBy(p.site), nil }
func (siteWAN) JoinWAN(context.Context, []string) error          { return os.ErrDeadlineExceeded }

func (w *world) seenBy(s *site) (members []gossip.Member) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, other := range w.sites {
		if at := netip.MustParseAddrPort(other.addr); !s.cut.Load() && !other.cut.Load() {
			members = append(members, gossip.Member{
				ID: firstServerID, Datacenter: other.issuer.Datacenter, Status: gossip.Alive, Level: catalog.Level, Addr: at.Addr(), RPC: at,
			})
		}
	}
	return members
}

func (w *world) nextAddr() string {
	w.networks++
	return fmt.Sprintf("10.0.%d.1:8300", w.networks)
}

func (s *site) inviteDatacenter(name string) Ticket {
	t := s.invite(enrolment.Invitation{Role: enrolment.Datacenter, Datacenter: name, MaxUses: 1})
	t.Servers = []string{s.addr}
	return t
}

func (s *site) present(t Ticket, ca enrolment.Authority) error {
	_, _, err := LinkDatacenter(s.t.Context(), s.dial, t, ca)
	return err
}

// invited starts a datacenter from an invitation.
func (w *world) invited(by *site, name string) *site {
	c := by.sibling(name, w.nextAddr())
	key, keyPEM := newKey()
	trust, _, err := LinkDatacenter(c.t.Context(), by.dial, by.inviteDatacenter(name), must(NewAuthority()))
	c.check(err)
	c.start(must(c.issuer.FoundOn(trust, "", "s1", key, c.addr)), key, keyPEM)
	return w.add(c)
}

// founded starts a datacenter by itself.
func (w *world) founded(name string) *site {
	c := w.sites[0].sibling(name, w.nextAddr())
	key, keyPEM := newKey()
	c.start(must(c.issuer.Found("s1", key, c.addr)), key, keyPEM)
	return w.add(c)
}

// replaceBy replaces the CA of each datacenter by the same one, and waits for that.
func replaceBy(ca enrolment.Authority, sites ...*site) {
	for _, s := range sites {
		s.apply(&command.ChangeEnrolment{SetTrust: s.state.Snapshot().Trust().Replace(ca)})
	}
	time.Sleep(settle)
}

// accepts reports whether both sides accept a connection from a host to this datacenter's server.
func (s *site) accepts(from *site, h *host) bool {
	d := transport.NewDialer(transport.Config{TLS: from.port(h), CheckPeer: from.checkPeer, Dial: s.dial})
	defer d.Close()
	conn, err := d.DialContext(s.t.Context(), s.issuer.Datacenter, s.addr)
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return err == nil
}

// expect fails the test unless exactly the given pairs of datacenters work together, and each says so in its status.
func (w *world) expect(want string) {
	w.sites[0].t.Helper()
	var pairs []string
	for i, a := range w.sites {
		for _, b := range w.sites[i+1:] {
			works := a.accepts(b, b.first) && b.accepts(a, a.first)
			if works {
				pairs = append(pairs, a.issuer.Datacenter+"-"+b.issuer.Datacenter)
			}
			if current := a.stateOf(b) == api.LinkCurrent && b.stateOf(a) == api.LinkCurrent; current != works {
				a.t.Errorf("works: %t, but the links are %+v and %+v", works, a.linker.Status(), b.linker.Status())
			}
		}
	}
	if got := strings.Join(pairs, " "); got != want {
		w.sites[0].t.Errorf("these work together: %q, want %q", got, want)
	}
}

func (s *site) stateOf(other *site) string {
	for _, d := range s.linker.Status() {
		if d.Name == other.issuer.Datacenter {
			return d.State
		}
	}
	return ""
}

func (s *site) revoke(name string) {
	trust := s.state.Snapshot().Trust()
	s.apply(&command.ChangeEnrolment{SetLink: Revoked(trust, trust.Link(name))})
	time.Sleep(settle)
}

// signedBy returns a host with a certificate that the holder of a CA's key has made for it.
func (s *site) signedBy(ca enrolment.Authority, o certs.IssueOptions) *host {
	o.Domain, o.Lifetime = "consul", time.Hour
	pem, cfg := must(must(parse(ca)).Issue(o)), s.first.cfg
	dir := s.t.TempDir()
	cfg.CertFile, cfg.KeyFile = filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	s.check(pem.Save(cfg.CertFile, cfg.KeyFile))
	return &host{store: must(certs.New(cfg))}
}

func TestAnInvitationStartsOneDatacenter(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		_, dc1 := newWorld(c)
		ticket, ca := dc1.inviteDatacenter("dc2"), must(NewAuthority())
		renamed, ofServers := ticket, c.founding.Servers
		renamed.Datacenter, ofServers.Datacenter = "dc3", "dc2"
		c.refused(dc1.present(renamed, ca), `is for the datacenter dc2, not for "dc3"`)
		c.refused(dc1.present(ofServers, ca), "is for a server, not for a datacenter")
		_, err := c.enroll("n", ticket)
		c.refused(err, "enrolls no host here")
		second := dc1.inviteDatacenter("dc2")
		c.check(dc1.present(ticket, ca))
		c.check(dc1.present(ticket, ca)) // the reply was lost
		c.refused(dc1.present(ticket, must(NewAuthority())), "is used up")
		c.refused(dc1.present(second, must(NewAuthority())), "is linked already")
		time.Sleep(time.Hour)
		c.refused(dc1.present(ticket, ca), "expired")
	})
}

func TestALinkedCAVouchesOnlyForItsServers(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		w, dc1 := newWorld(c)
		dc2, _ := w.invited(dc1, "dc2"), w.invited(dc1, "dc3")
		time.Sleep(settle)
		w.expect("dc1-dc2 dc1-dc3 dc2-dc3")
		ca := dc2.state.Snapshot().Trust().Signer
		for name, row := range map[string]struct {
			certs.IssueOptions
			want bool
		}{
			"its server":       {certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc2"}, true},
			"its client":       {certs.IssueOptions{Role: certs.RoleClient, Datacenter: "dc2"}, false},
			"our server":       {certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc1"}, false},
			"our client":       {certs.IssueOptions{Role: certs.RoleClient, Datacenter: "dc1"}, false},
			"a third's server": {certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc3"}, false},
			"a server of both": {certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc2", DNSNames: []string{"server.dc1.consul"}}, false},
		} {
			h := dc2.signedBy(ca, row.IssueOptions)
			asker := Linker{Node: dc2.linker.Node, WAN: dc2.linker.WAN, Dial: c.dial, Certs: h.store}
			_, keysErr := asker.Keyring(t.Context(), "dc1", KeyringRequest{})
			told := must(asker.ask(t.Context(), "dc1", []string{c.founding.Clients.CA}, request{Describe: true}))
			if got := dc1.accepts(dc2, h); got != row.want || (keysErr == nil) != row.want || (len(told.Links) > 0) != row.want {
				t.Errorf("%s: admitted %t, keyring %v, learns of %d datacenters", name, got, keysErr, len(told.Links))
			}
		}
		if c.issuer.MayLease(c.state.Snapshot(), "web1", dc2.first.store.Own().Leaf) || !c.issuer.MayLease(c.state.Snapshot(), "s1", c.first.store.Own().Leaf) {
			t.Error("only our own hosts may bring a node into the catalog")
		}
		if key := strings.Split(ca.Key, "\n")[2]; bytes.Contains(dc1.snapshot(), []byte(key)) {
			t.Error("the key of a CA has left its datacenter")
		}
	})
}

func TestLinksFollowNewCAs(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		w, dc1 := newWorld(c)
		dc2, dc3 := w.invited(dc1, "dc2"), w.invited(dc1, "dc3")
		time.Sleep(settle)
		old, saved := dc1.state.Snapshot().Trust().Signer, dc2.snapshot()
		dc3.cut.Store(true)
		c.check(dc1.linker.Replace(t.Context()))
		for range 200 {
			if !dc1.accepts(dc2, dc2.first) || !dc2.accepts(dc1, dc1.first) {
				t.Fatalf("a connection fails in generation %d", dc1.state.Snapshot().Trust().Generation)
			}
			time.Sleep(51 * time.Millisecond)
		}
		replaceBy(must(NewAuthority()), dc1)
		replaceBy(must(NewAuthority()), dc3)
		w.expect("dc1-dc2")
		dc3.cut.Store(false)
		dc2.restore(saved)
		time.Sleep(settle)
		w.expect("dc1-dc2 dc1-dc3 dc2-dc3")
		thief := dc1.signedBy(old, certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc1"})
		if dc2.accepts(dc1, thief) || dc3.accepts(dc1, thief) {
			t.Error("the replaced CA is still trusted")
		}
	})
}

func TestASharedCA(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		w, dc1 := newWorld(c)
		dc2, shared := w.founded("dc2"), must(NewAuthority())
		time.Sleep(settle)
		w.expect("")
		replaceBy(shared, dc1, dc2)
		w.expect("dc1-dc2")
		if dc2.accepts(dc1, must(c.enroll("web1", c.founding.Clients))) {
			t.Error("a client of another datacenter is admitted, although it may be revoked there")
		}
		replaceBy(must(NewAuthority()), dc1)
		w.expect("dc1-dc2")
		for _, name := range []string{"dc1", "dc2"} {
			if thief := dc1.signedBy(shared, certs.IssueOptions{Role: certs.RoleServer, Datacenter: name}); dc1.accepts(dc1, thief) || dc2.accepts(dc1, thief) {
				t.Errorf("the shared CA still vouches for %s", name)
			}
		}
	})
}

func TestARevokedServerIsRefusedElsewhere(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		w, dc1 := newWorld(c)
		dc2, s2 := w.invited(dc1, "dc2"), must(c.enroll("s2", c.founding.Servers))
		if !dc2.accepts(dc1, s2) {
			t.Fatal("the server is refused before its revocation")
		}
		if !dc2.accepts(dc1, s2) || !dc2.resumed.Load() {
			t.Fatal("the server has no TLS session before its revocation")
		}
		time.Sleep(settle)
		c.apply(&command.ChangeEnrolment{RevokeHost: "s2"})
		time.Sleep(linkInterval + time.Second)
		_, err := dc2.issuer.CheckLinked(dc2.state.Snapshot().Trust(), []*x509.Certificate{s2.store.Own().Leaf})
		if c.refused(err, "this server of dc1 is revoked"); dc2.accepts(dc1, s2) {
			t.Error("the revoked server is admitted")
		}
		before := dc2.state.Applied()
		if time.Sleep(settle); dc2.state.Applied() != before {
			t.Error("a link that does not change writes to the log")
		}
	})
}

func TestRevokingADatacenter(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		w, dc1 := newWorld(c)
		dc2, dc3 := w.invited(dc1, "dc2"), w.founded("dc3")
		replaceBy(must(NewAuthority()), dc1, dc3)
		w.expect("dc1-dc2 dc1-dc3 dc2-dc3")

		// Neither a shared CA, nor an introduction, nor a late update brings it back.
		late := *dc1.state.Snapshot().Trust().Link("dc3")
		late.Version++
		dc1.revoke("dc3")
		_, err := c.Apply(t.Context(), &command.ChangeEnrolment{SetLink: &late})
		c.refused(err, "has just changed")
		w.expect("dc1-dc2 dc2-dc3")
		replaceBy(must(NewAuthority()), dc1, dc3)
		w.expect("dc1-dc2 dc1-dc3 dc2-dc3")

		// A datacenter is lost, and starts again.
		w.mu.Lock()
		w.sites = []*site{dc1, dc3}
		w.mu.Unlock()
		dc2.cut.Store(true)
		dc1.revoke("dc2")
		w.invited(dc1, "dc2")
		dc3.revoke("dc2")
		w.expect("dc1-dc3 dc1-dc2 dc3-dc2")
	})
}
