package agent

import (
	"context"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi"
	"muster/cmd/internal/agent/internal/apibackend"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/agent/internal/dnsbackend"
	"muster/cmd/internal/agent/internal/leave"
	"muster/cmd/internal/config"
	"muster/consensus/rpc"
	"muster/consensus/transport"
	"muster/dns/server"
)

// clientRole is the [role] of a client.
type clientRole struct {
	*Agent
	place  *cluster.Client
	dialer *transport.Dialer
}

// clientChanges is how many bytes of recent changes a client keeps. It is small, because only HTTP streams read them.
const clientChanges = 1 << 20

// buildClient builds the view of the servers' catalog, and returns self with it.
func (a *Agent) buildClient(cfg *config.Config, self cluster.Self) (cluster.Self, error) {
	v, err := a.newView(cfg, cfg.Datacenter)
	if err != nil {
		return self, err
	}
	v.State().KeepChanges(clientChanges)
	c := &clientRole{Agent: a, place: &cluster.Client{View: v}}
	a.role, self.Role, self.State = c, c.place, v.State()
	c.dialer = transport.NewDialer(a.transportConfig(cfg, self, ""))
	a.closers.add("dialer", c.dialer.Close)
	return self, nil
}

func (c *clientRole) configureForwarder(f *rpc.ForwarderConfig) {
	v := c.place.View
	f.Dial = c.dialer.DialContext
	// The view does not signal a new leader, so changes of the members stand in.
	f.Leader = func() (string, <-chan struct{}) { return v.Status().Leader, c.node.LAN.Changed() }
	f.Stale = func() (catalog.Freshness, bool) {
		s := v.Status()
		return catalog.Freshness{KnownLeader: s.Connected && s.Leader != "", LastContact: s.Age}, s.Ready
	}
	f.Announced = c.announced.Set
	f.Spares = c.node.SpareServerAddrs
}

func (c *clientRole) addSources(*config.Config) {}

func (c *clientRole) configureDNS(cfg *config.Config, deps *server.Deps) error {
	deps.Servers, deps.SignatureFile = dnsbackend.Servers{Forwarder: c.forwarder, Logger: deps.Logger}, datadir.Path(cfg.DataDir, "signatures")
	return nil
}

func (c *clientRole) buildServices(_ *config.Config, deps *httpapi.Deps) error {
	c.reporter.Role = apibackend.ClientReporter{View: c.place.View}
	deps.ToServer, deps.Following = c.forwarder.ProxyForClient(), c.following
	deps.LacksOwnWrite = c.forwarder.LacksOwnWrite
	if c.enforcer == nil {
		deps.ACL = apibackend.WithoutACL(c.metrics.ACL)
	} else {
		deps.ACL.AskServer = func(ctx context.Context, secret string) (acl.ExpandedToken, error) {
			return apibackend.TokenAtServer(ctx, c.node, c.forwarder, secret)
		}
	}
	deps.ACL.Servers = c.announced
	return nil
}

// following reports whether this client answers as a current server does.
func (c *clientRole) following() bool { return c.place.Following() && c.announced.SameAsServers() }

func (c *clientRole) startCatalog() error {
	c.background("view", c.place.View.Run)
	return nil
}

func (c *clientRole) startDuties() error { return nil }

// startDNS waits for an update if a server may be reachable, because the saved copy lacks the last seconds before the restart.
func (c *clientRole) startDNS() {
	c.background("dns start", func(ctx context.Context) {
		if !c.config().Waits() {
			c.awaitCurrent(ctx, max(minCurrentTimeout, currentTimeout-time.Since(c.started)))
		}
		c.serveDNS(ctx)
	})
	c.background("dns signatures", c.dns.KeepSignatures)
}

// A restarted client delays DNS queries until its catalog is current, for at most currentTimeout after its start. If
// loading a large copy took longer than that, a server still gets minCurrentTimeout to update it.
const (
	currentTimeout    = 500 * time.Millisecond
	minCurrentTimeout = 200 * time.Millisecond
)

// awaitCurrent waits at most limit for the catalog to become current. It returns early if joining has failed.
func (c *clientRole) awaitCurrent(ctx context.Context, limit time.Duration) {
	for began := time.Now(); time.Since(began) < limit && c.node.LAN.JoinError() == nil; {
		select {
		case <-ctx.Done():
			return
		case <-c.current:
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (c *clientRole) recheckPeers() { c.dialer.Recheck() }

func (c *clientRole) leaver() leave.Role {
	return &leave.Client{Node: c.node, Applier: c.applier(), Logger: c.logs.Logger}
}

func (c *clientRole) failure() error { return nil }
