package config

import "net/netip"

// guards refuses to open to strangers what nothing keeps them out of: whoever
// reaches gossip can empty the catalog of nodes, and whoever reaches the server
// port can rewrite it.
func (b *builder) guards() {
	c := &b.cfg
	b.guardGossip("serf_lan", c.SerfLANAddr)
	if c.Server && !c.TLS.RPC.VerifyIncoming && b.open(c.BindAddr) {
		b.openServer()
	}
	b.guardAdvertised("advertise_addr", c.AdvertiseAddr)
	if _, on := c.SerfWANListen(); on {
		b.guardGossip("serf_wan", c.SerfWANAddr)
		b.guardAdvertised("advertise_addr_wan", c.AdvertiseAddrWAN)
	}
}

// guardGossip judges the address of a gossip pool, which is bind_addr unless it has its own.
func (b *builder) guardGossip(key string, own netip.Addr) {
	a := own
	if !a.IsValid() {
		key, a = "bind_addr", b.cfg.BindAddr
	}
	switch {
	case !b.open(a):
	case b.encrypted():
		b.guardPlain(key, a)
	default:
		b.unless("encrypt", b.place(key, "%s would open gossip to everyone: set encrypt to what `muster keygen` prints, or use a private address of this machine", a))
	}
}

// guardPlain refuses plain text beside encrypted gossip at an address that strangers may reach.
func (b *builder) guardPlain(key string, a netip.Addr) {
	for _, k := range []struct {
		key    string
		verify bool
	}{{"encrypt_verify_incoming", b.cfg.Gossip.VerifyIncoming}, {"encrypt_verify_outgoing", b.cfg.Gossip.VerifyOutgoing}} {
		if !k.verify {
			b.problemOnce(k.key, "false would open gossip to everyone, because %[1]s is %[2]s: set it to true, or %[1]s to a private address", key, a)
		}
	}
}

// encrypted reports whether gossip has a key, or was meant to have one.
func (b *builder) encrypted() bool { return b.named("encrypt") }

// guardAdvertised refuses to tell a public address without a key: whoever comes by
// it from outside is let in. With -dev, on loopback, nobody can come.
func (b *builder) guardAdvertised(key string, a netip.Addr) {
	switch {
	case !isPublic(a) || b.cfg.DevMode:
	case b.encrypted():
		b.guardPlain(key, a)
	default:
		b.unless("encrypt", b.place(key, "%s is public, and would open gossip to everyone: set encrypt to what `muster keygen` prints, or use a private address", a))
	}
}
