package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/cmd/internal/hostaddr"
	"muster/dns/resolve"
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
	OtherFamilyAddr netip.Addr

	HTTPAddrs  Listeners    `key:"addresses.http"`  // IP addresses or "unix:///path"; empty means ClientAddrs
	HTTPSAddrs []netip.Addr `key:"addresses.https"` // empty means ClientAddrs
	DNSAddrs   []netip.Addr `key:"addresses.dns"`   // empty means ClientAddrs

	// Separate addresses for encrypted DNS, for clients that must not get plaintext DNS. Empty means DNSAddrs. Not in
	// Consul.
	DNSTLSAddrs   []netip.Addr `key:"addresses.dns_tls"`
	DNSHTTPSAddrs []netip.Addr `key:"addresses.dns_https"`
	DNSQUICAddrs  []netip.Addr `key:"addresses.dns_quic"`

	// DNSContainerAddrs serve DNS on port 53, only to this host and its containers. Not in Consul.
	DNSContainerAddrs []netip.Addr `key:"addresses.dns_containers" reload:"yes"`

	// listenTemplates has those of the lists above that are templates, by key. It is never changed, only replaced.
	listenTemplates map[string]listenTemplate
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
	var out []string
	for _, host := range c.httpHosts() {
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
	return c.clientListen(dnsKey, c.Ports.DNS)
}

// DNSTLSListen is like DNSListen, for DNS over TLS.
func (c *Config) DNSTLSListen() []string {
	return c.clientListen(dnsTLSKey, c.Ports.DNSTLS)
}

// DNSHTTPSListen is like DNSListen, for DNS over HTTPS.
func (c *Config) DNSHTTPSListen() []string {
	return c.clientListen(dnsHTTPSKey, c.Ports.DNSHTTPS)
}

// DNSQUICListen is like DNSListen, for DNS over QUIC.
func (c *Config) DNSQUICListen() []string {
	return c.clientListen(dnsQUICKey, c.Ports.DNSQUIC)
}

// EncryptsDNS reports whether any encrypted DNS port is on.
func (c *Config) EncryptsDNS() bool {
	return c.Ports.DNSTLS >= 0 || c.Ports.DNSHTTPS >= 0 || c.Ports.DNSQUIC >= 0
}

// DNSContainerListen is like DNSListen, for containers. Their resolv.conf cannot name a port, so it is always 53.
func (c *Config) DNSContainerListen() []string {
	if c.Ports.DNS < 0 || len(c.DNSContainerAddrs) == 0 {
		return nil
	}

	return c.clientListen(containersKey, 53)
}

// HTTPSListen returns the HTTPS API's addresses as "ip:port". It is empty if HTTPS is off or closed.
func (c *Config) HTTPSListen() []string {
	if c.ClosedHTTPS != nil {
		return nil
	}
	return c.clientListen(httpsKey, c.Ports.HTTPS)
}

// clientListen joins a port with the addresses of a listener.
func (c *Config) clientListen(key string, port int) []string {
	if port < 0 {
		return nil
	}
	out := toStrings(c.addrsFor(key))
	for i, host := range out {
		out[i] = net.JoinHostPort(host, strconv.Itoa(port))
	}
	return out
}

// ServerListen returns the address of the server port as "ip:port".
func (c *Config) ServerListen() string {
	return c.clusterListen(c.BindAddr, c.Ports.Server).String()
}

// SerfLANListen returns the address of LAN gossip. Port 0 means any free port.
func (c *Config) SerfLANListen() netip.AddrPort {
	return c.clusterListen(cmp.Or(c.SerfLANAddr, c.BindAddr), c.Ports.SerfLAN)
}

// SerfWANListen returns the address of WAN gossip. on is false on clients and if the port is off.
func (c *Config) SerfWANListen() (at netip.AddrPort, on bool) {
	if !c.Server || c.Ports.SerfWAN < 0 {
		return netip.AddrPort{}, false
	}
	return c.clusterListen(cmp.Or(c.SerfWANAddr, c.BindAddr), c.Ports.SerfWAN), true
}

// clusterListen returns where a port for other agents listens. An agent that waits for its address uses a free port on
// loopback, where none of them looks.
func (c *Config) clusterListen(a netip.Addr, port int) netip.AddrPort {
	if c.Waits() {
		return netip.AddrPortFrom(hostaddr.Loopback(), 0)
	}
	return netip.AddrPortFrom(a, uint16(port))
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
func (c *Config) DNSConfig() resolve.Config {
	d := c.DNS
	d.Addrs, d.Datacenter, d.Node, d.Locality = c.DNSListen(), c.Datacenter, c.NodeName, c.Locality
	d.TLSAddrs, d.HTTPSAddrs, d.QUICAddrs = c.DNSTLSListen(), c.DNSHTTPSListen(), c.DNSQUICListen()
	d.ContainerAddrs = c.DNSContainerListen()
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

// isPublic reports whether an address is routable on the internet.
func isPublic(a netip.Addr) bool { return hostaddr.IsPublic(a) }

func (b *builder) addresses() {
	c := &b.cfg
	b.advertise("advertise_addr", c.AdvertiseAddr)
	b.advertise("advertise_addr_wan", c.AdvertiseAddrWAN)
	b.advertiseFamily("advertise_addr_ipv4", c.AdvertiseIPv4, "IPv4", netip.Addr.Is4)
	b.advertiseFamily("advertise_addr_ipv6", c.AdvertiseIPv6, "IPv6", netip.Addr.Is6)
	b.advertiseFamily("advertise_addr_wan_ipv4", c.AdvertiseIPv4WAN, "IPv4", netip.Addr.Is4)
	b.advertiseFamily("advertise_addr_wan_ipv6", c.AdvertiseIPv6WAN, "IPv6", netip.Addr.Is6)
	b.refuseLinkLocal("bind_addr", c.BindAddr)
	b.refuseLinkLocal("serf_lan", c.SerfLANAddr)
	b.refuseLinkLocal("serf_wan", c.SerfWANAddr)
	b.port(&c.Ports.DNS, "ports.dns", -1)
	b.port(&c.Ports.DNSTLS, "ports.dns_tls", -1)
	b.port(&c.Ports.DNSHTTPS, "ports.dns_https", -1)
	b.port(&c.Ports.DNSQUIC, "ports.dns_quic", -1)
	b.port(&c.Ports.HTTP, "ports.http", -1)
	b.port(&c.Ports.HTTPS, "ports.https", -1)
	b.port(&c.Ports.Server, "ports.server", 0)
	b.port(&c.Ports.SerfLAN, "ports.serf_lan", 0)
	b.port(&c.Ports.SerfWAN, "ports.serf_wan", -1)
}

// advertise validates an advertise address.
func (b *builder) advertise(key string, a netip.Addr) {
	if a.IsUnspecified() || a.IsMulticast() {
		b.problem(key, "%s is not an address that others can reach", a)
	}
	b.refuseLinkLocal(key, a)
}

// advertiseFamily validates an advertise address that must be in one IP family.
func (b *builder) advertiseFamily(key string, a netip.Addr, name string, family func(netip.Addr) bool) {
	if a.IsValid() && !family(a) {
		b.problem(key, "%s is no %s address", a, name)
		return
	}
	b.advertise(key, a)
}

// refuseLinkLocal refuses addresses that are valid on one link only, such as fe80::1%eth0.
func (b *builder) refuseLinkLocal(key string, a netip.Addr) {
	if a.Zone() != "" || a.Is6() && a.IsLinkLocalUnicast() {
		b.problem(key, "%s works only on one link of this machine, so other agents cannot use it: choose an address that does not begin with fe80", a)
	}
}

// readAddrs parses addresses separated by spaces. Validate evaluates no templates, so the zero Addr stands in for their
// result.
func readAddrs(b *builder, key string, to any, from string) error {
	addrs := to.(*[]netip.Addr)
	if words, known := b.expandList(key, from); known {
		*addrs = b.parseAddrs(key, words)
	} else {
		*addrs = []netip.Addr{{}}
	}
	return nil
}

// readListeners is like readAddrs, but also accepts unix sockets.
func readListeners(b *builder, key string, to any, from string) error {
	out := to.(*Listeners)
	words, known := b.expandList(key, from)
	if !known {
		*out = toStrings([]netip.Addr{{}})
		return nil
	}
	*out = nil
	var sockets, rest []string
	for _, text := range words {
		path, unix := strings.CutPrefix(text, unixPrefix)
		switch {
		case unix && !strings.HasPrefix(path, "/"):
			b.problem(key, "%q is not unix:///path", text)
		case unix:
			sockets = append(sockets, text)
		default:
			rest = append(rest, text)
		}
	}
	if len(rest) > 0 || len(sockets) == 0 {
		*out = toStrings(b.parseAddrs(key, rest))
	}
	*out = append(*out, sockets...)
	return nil
}

func (b *builder) parseAddrs(key string, list []string) []netip.Addr {
	var out []netip.Addr
	for _, text := range list {
		a, err := b.parseAddr(key, text)
		if err != nil {
			b.problem(key, "%v", err)
			continue
		}
		if slices.Contains(out, a) {
			b.problem(key, "%s is given twice", a)
			continue
		}
		out = append(out, a)
	}
	_, mayComeLater := b.cfg.listenTemplates[key]
	if len(list) == 0 && !mayComeLater && key != containersKey {
		b.problem(key, "has no address; to turn a port off, set it to -1")
	}
	return withoutCovered(out)
}

// withoutCovered removes the addresses that a wildcard in the list covers, because the port cannot be bound twice. "::"
// covers both families.
func withoutCovered(list []netip.Addr) []netip.Addr {
	if slices.Contains(list, netip.IPv6Unspecified()) {
		return []netip.Addr{netip.IPv6Unspecified()}
	}
	if slices.Contains(list, netip.IPv4Unspecified()) {
		return slices.DeleteFunc(list, func(a netip.Addr) bool { return a.Is4() && !a.IsUnspecified() })
	}
	return list
}

func (b *builder) parseAddr(key, text string) (netip.Addr, error) {
	a, err := netip.ParseAddr(b.unbracket(key, text))
	if err != nil || strings.Contains(a.Zone(), "]") { // [fe80::1%eth0]:80
		return netip.Addr{}, fmt.Errorf("%q is not an IP address", text)
	}
	return a.Unmap(), nil
}

// unbracket removes the brackets around an IPv6 address. It tolerates a single bracket, because Consul accepts
// that in retry_join and recursors.
func (b *builder) unbracket(key, text string) string {
	bare, opens := strings.CutPrefix(text, "[")
	bare, closes := strings.CutSuffix(bare, "]")
	if opens == closes {
		return bare
	}
	if _, err := netip.ParseAddr(bare); err != nil || strings.Contains(bare, "]") {
		return text
	}
	p := b.problemAt(key, "%q has one bracket: write %q", text, bare)
	p.Tolerated = true
	b.problems = append(b.problems, p)
	return bare
}

// port validates a port number. least is -1 for ports that can be off.
func (b *builder) port(n *int, key string, least int) {
	if *n < least || *n > 65535 {
		b.problem(key, "port %d is outside %d..65535", *n, least)
		*n = -1 // avoid follow-up reports of clashes
	}
}
