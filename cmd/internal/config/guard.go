package config

import "net/netip"

// checkExposure refuses unprotected gossip and server ports on addresses that anyone can reach. Access to gossip allows
// removing all nodes from the catalog, and access to the server port allows rewriting it.
func (b *builder) checkExposure() {
	c := &b.cfg
	b.checkGossipAddr("serf_lan", c.SerfLANAddr)
	if c.Server && !c.TLS.RPC.VerifyIncoming && b.exposed(c.BindAddr) {
		b.refuseExposedServer()
	}
	b.checkAdvertised("advertise_addr", c.AdvertiseAddr)
	if _, on := c.SerfWANListen(); on {
		b.checkGossipAddr("serf_wan", c.SerfWANAddr)
		b.checkAdvertised("advertise_addr_wan", c.AdvertiseAddrWAN)
	}
}

// checkGossipAddr checks the address of a gossip pool, which defaults to bind_addr.
func (b *builder) checkGossipAddr(key string, own netip.Addr) {
	a := own
	if !a.IsValid() {
		key, a = "bind_addr", b.cfg.BindAddr
	}
	switch {
	case !b.exposed(a):
	case b.encrypted():
		b.refusePlaintext(key, a)
	default:
		b.problemUnlessFlag("encrypt", b.problemAt(key, "%s would open gossip to everyone: set encrypt to what `muster keygen` prints, or use a private address of this machine", a))
	}
}

// refusePlaintext refuses settings that allow plaintext gossip on an exposed address.
func (b *builder) refusePlaintext(key string, a netip.Addr) {
	for _, k := range []struct {
		key    string
		verify bool
	}{{"encrypt_verify_incoming", b.cfg.Gossip.VerifyIncoming}, {"encrypt_verify_outgoing", b.cfg.Gossip.VerifyOutgoing}} {
		if !k.verify {
			b.problemOnce(k.key, "false would open gossip to everyone, because %[1]s is %[2]s: set it to true, or %[1]s to a private address", key, a)
		}
	}
}

// encrypted reports whether a gossip key is set, even an invalid one.
func (b *builder) encrypted() bool { return b.hasText("encrypt") }

// checkAdvertised refuses to advertise a public address without gossip encryption, because anyone could join through
// it. -dev is exempt, since it binds to loopback.
func (b *builder) checkAdvertised(key string, a netip.Addr) {
	switch {
	case !isPublic(a) || b.cfg.DevMode:
	case b.encrypted():
		b.refusePlaintext(key, a)
	default:
		b.problemUnlessFlag("encrypt", b.problemAt(key, "%s is public, and would open gossip to everyone: set encrypt to what `muster keygen` prints, or use a private address", a))
	}
}
