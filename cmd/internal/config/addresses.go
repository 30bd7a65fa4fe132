package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"muster/dns/resolve"
)

// Addresses are where an agent listens and where others find it.
type Addresses struct {
	BindAddr         netip.Addr   `key:"bind_addr"`          // of the server port, and of gossip unless the next two are set
	SerfLANAddr      netip.Addr   `key:"serf_lan"`           // of gossip; the zero Addr: BindAddr
	SerfWANAddr      netip.Addr   `key:"serf_wan"`           // of gossip between datacenters; the zero Addr: BindAddr
	AdvertiseAddr    netip.Addr   `key:"advertise_addr"`     // of the node as others see it, and of services that have none
	AdvertiseAddrWAN netip.Addr   `key:"advertise_addr_wan"` // of this server as other datacenters see it
	ClientAddrs      []netip.Addr `key:"client_addr"`        // of DNS, HTTP and HTTPS

	// The node's addresses of both families, for those who look up its tagged addresses. Agents use none of them. The
	// zero Addr: there is none but AdvertiseAddr, or AdvertiseAddrWAN.
	AdvertiseIPv4    netip.Addr `key:"advertise_addr_ipv4"`
	AdvertiseIPv6    netip.Addr `key:"advertise_addr_ipv6"`
	AdvertiseIPv4WAN netip.Addr `key:"advertise_addr_wan_ipv4"`
	AdvertiseIPv6WAN netip.Addr `key:"advertise_addr_wan_ipv6"`

	// Further is where an agent on all addresses is reached by others that have no way to AdvertiseAddr, because they have
	// no address of its family. The zero Addr: nowhere.
	Further netip.Addr

	HTTPAddrs  Listeners    `key:"addresses.http"`  // IP addresses or "unix:///path"; empty: ClientAddrs
	HTTPSAddrs []netip.Addr `key:"addresses.https"` // empty: ClientAddrs
	DNSAddrs   []netip.Addr `key:"addresses.dns"`   // empty: ClientAddrs

	// Not Consul's: DNS over TLS, HTTPS and QUIC, for those who are not to have it in plain text. Empty: as DNSAddrs.
	DNSTLSAddrs   []netip.Addr `key:"addresses.dns_tls"`
	DNSHTTPSAddrs []netip.Addr `key:"addresses.dns_https"`
	DNSQUICAddrs  []netip.Addr `key:"addresses.dns_quic"`
}

// Listeners are addresses that may be unix sockets.
type Listeners []string

// Ports are the agent's ports: -1 is off, 0 any free one.
type Ports struct {
	DNS      int `key:"dns"`       // UDP and TCP
	DNSTLS   int `key:"dns_tls"`   // RFC 7858; not Consul's
	DNSHTTPS int `key:"dns_https"` // RFC 8484; not Consul's
	DNSQUIC  int `key:"dns_quic"`  // RFC 9250, UDP; not Consul's
	HTTP     int `key:"http"`
	HTTPS    int `key:"https"`
	Server   int `key:"server"`   // raft and rpc, of servers; never off
	SerfLAN  int `key:"serf_lan"` // gossip, UDP and TCP; never off
	SerfWAN  int `key:"serf_wan"` // gossip between datacenters, UDP and TCP, of servers
}

// HTTPListen returns the addresses of the HTTP API, "ip:port" or "unix:///path"; none when it is off.
func (c *Config) HTTPListen() []string {
	hosts := c.HTTPAddrs
	if len(hosts) == 0 {
		hosts = texts(c.ClientAddrs)
	}
	var out []string
	for _, host := range hosts {
		switch {
		case strings.HasPrefix(host, unixPrefix):
			out = append(out, host)
		case c.Ports.HTTP >= 0:
			out = append(out, net.JoinHostPort(host, strconv.Itoa(c.Ports.HTTP)))
		}
	}
	return out
}

// DNSListen returns the addresses of the DNS server, "ip:port"; none when it is off.
func (c *Config) DNSListen() []string {
	return c.clientListen(c.DNSAddrs, c.Ports.DNS)
}

// DNSTLSListen returns the addresses of DNS over TLS, "ip:port"; none when it is off.
func (c *Config) DNSTLSListen() []string {
	return c.clientListen(orDNS(c, c.DNSTLSAddrs), c.Ports.DNSTLS)
}

// DNSHTTPSListen returns the addresses of DNS over HTTPS, "ip:port"; none when it is off.
func (c *Config) DNSHTTPSListen() []string {
	return c.clientListen(orDNS(c, c.DNSHTTPSAddrs), c.Ports.DNSHTTPS)
}

// DNSQUICListen returns the addresses of DNS over QUIC, "ip:port"; none when it is off.
func (c *Config) DNSQUICListen() []string {
	return c.clientListen(orDNS(c, c.DNSQUICAddrs), c.Ports.DNSQUIC)
}

// EncryptsDNS reports whether DNS has a port that shows a certificate.
func (c *Config) EncryptsDNS() bool {
	return c.Ports.DNSTLS >= 0 || c.Ports.DNSHTTPS >= 0 || c.Ports.DNSQUIC >= 0
}

// orDNS returns the addresses of an encrypted form of DNS, which are those of plain DNS unless it has its own.
func orDNS(c *Config, own []netip.Addr) []netip.Addr {
	if len(own) == 0 {
		return c.DNSAddrs
	}
	return own
}

// HTTPSListen returns the addresses of the HTTP API over TLS, "ip:port"; none when it is off.
func (c *Config) HTTPSListen() []string {
	return c.clientListen(c.HTTPSAddrs, c.Ports.HTTPS)
}

// clientListen joins a port with the addresses that belong to it, or else those for clients.
func (c *Config) clientListen(addrs []netip.Addr, port int) []string {
	if port < 0 {
		return nil
	}
	if len(addrs) == 0 {
		addrs = c.ClientAddrs
	}
	out := texts(addrs)
	for i, host := range out {
		out[i] = net.JoinHostPort(host, strconv.Itoa(port))
	}
	return out
}

// ServerListen returns the address of the server port, "ip:port".
func (c *Config) ServerListen() string {
	return net.JoinHostPort(c.BindAddr.String(), strconv.Itoa(c.Ports.Server))
}

// SerfLANListen returns the address of gossip; its port is 0 for any free one.
func (c *Config) SerfLANListen() netip.AddrPort {
	return netip.AddrPortFrom(cmp.Or(c.SerfLANAddr, c.BindAddr), uint16(c.Ports.SerfLAN))
}

// SerfWANListen returns the address of gossip between datacenters; on is false
// when this agent takes no part in that: it is off, or this is no server.
func (c *Config) SerfWANListen() (at netip.AddrPort, on bool) {
	if !c.Server || c.Ports.SerfWAN < 0 {
		return netip.AddrPort{}, false
	}
	return netip.AddrPortFrom(cmp.Or(c.SerfWANAddr, c.BindAddr), uint16(c.Ports.SerfWAN)), true
}

// TaggedAddresses are the addresses of this node, by the names that Consul's clients look under.
func (c *Config) TaggedAddresses() map[string]string {
	lan, wan := c.AdvertiseAddr, cmp.Or(c.AdvertiseAddrWAN, c.AdvertiseAddr)
	out := map[string]string{}
	for _, t := range []struct {
		name string
		addr netip.Addr
	}{
		{"lan", lan}, {familyTag("lan", lan), lan}, {"lan_ipv4", c.AdvertiseIPv4}, {"lan_ipv6", c.AdvertiseIPv6},
		{"wan", wan}, {familyTag("wan", wan), wan}, {"wan_ipv4", c.AdvertiseIPv4WAN}, {"wan_ipv6", c.AdvertiseIPv6WAN},
	} {
		if t.addr.IsValid() {
			out[t.name] = t.addr.String()
		}
	}
	return out
}

func familyTag(tag string, a netip.Addr) string {
	if a.Is4() {
		return tag + "_ipv4"
	}
	return tag + "_ipv6"
}

// DNSConfig returns the complete settings of the DNS server.
func (c *Config) DNSConfig() resolve.Config {
	d := c.DNS
	d.Addrs, d.Datacenter, d.Node, d.Locality = c.DNSListen(), c.Datacenter, c.NodeName, c.Locality
	d.TLSAddrs, d.HTTPSAddrs, d.QUICAddrs = c.DNSTLSListen(), c.DNSHTTPSListen(), c.DNSQUICListen()
	return d
}

func texts[T fmt.Stringer](items []T) []string {
	out := make([]string, len(items))
	for i, item := range items {
		out[i] = item.String()
	}
	return out
}

func loopbackOnly() []netip.Addr {
	return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
}

const unixPrefix = "unix://"

// carrierNAT (RFC 6598) is not routed publicly; overlay networks use it.
var carrierNAT = netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10)

// isPublic reports whether anybody on the internet may reach an address.
func isPublic(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a)
}
