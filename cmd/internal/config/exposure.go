package config

import (
	"fmt"
	"net/netip"
	"strings"

	"muster/consensus/certs"
)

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
	for _, text := range c.HTTPAddrs {
		if !strings.HasPrefix(text, unixPrefix) {
			a, _ := netip.ParseAddr(text) // an unevaluated template gives the zero Addr
			httpAddrs = append(httpAddrs, a)
		}
	}
	if len(c.HTTPAddrs) == 0 {
		httpAddrs = c.ClientAddrs
	}
	orClient := func(addrs []netip.Addr) []netip.Addr {
		if len(addrs) == 0 {
			return c.ClientAddrs
		}
		return addrs
	}
	all := []endpoint{
		{"ports.serf_lan", c.Ports.SerfLAN, []netip.Addr{c.SerfLANListen().Addr()}},
		{"ports.dns", c.Ports.DNS, orClient(c.DNSAddrs)},
		{quicPort, c.Ports.DNSQUIC, orClient(orDNS(c, c.DNSQUICAddrs))},
		{"ports.dns_tls", c.Ports.DNSTLS, orClient(orDNS(c, c.DNSTLSAddrs))},
		{"ports.dns_https", c.Ports.DNSHTTPS, orClient(orDNS(c, c.DNSHTTPSAddrs))},
		{"ports.http", c.Ports.HTTP, httpAddrs},
		{"ports.https", c.Ports.HTTPS, orClient(c.HTTPSAddrs)},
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

// warnExposure warns about HTTP and DNS listeners that anyone can reach, because they do not authenticate connections.
func (b *builder) warnExposure() {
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
			if a := ap.Addr(); a.IsUnspecified() || isPublic(a) {
				b.warn(fmt.Sprintf("%s listens on %s: everyone who can reach this machine may use it", s.what, text))
			}
			if strings.HasPrefix(s.what, "HTTP") && c.EnableScriptChecks {
				b.warn(fmt.Sprintf("enable_script_checks: everyone who can reach %s on %s can run programs on this machine; enable_local_script_checks allows only those in config files", s.what, text))
			}
		}
	}
}
