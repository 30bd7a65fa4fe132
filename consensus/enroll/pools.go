package enroll

import (
	"context"
	"net/netip"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/consensus/certs"
	"muster/consensus/gossip"
)

// Pools implements [Datacenter] and [WAN] with a server's gossip pools.
type Pools struct {
	Node interface {
		Node
		// LiveServers returns the servers that are alive and not revoked.
		LiveServers() []gossip.Member
		// ServerNamed returns the name of the server with a host:port, or "".
		ServerNamed(addr string) string
	}
	LAN, WAN    *gossip.Pool // WAN is nil where it is off
	Certs       *certs.Store // of the server port; nil: plain text
	ACL         acl.Mode
	PlainGossip bool // this server accepts it
}

// Settings returns what a new host needs to join.
func (p *Pools) Settings() Cluster {
	cfg := p.Node.Issuer()
	c := Cluster{
		Datacenter: cfg.Datacenter, Domain: cfg.Domain, Step: cfg.Step,
		ACL: p.ACL.String(), GossipKeys: p.LAN.Keys(), PlainGossip: p.PlainGossip,
	}
	if p.Certs == nil {
		c.Step = Open
	}
	for _, m := range p.Node.LiveServers() {
		c.Join = append(c.Join, netip.AddrPortFrom(m.Addr, m.Port).String())
	}
	slices.Sort(c.Join)
	return c
}

// LiveServer returns the IP address of the live server with a name, or "".
func (p *Pools) LiveServer(node string) string {
	for _, m := range p.Node.LiveServers() {
		if catalog.EqualFold(m.Name, node) {
			return m.RPC.Addr().String()
		}
	}
	return ""
}

// Knows implements [Datacenter].
func (p *Pools) Knows(id string) bool { return p.LAN.Knows(id) }

// WANMembers returns the WAN pool, and a channel that closes when it changes. The pool is empty where it is off, and
// without certificates, which a link needs.
func (p *Pools) WANMembers() ([]gossip.Member, <-chan struct{}) {
	if p.WAN == nil || p.Certs == nil || p.Certs.Own() == nil {
		return nil, nil
	}
	changed := p.WAN.Changed() // before the read, so that no change is missed
	return p.WAN.Members(), changed
}

// JoinWAN implements [WAN].
func (p *Pools) JoinWAN(ctx context.Context, addrs []string) error {
	_, err := p.WAN.Join(ctx, addrs)
	return err
}

// WANGossip returns the keys of the WAN pool, and the addresses of this datacenter's servers in it.
func (p *Pools) WANGossip() (keys [][]byte, addrs []string) {
	if p.WAN == nil {
		return p.LAN.Keys(), nil
	}
	members, _ := p.WANMembers()
	for _, m := range members {
		if m.Status == gossip.Alive && catalog.EqualFold(m.Datacenter, p.Node.Issuer().Datacenter) {
			addrs = append(addrs, netip.AddrPortFrom(m.Addr, m.Port).String())
		}
	}
	return p.WAN.Keys(), addrs
}
