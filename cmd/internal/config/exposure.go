package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/cmd/internal/hostaddr"
	"muster/consensus/certs"
)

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

// exposed reports whether anyone can reach a listener on an address. A wildcard is safe on a machine without a public
// address, such as a container.
func (b *builder) exposed(a netip.Addr) bool {
	if a.IsUnspecified() {
		return !b.private && !b.canNarrow()
	}
	return isPublic(a)
}

// protected reports whether gossip and the server port may face the internet.
func (b *builder) protected() bool {
	c := &b.cfg
	if c.Server && !c.TLS.RPC.VerifyIncoming {
		return false
	}
	return b.encrypted() && c.Gossip.VerifyIncoming && c.Gossip.VerifyOutgoing
}

// canNarrow reports whether the agent has run at a private address, which can take the place of a wildcard.
func (b *builder) canNarrow() bool {
	return !b.validateOnly && b.hostErr == nil && hostaddr.IsPrivate(b.record().Own.Addr())
}

// narrowWildcards keeps unprotected ports off a public address that has come after the agent's first start.
//
// A wildcard is allowed while all addresses are private. But a floating address or IPv6 from a router may come at any
// time. Refusing the next start would take the host's DNS away, and until then the ports would be open to everyone. So
// the agent follows the host's addresses, and listens only on its own while there is a public one.
func (b *builder) narrowWildcards(choice *hostaddr.Choice) {
	c := &b.cfg
	if b.protected() || c.DevMode || c.Waits() {
		return
	}

	for _, key := range []*netip.Addr{&c.BindAddr, &c.SerfLANAddr, &c.SerfWANAddr} {
		if !key.IsUnspecified() {
			continue
		}
		choice.Interim = true

		switch {
		case choice.Addr.IsLoopback(): // nobody can join it anyway, and its first lease may be public
			*key = choice.Addr
		case b.private || !b.canNarrow():
		case hostaddr.IsPrivate(choice.Addr):
			b.warn(fmt.Sprintf("the host has a public address, so the agent listens on %s instead of %s: "+
				"all addresses need encrypt, and on servers verify_incoming", choice.Addr, *key))
			*key = choice.Addr
		default:
			c.NoAddress = fmt.Sprintf("%s would open the agent to everyone, because the host has a public address", *key)
		}
	}
}

// findPrivate records whether the machine has no public address. If the lookup fails, it assumes that there is one.
func (b *builder) findPrivate() {
	b.private = b.hostErr == nil && !slices.ContainsFunc(b.host.IPs(), isPublic)
}

// refuseExposedServer refuses an unprotected server port. Validate does not know the machine, so it only warns about a
// wildcard.
func (b *builder) refuseExposedServer() {
	const why = "%s would open the server port to everyone: set verify_incoming and certificates, or use a private address of this machine"
	if a := b.cfg.BindAddr; b.validateOnly && a.IsUnspecified() {
		b.warn(b.problemAt("bind_addr", why+"; allowed where all addresses are private", a).Error())
	} else {
		b.problem("bind_addr", why, a)
	}
}

// endpoint is a port with the addresses that it is bound to.
type endpoint struct {
	key   string
	port  int
	addrs []netip.Addr // the zero Addr is not known yet and overlaps with any
}

// quicPort is the only UDP-only port. DNS and gossip use UDP and TCP, and all others TCP.
const quicPort = "ports.dns_quic"

// portClashes reports listeners that share an address and port.
func (b *builder) portClashes() {
	c := &b.cfg
	var httpAddrs []netip.Addr
	for _, text := range c.httpHosts() {
		if !strings.HasPrefix(text, unixPrefix) {
			a, _ := netip.ParseAddr(text) // an unevaluated template gives the zero Addr
			httpAddrs = append(httpAddrs, a)
		}
	}
	all := []endpoint{
		{"ports.serf_lan", c.Ports.SerfLAN, []netip.Addr{c.SerfLANListen().Addr()}},
		{"ports.dns", c.Ports.DNS, c.addrsFor(dnsKey)},
		{quicPort, c.Ports.DNSQUIC, c.addrsFor(dnsQUICKey)},
		{"ports.dns_tls", c.Ports.DNSTLS, c.addrsFor(dnsTLSKey)},
		{"ports.dns_https", c.Ports.DNSHTTPS, c.addrsFor(dnsHTTPSKey)},
		{"ports.http", c.Ports.HTTP, httpAddrs},
		{"ports.https", c.Ports.HTTPS, c.addrsFor(httpsKey)},
	}
	if c.Server { // clients have no server or WAN port
		all = append([]endpoint{{"ports.server", c.Ports.Server, []netip.Addr{c.BindAddr}}}, all...)
		if at, on := c.SerfWANListen(); on {
			all = append(all, endpoint{"ports.serf_wan", c.Ports.SerfWAN, []netip.Addr{at.Addr()}})
		}
	}
	for i, x := range all {
		for _, y := range all[i+1:] {
			if x.port > 0 && x.port == y.port && x.overlaps(y) {
				b.problem(y.key, "port %d is also %s", y.port, x.key)
			}
		}
	}
}

func (e endpoint) overlaps(o endpoint) bool {
	if e.key == quicPort && !o.udp() || o.key == quicPort && !e.udp() {
		return false
	}
	for _, x := range e.addrs {
		for _, y := range o.addrs {
			if x == y || !x.IsValid() || !y.IsValid() || x.IsUnspecified() || y.IsUnspecified() {
				return true
			}
		}
	}
	return false
}

func (e endpoint) udp() bool {
	return e.key == quicPort || e.key == "ports.dns" || strings.HasPrefix(e.key, "ports.serf")
}

// unauthenticated returns listen unless the endpoint requires client certificates.
func unauthenticated(listen []string, endpoint certs.Config) []string {
	if endpoint.VerifyIncoming {
		return nil
	}
	return listen
}

// needsToken reports whether ACLs deny a request that brings no token.
func (c *Config) needsToken() bool {
	return c.ACL.Enabled && c.ACL.DefaultPolicy == "deny" && !c.ACL.ReportOnly && c.ACL.Tokens.Default == ""
}

// warnExposure warns about HTTP and DNS listeners that anyone can reach, because they do not authenticate connections.
func (b *builder) warnExposure() {
	b.warnUnguardedContainers()

	c := &b.cfg
	for _, s := range []struct {
		what   string
		listen []string
	}{
		{"HTTP", c.HTTPListen()}, {"HTTPS", unauthenticated(c.HTTPSListen(), c.TLS.HTTPS)}, {"DNS", c.DNSListen()},
		{"DNS over TLS", unauthenticated(c.DNSTLSListen(), c.TLS.DNS)}, {"DNS over HTTPS", unauthenticated(c.DNSHTTPSListen(), c.TLS.DNS)},
		{"DNS over QUIC", unauthenticated(c.DNSQUICListen(), c.TLS.DNS)},
	} {
		for _, text := range s.listen {
			ap, err := netip.ParseAddrPort(text)
			if err != nil || ap.Addr().IsLoopback() {
				continue
			}
			guarded := strings.HasPrefix(s.what, "HTTP") && c.needsToken()
			if a := ap.Addr(); !guarded && (a.IsUnspecified() || isPublic(a)) {
				b.warn(fmt.Sprintf("%s listens on %s: everyone who can reach this machine may use it", s.what, text))
			}
			if strings.HasPrefix(s.what, "HTTP") && c.EnableScriptChecks {
				b.warn(fmt.Sprintf("enable_script_checks: everyone who can reach %s on %s can run programs on this machine; enable_local_script_checks allows only those in config files", s.what, text))
			}
		}
	}
}

// warnUnguardedContainers warns about an address for containers whose queries go to an ordinary socket of DNS.
func (b *builder) warnUnguardedContainers() {
	for _, guarded := range b.cfg.DNSContainerListen() {
		for _, open := range b.cfg.DNSListen() {
			if receives(open, guarded) {
				b.warn(fmt.Sprintf("addresses.dns_containers has no effect on %s, because DNS listens on %s: the network can ask there too, "+
					"and containers find other names only if they are in dns_config.recursor_networks", guarded, open))
				break
			}
		}
	}
}

// receives reports whether a socket gets the packets for an address. Both are "ip:port".
func receives(socket, address string) bool {
	own, _ := netip.ParseAddrPort(socket) // the zero value receives nothing
	at, err := netip.ParseAddrPort(address)
	if err != nil || own.Port() != at.Port() {
		return false
	}

	if !own.Addr().IsUnspecified() {
		return own == at
	}

	return own.Addr().Is6() || at.Addr().Is4() // "::" has both families
}
