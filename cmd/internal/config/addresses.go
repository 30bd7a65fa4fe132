package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"muster/dns"
)

// Addresses are the addresses that an agent listens on and advertises.
type Addresses struct {
	BindAddr         netip.Addr   `key:"bind_addr"`          // for the server port, and the default for gossip
	SerfLANAddr      netip.Addr   `key:"serf_lan"`           // for LAN gossip; zero means BindAddr
	SerfWANAddr      netip.Addr   `key:"serf_wan"`           // for WAN gossip; zero means BindAddr
	AdvertiseAddr    netip.Addr   `key:"advertise_addr"`     // the node's address, and the default for its services
	AdvertiseAddrWAN netip.Addr   `key:"advertise_addr_wan"` // this server's address for other datacenters
	ClientAddrs      []netip.Addr `key:"client_addr"`        // for DNS, HTTP and HTTPS

	// These only become tagged addresses of the node; agents do not connect to them. If one is zero, the node has only
	// AdvertiseAddr or AdvertiseAddrWAN.
	AdvertiseIPv4    netip.Addr `key:"advertise_addr_ipv4"`
	AdvertiseIPv6    netip.Addr `key:"advertise_addr_ipv6"`
	AdvertiseIPv4WAN netip.Addr `key:"advertise_addr_wan_ipv4"`
	AdvertiseIPv6WAN netip.Addr `key:"advertise_addr_wan_ipv6"`

	// OtherFamilyAddr is the address in the IP family that AdvertiseAddr is not in. It lets agents that lack the family
	// of AdvertiseAddr reach an agent that listens on "::". Zero means none.
	Further netip.Addr

	HTTPAddrs  Listeners    `key:"addresses.http"`  // IP addresses or "unix:///path"; empty means ClientAddrs
	HTTPSAddrs []netip.Addr `key:"addresses.https"` // empty means ClientAddrs
	DNSAddrs   []netip.Addr `key:"addresses.dns"`   // empty means ClientAddrs

	// Separate addresses for encrypted DNS, for clients that must not get plaintext DNS. Empty means DNSAddrs. Not in
	// Consul.
	DNSTLSAddrs   []netip.Addr `key:"addresses.dns_tls"`
	DNSHTTPSAddrs []netip.Addr `key:"addresses.dns_https"`
	DNSQUICAddrs  []netip.Addr `key:"addresses.dns_quic"`
}

// Listeners is a list of IP addresses or unix sockets.
type Listeners []string

// Ports are the agent's ports. -1 turns a port off, and 0 picks a free one.
type Ports struct {
	DNS      int `key:"dns"`       // UDP and TCP
	DNSTLS   int `key:"dns_tls"`   // RFC 7858; not in Consul
	DNSHTTPS int `key:"dns_https"` // RFC 8484; not in Consul
	DNSQUIC  int `key:"dns_quic"`  // RFC 9250, UDP; not in Consul
	HTTP     int `key:"http"`
	HTTPS    int `key:"https"`
	Server   int `key:"server"`   // raft and RPC on servers; cannot be off
	SerfLAN  int `key:"serf_lan"` // LAN gossip, UDP and TCP; cannot be off
	SerfWAN  int `key:"serf_wan"` // WAN gossip on servers, UDP and TCP
}

// HTTPListen returns the HTTP API's addresses as "ip:port" or "unix:///path". It is empty if HTTP is off.
func (c *Config) HTTPListen() []string {
	hosts := c.HTTPAddrs
	if len(hosts) == 0 {
		hosts = toStrings(c.ClientAddrs)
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

// DNSListen returns the DNS server's addresses as "ip:port". It is empty if DNS is off.
func (c *Config) DNSListen() []string {
	return c.clientListen(c.DNSAddrs, c.Ports.DNS)
}

// DNSTLSListen is like DNSListen, for DNS over TLS.
func (c *Config) DNSTLSListen() []string {
	return c.clientListen(orDNS(c, c.DNSTLSAddrs), c.Ports.DNSTLS)
}

// DNSHTTPSListen is like DNSListen, for DNS over HTTPS.
func (c *Config) DNSHTTPSListen() []string {
	return c.clientListen(orDNS(c, c.DNSHTTPSAddrs), c.Ports.DNSHTTPS)
}

// DNSQUICListen is like DNSListen, for DNS over QUIC.
func (c *Config) DNSQUICListen() []string {
	return c.clientListen(orDNS(c, c.DNSQUICAddrs), c.Ports.DNSQUIC)
}

// EncryptsDNS reports whether any encrypted DNS port is on.
func (c *Config) EncryptsDNS() bool {
	return c.Ports.DNSTLS >= 0 || c.Ports.DNSHTTPS >= 0 || c.Ports.DNSQUIC >= 0
}

// orDNS returns own, or the addresses of plaintext DNS if own is empty.
func orDNS(c *Config, own []netip.Addr) []netip.Addr {
	if len(own) == 0 {
		return c.DNSAddrs
	}
	return own
}

// HTTPSListen returns the HTTPS API's addresses as "ip:port". It is empty if HTTPS is off.
func (c *Config) HTTPSListen() []string {
	return c.clientListen(c.HTTPSAddrs, c.Ports.HTTPS)
}

// clientListen joins a port with addrs, or with ClientAddrs if addrs is empty.
func (c *Config) clientListen(addrs []netip.Addr, port int) []string {
	if port < 0 {
		return nil
	}
	if len(addrs) == 0 {
		addrs = c.ClientAddrs
	}
	out := toStrings(addrs)
	for i, host := range out {
		out[i] = net.JoinHostPort(host, strconv.Itoa(port))
	}
	return out
}

// ServerListen returns the address of the server port as "ip:port".
func (c *Config) ServerListen() string {
	return net.JoinHostPort(c.BindAddr.String(), strconv.Itoa(c.Ports.Server))
}

// SerfLANListen returns the address of LAN gossip. Port 0 means any free port.
func (c *Config) SerfLANListen() netip.AddrPort {
	return netip.AddrPortFrom(cmp.Or(c.SerfLANAddr, c.BindAddr), uint16(c.Ports.SerfLAN))
}

// SerfWANListen returns the address of WAN gossip. on is false on clients and if the port is off.
func (c *Config) SerfWANListen() (at netip.AddrPort, on bool) {
	if !c.Server || c.Ports.SerfWAN < 0 {
		return netip.AddrPort{}, false
	}
	return netip.AddrPortFrom(cmp.Or(c.SerfWANAddr, c.BindAddr), uint16(c.Ports.SerfWAN)), true
}

// TaggedAddresses returns this node's addresses under the tags that Consul clients use.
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
func (c *Config) DNSConfig() dns.Config {
	d := c.DNS
	d.Addrs, d.Datacenter, d.Node, d.Locality = c.DNSListen(), c.Datacenter, c.NodeName, c.Locality
	d.TLSAddrs, d.HTTPSAddrs, d.QUICAddrs = c.DNSTLSListen(), c.DNSHTTPSListen(), c.DNSQUICListen()
	return d
}

func toStrings[T fmt.Stringer](items []T) []string {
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

// carrierNAT (RFC 6598) is not routed publicly. Overlay networks use it.
var carrierNAT = netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10)

// isPublic reports whether an address is routable on the internet.
func isPublic(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a)
}
