package enroll

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/consensus/gossip"
	"muster/consensus/transport"
)

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCluster(t)) })
}

func member(name string, generation uint64) gossip.Member {
	return gossip.Member{Name: name, Server: true, Status: gossip.Alive, Tags: map[string]string{Tag: strconv.FormatUint(generation, 10)}}
}

// Each refusal must leave the state as it is.
func TestInvitationsThatAreRefused(t *testing.T) {
	for name, row := range map[string]struct {
		node, want string
		ticket     func(*cluster) Ticket
	}{
		"expired": {"n", "expired at 2000-01-02T00:00:00Z: create a new one", func(c *cluster) Ticket {
			time.Sleep(ClientTTL)
			return c.founding.Clients
		}},
		"used": {"n", "is used up", func(c *cluster) Ticket {
			must(c.enroll("s2", c.founding.Servers))
			must(c.enroll("s3", c.founding.Servers))
			return c.founding.Servers
		}},
		"revoked": {"n", "is revoked", func(c *cluster) Ticket {
			c.apply(&command.ChangeEnrolment{RevokeInvitation: c.founding.Clients.ID()})
			return c.founding.Clients
		}},
		"wrong role": {"n", "is for a client, not for a server", func(c *cluster) Ticket {
			t := c.founding.Clients
			t.Role = enrolment.Server
			return t
		}},
		"unknown": {"n", "is not known", func(c *cluster) Ticket {
			t := c.founding.Clients
			t.Secret += "x"
			return t
		}},
		"another node": {"n", "is for the node web1, not for n", func(c *cluster) Ticket {
			return c.invite(enrolment.Invitation{Role: enrolment.Client, Node: "web1", MaxUses: 1})
		}},
		"the name of a host": {"S1", "has a node called S1", func(c *cluster) Ticket { return c.founding.Servers }},
		"the name of an external node": {"db", "has a node called db", func(c *cluster) Ticket {
			c.apply(&command.Register{Node: catalog.Node{Name: "DB", Address: "192.0.2.1"}})
			return c.founding.Clients
		}},
		"a name that rules cannot carry": {`a" {}`, "node name", func(c *cluster) Ticket { return c.founding.Clients }},
		"another cluster": {"n", "belongs to another cluster", func(c *cluster) Ticket {
			key, _ := newKey()
			t := c.founding.Clients
			t.CA = must(c.issuer.Found("s1", key, serverAddr)).Clients.CA
			return t
		}},
		"another datacenter": {"n", "not that of server.dc2.consul", func(c *cluster) Ticket {
			t := c.founding.Clients
			t.Name = "server.dc2.consul"
			return t
		}},
		"a closed port": {"n", "firewalls let TCP through", func(c *cluster) Ticket {
			t := c.founding.Clients
			t.Servers = []string{"10.0.0.1:8309"}
			return t
		}},
		"no leader": {"n", "has no leader", func(c *cluster) Ticket {
			c.follower.Store(true)
			return c.founding.Clients
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				ticket := row.ticket(c)
				before := c.state.Applied()
				_, err := c.enroll(row.node, ticket)
				c.refused(err, row.want)
				if c.state.Applied() != before {
					t.Error("the attempt reached the log")
				}
			})
		})
	}
}

func TestWhatAHostGets(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		ticket := c.invite(enrolment.Invitation{Role: enrolment.Client, Services: []string{"web"}})
		h := must(c.enroll("web1", ticket))
		if got, want := h.store.Own().Leaf.DNSNames, []string{"client.dc1.consul", "localhost"}; !slices.Equal(got, want) || !c.admits(h) {
			t.Errorf("names %v, want %v; admitted: %t", got, want, c.admits(h))
		}
		who := must(acl.NewResolver("dc1", acl.Deny).Resolve(c.state.Snapshot().ACL(), h.token, time.Now()))
		for _, row := range []struct {
			resource acl.Resource
			name     string
			want     acl.Level
		}{
			{acl.Node, "web1", acl.Write}, {acl.Agent, "web1", acl.Write}, {acl.Service, "web", acl.Write},
			{acl.Node, "s1", acl.Read}, {acl.Service, "db", acl.Read}, {acl.Operator, "", acl.Read},
			{acl.Agent, "s1", acl.Deny}, {acl.Key, "a", acl.Deny}, {acl.Keyring, "", acl.Deny}, {acl.ACL, "", acl.Deny}, {acl.Session, "web1", acl.Deny},
		} {
			if got := who.Decide(row.resource, row.name).Level; got != row.want {
				t.Errorf("%v %q: %v, want %v", row.resource, row.name, got, row.want)
			}
		}
		if bytes.Contains(c.snapshot(), []byte(ticket.Secret)) {
			t.Error("the state holds the secret of an invitation")
		}
		var feed bytes.Buffer
		c.check(c.state.Snapshot().PersistDiscovery(&feed))
		if bytes.Contains(feed.Bytes(), []byte("PRIVATE KEY")) || bytes.Contains(feed.Bytes(), []byte(h.token)) {
			t.Error("clients get a secret")
		}
		restarted := state.New()
		c.check(restarted.Restore(bytes.NewReader(c.snapshot())))
		got, _ := restarted.DigestAt(c.state.Applied())
		if want, known := c.state.DigestAt(c.state.Applied()); !known || got != want {
			t.Errorf("digest after a restart: %v, want %v", got, want)
		}
	})
}

func TestALostReplyCostsNoUse(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		ticket := c.invite(enrolment.Invitation{Role: enrolment.Client, MaxUses: 1})
		key, _ := newKey()
		me := Host{Node: "web1", Key: key, Dial: c.dial}
		if first, again := must(me.Enroll(t.Context(), ticket)), must(me.Enroll(t.Context(), ticket)); first.Token != again.Token {
			t.Error("the second reply has another token")
		}
		c.apply(&command.ChangeEnrolment{RevokeHost: "web1"})
		_, err := me.Enroll(t.Context(), ticket)
		c.refused(err, "is used up")
		_, err = me.Enroll(t.Context(), c.founding.Clients)
		c.refused(err, "this key has enrolled before")
	})
}

func TestAReleasedNameRevokesItsHolder(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		old := must(c.enroll("web1", c.founding.Clients))
		next := must(c.enroll("web1", c.invite(enrolment.Invitation{Role: enrolment.Client, Node: "web1", MaxUses: 1})))
		if c.admits(old) || c.state.Snapshot().ACL().HasSecret(old.token) || !c.admits(next) {
			t.Errorf("admitted: the old host %t, the new one %t", c.admits(old), c.admits(next))
		}
	})
}

func TestTheServicesOfALastHolder(t *testing.T) {
	revoke := func(c *cluster) { c.apply(&command.ChangeEnrolment{RevokeHost: "web1"}) }
	forgetInvitation := func(c *cluster) {
		time.Sleep(enrolment.KeepExpired + day)
		c.invite(enrolment.Invitation{Role: enrolment.Client})
	}
	setRules := func(rules string) func(*cluster) {
		return func(c *cluster) {
			policy, _ := c.state.Snapshot().ACL().Policy(LastHolder(c.state.Snapshot(), "web1").Policy)
			policy.Rules = rules
			c.apply(&command.ChangeACL{Change: acl.Change{SetPolicy: &policy, Update: true}})
		}
	}
	allowCache := func(c *cluster) {
		policy, _ := c.state.Snapshot().ACL().Policy(LastHolder(c.state.Snapshot(), "web1").Policy)
		setRules(must(enrolment.AllowServices(policy.Rules, []string{"cache"})))(c)
	}
	type steps = []func(*cluster)
	limit := []string{"db", "web"}
	for _, row := range []struct {
		name, node string
		invited    []string
		then       steps
		want       []string
		known      bool
	}{
		{"a limit", "WEB1", limit, nil, limit, true},
		{"no limit", "web1", nil, nil, nil, true},
		{"a new name", "web2", limit, nil, nil, true},
		{"no name", "", limit, nil, nil, true},
		{"long after the invitation", "web1", limit, steps{forgetInvitation}, limit, true},
		{"revoked", "web1", limit, steps{revoke}, limit, true},
		{"revoked long after the invitation", "web1", limit, steps{forgetInvitation, revoke}, limit, true},
		{"revoked long ago", "web1", limit, steps{revoke, forgetInvitation}, limit, true},
		{"revoked long ago without a limit", "web1", nil, steps{revoke, forgetInvitation}, nil, true},
		{"revoked with an operator's limit", "web1", nil, steps{setRules(`service "web" { policy = "write" }`), revoke}, []string{"web"}, true},
		{"a service that was allowed later", "web1", []string{"web"}, steps{allowCache}, []string{"web", "cache"}, true},
		{"revoked after that", "web1", []string{"web"}, steps{allowCache, revoke}, []string{"web", "cache"}, true},
		{"an operator's limit", "web1", nil, steps{setRules(`service "web" { policy = "write" }`)}, []string{"web"}, true},
		{"an operator's prefix", "web1", nil, steps{setRules(`service_prefix "web" { policy = "write" }`)}, nil, false},
		{"revoked with a prefix", "web1", nil, steps{setRules(`service_prefix "web" { policy = "write" }`), revoke}, nil, false},
		{
			"revoked with a prefix beside a name", "web1", nil,
			steps{setRules(`service "db" { policy = "write" } service_prefix "web" { policy = "write" }`), revoke}, nil, false,
		},
		{"a prefix beside a name", "web1", nil, steps{setRules(`service "db" { policy = "write" } service_prefix "web" { policy = "write" }`)}, nil, false},
	} {
		inCluster(t, func(t *testing.T, c *cluster) {
			must(c.enroll("web1", c.invite(enrolment.Invitation{Role: enrolment.Client, Services: row.invited})))
			for _, step := range row.then {
				step(c)
			}
			if got, known := ServicesOf(c.state.Snapshot(), row.node); !slices.Equal(got, row.want) || known != row.known {
				t.Errorf("%s: %q, known %t", row.name, got, known)
			}
		})
	}
}

// A server that is locked out keeps its vote. So no other machine gets the name of a running one. Requests come from
// the address of s2, and s3 is down.
func TestNamesOfServers(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		must(c.enroll("s2", c.founding.Servers))
		must(c.enroll("s3", c.founding.Servers))
		takeOver := func(node string, role enrolment.Role) error {
			_, err := c.enroll(node, c.invite(enrolment.Invitation{Role: role, Node: node, MaxUses: 1}))
			return err
		}
		c.refused(takeOver("s3", enrolment.Client), "s3 is a server")
		c.refused(takeOver("s1", enrolment.Server), "the server s1 runs at 10.0.0.1")
		c.check(takeOver("s2", enrolment.Server))
		c.check(takeOver("s3", enrolment.Server))
	})
}

func TestTheHostFindsTheLeader(t *testing.T) {
	const other, gone = "10.0.0.3:8300", "10.0.0.9:8300"
	for _, row := range []struct {
		name    string
		ticket  []string
		other   follower
		refusal string
	}{
		{"the first server is gone", []string{gone, serverAddr}, follower{}, ""},
		{"the first server has no leader", []string{other, serverAddr}, follower{}, ""},
		{"the first server names a leader that is gone", []string{other, serverAddr}, follower{leader: gone}, ""},
		{"the leader is newer than the invitation", []string{other}, follower{leader: serverAddr}, ""},
		{"a server without a leader knows a newer one", []string{other}, follower{knows: []string{other, gone, serverAddr}}, ""},
		{"no leader is known", []string{other}, follower{knows: []string{other}}, other + ": this server has no leader"},
		{"the leader is out of reach", []string{other}, follower{leader: gone}, "cannot reach " + gone},
		{"all servers are gone", []string{gone}, follower{}, "cannot reach " + gone},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				c.addFollower(other, row.other)
				ticket := c.founding.Clients
				ticket.Servers = row.ticket
				if _, err := c.enroll("web1", ticket); row.refusal == "" {
					c.check(err)
				} else {
					c.refused(err, row.refusal)
				}
			})
		})
	}
}

func TestFailuresAreLimited(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		wrong := c.founding.Clients
		wrong.Secret = "wrong"
		for range maxFailures {
			_, err := c.enroll("n", wrong)
			c.refused(err, "is not known")
		}
		_, err := c.enroll("n", c.founding.Clients)
		c.refused(err, "too many attempts from 10.0.0.2")
		time.Sleep(time.Minute)
		must(c.enroll("n", c.founding.Clients))
	})
}

func TestTheHostVerifiesTheServer(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		chainOf := func(pair *tls.Certificate) (chain []*x509.Certificate) {
			for _, der := range pair.Certificate {
				chain = append(chain, must(x509.ParseCertificate(der)))
			}
			return chain
		}
		me := client{name: "server.dc1.consul", cas: []string{c.founding.Clients.CA}}
		proof := chainOf(must(c.issuer.proof(c.state.Snapshot().Trust(), nil)))
		c.check(me.verify(serverAddr, proof, time.Now().Add(4*time.Minute)))
		c.refused(me.verify(serverAddr, proof, time.Now().Add(time.Hour)), "the clocks differ by 1h0m0s")
		c.refused(me.verify(serverAddr, proof, time.Now().Add(-6*time.Minute)), "the clocks differ by 6m0s")
		ofClient := must(c.enroll("web1", c.founding.Clients)).store.Own().Leaf
		c.refused(me.verify(serverAddr, []*x509.Certificate{ofClient, proof[1]}, time.Now()), "not that of server.dc1.consul")
		foreign := chainOf(must(c.issuer.proof(&enrolment.Trust{Signer: must(NewAuthority())}, nil)))
		c.refused(me.verify(serverAddr, []*x509.Certificate{foreign[0], proof[1]}, time.Now()), "unknown authority")
	})
}

func TestACallerWithoutCertificateReachesOnlyEnrolment(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		key, _ := newKey()
		bare := &host{store: must(certs.New(certs.Config{CAFile: c.first.cfg.CAFile, VerifyOutgoing: true, Datacenter: "dc1", Domain: "consul"}))}
		if c.admits(bare) {
			t.Error("TLS without a certificate is admitted")
		}
		plain := must(c.dial(t.Context(), "tcp", serverAddr))
		defer plain.Close()
		must(plain.Write([]byte{transport.ProtoRPC}))
		if _, err := plain.Read(make([]byte, 1)); err == nil {
			t.Error("plain text is admitted")
		}
		me := client{dial: c.dial, name: "server.dc1.consul", cas: []string{c.founding.Clients.CA}, own: must(selfSigned(key))}
		_, err := me.ask(t.Context(), serverAddr, request{Renew: true})
		c.refused(err, "belongs to no enrolled host")
		// A host's certificate is public, and is worth nothing without its key.
		me.own = &tls.Certificate{Certificate: c.first.store.Own().Certificate, PrivateKey: key}
		_, err = me.ask(t.Context(), serverAddr, request{Renew: true})
		c.refused(err, "refuses the handshake")
	})
}

func TestAnExpiredCertificatePermitsOnlyItsRenewal(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		early, late := must(c.enroll("early", c.founding.Clients)), must(c.enroll("late", c.founding.Clients))
		c.follower.Store(true) // renewal needs no leader
		time.Sleep(c.issuer.Lifetime + c.issuer.Grace - time.Hour)
		c.check(c.renew(c.first))
		if c.admits(early) {
			t.Error("an expired certificate is admitted")
		}
		c.check(c.renew(early))
		if !c.admits(early) {
			t.Error("the renewed certificate is refused")
		}
		time.Sleep(2 * time.Hour)
		c.refused(c.renew(late), "renewal_grace is over")
		c.refused(c.renew(late), `set enrolment.renewal_grace to "2208h"`)
		// The host cannot sign itself a later expiry.
		me := client{dial: c.dial, name: "server.dc1.consul", cas: []string{c.founding.Clients.CA}, own: must(selfSigned(late.key))}
		_, err := me.ask(t.Context(), serverAddr, request{Renew: true})
		c.refused(err, "is from no CA of this cluster")
		c.issuer.Grace = 2208 * time.Hour
		c.check(c.renew(late))
	})
}

func TestRenewalAfterAQuarterOfTheLifetime(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		h, start := must(c.enroll("web1", c.founding.Clients)), time.Now()
		c.run(c.renewer(h).Run)
		for _, row := range []struct{ now, expires time.Duration }{{14 * day, 60 * day}, {16 * day, 75 * day}, {31 * day, 90 * day}} {
			time.Sleep(time.Until(start.Add(row.now)))
			if got := h.store.Expiry().Sub(start).Round(time.Hour); got != row.expires {
				t.Errorf("after %v it expires after %v, want %v", row.now, got, row.expires)
			}
		}
	})
}

func TestRevocationOutlastsARestore(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		gone := must(c.enroll("gone", c.founding.Clients))
		open, saved := must(c.connect(gone)), c.snapshot()
		c.apply(&command.ChangeEnrolment{RevokeHost: "gone"})
		c.apply(&command.ChangeEnrolment{RevokeInvitation: c.founding.Servers.ID()})
		newer := must(c.enroll("newer", c.founding.Clients))
		c.mux.Recheck()
		if _, err := open.Read(make([]byte, 1)); err == nil {
			t.Error("the open connection goes on")
		}
		empty := state.New() // a cluster that never had ACLs or enrolment
		var old bytes.Buffer
		c.check(empty.Snapshot().Persist(&old))
		for _, snapshot := range [][]byte{c.snapshot(), saved, old.Bytes()} {
			c.restore(snapshot)
			tokens := c.state.Snapshot().ACL()
			if c.admits(gone) || tokens.HasSecret(gone.token) {
				t.Errorf("the revoked host: admitted %t, token %t", c.admits(gone), tokens.HasSecret(gone.token))
			}
			if !tokens.HasSecret(c.founding.ManagementToken) || tokens.CanBootstrap(0) == nil {
				t.Error("the management token is lost, or anyone may create one")
			}
			c.refused(c.renew(gone), "the host gone is revoked")
			_, err := c.enroll("s2", c.founding.Servers)
			c.refused(err, "is revoked")
			c.check(c.renew(newer))
			c.check(must(acl.NewResolver("dc1", acl.Deny).Resolve(tokens, newer.token, time.Now())).Require(acl.Node, acl.Write, "newer"))
		}
	})
}

func TestReplacingTheCA(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		alive, off := must(c.enroll("alive", c.founding.Clients)), must(c.enroll("off", c.founding.Clients))
		open, saved := must(c.connect(off)), c.snapshot()
		server, follower := c.renewer(c.first), c.renewer(alive)
		c.run(server.Run)
		c.run(follower.Run)
		c.run(Replacer{Raft: c, Behind: func() []string { return nil }, Logger: slog.New(slog.DiscardHandler), Node: c.node(func() []gossip.Member {
			return []gossip.Member{member("s1", server.generation.Load()), member("alive", follower.generation.Load()), member("off", 1)}
		})}.Run)
		c.apply(&command.ChangeEnrolment{SetTrust: c.state.Snapshot().Trust().Replace(must(NewAuthority()))})
		began := time.Now()
		for c.state.Snapshot().Trust().Replacing() || follower.generation.Load() < 4 {
			conn, err := c.connect(alive)
			c.check(err)
			conn.Close()
			time.Sleep(5 * time.Second)
		}
		if took := time.Since(began); took < 2*stepTimeout || took > 2*stepTimeout+time.Minute {
			t.Errorf("a host that does not follow held the replacement up for %v", took)
		}
		if _, err := open.Read(make([]byte, 1)); err == nil || c.admits(off) {
			t.Error("the old CA is still trusted")
		}
		c.restore(saved)
		c.check(c.renew(off))
		if cas := must(certs.Parse(must(os.ReadFile(off.cfg.CAFile)))); len(cas) != 1 || Fingerprint(cas[0]) == c.founding.Clients.CA || !c.admits(off) {
			t.Errorf("the host that was off has %d CAs; admitted: %t", len(cas), c.admits(off))
		}
		must(c.enroll("new", c.founding.Clients))
	})
}

func TestAHostNeverGoesBackToAnOlderGeneration(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		h := must(c.enroll("web1", c.founding.Clients))
		r, before := c.renewer(h), h.store.Own()
		r.generation.Store(2)
		c.refused(r.renew(context.Background(), before.Leaf, 0, true), "no server with generation 2")
		if h.store.Own() != before {
			t.Error("the certificate was replaced")
		}
	})
}

func TestParseTicket(t *testing.T) {
	key, _ := newKey()
	text := must(Issuer{Config: DefaultConfig(), Datacenter: "dc1", Domain: "consul"}.Found("s1", key, serverAddr)).Clients.Text()
	for in, valid := range map[string]bool{" " + text[:40] + "\r\n" + text[40:] + "\n": true, text[:len(text)-8]: false, text[1:]: false, "": false, TicketPrefix + "e30": false} {
		if got, err := ParseTicket(in); (err == nil) != valid || valid && got.Text() != text {
			t.Errorf("%q: %v", in, err)
		}
	}
}
