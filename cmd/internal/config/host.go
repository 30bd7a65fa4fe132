package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/internal/hostaddr"
)

// AddrChoice says how an agent has come to its address in the cluster.
type AddrChoice struct {
	hostaddr.Choice
	// Seen are the addresses that the host had then.
	Seen hostaddr.Addrs
	// Configured are bind_addr, advertise_addr, serf_lan and serf_wan as they are written.
	Configured [4]string
}

// Waits reports whether the agent lacks an address. It then serves only its own host, and takes no part in the cluster.
func (c *Config) Waits() bool { return c.NoAddress != "" }

// clusterAddrs completes bind_addr and advertise_addr, and finds out whether the agent must wait for an address.
func (b *builder) clusterAddrs(o LoadOptions) {
	c := &b.cfg
	if b.isUnreadable("bind_addr", c.BindAddr) || b.isUnreadable("advertise_addr", c.AdvertiseAddr) {
		return
	}

	// The key that no file or flag has given a value, if there is one.
	var open *netip.Addr
	key := "bind_addr"
	switch {
	case !c.BindAddr.IsValid():
		open = &c.BindAddr
	case c.BindAddr.IsUnspecified() && !c.AdvertiseAddr.IsValid():
		open = &c.AdvertiseAddr
		key = "advertise_addr"
	}
	if open != nil && b.hostErr != nil {
		b.problem(key, "is missing and the host's addresses cannot be found: %v", b.hostErr)
		return
	}

	choice := b.configuredAddr(o)
	if open != nil && !c.Waits() {
		choice = b.chooseAddr(o, key)
		*open = choice.Addr
	}
	if open != nil && !open.IsValid() {
		*open = b.lastAddr(choice.Record, o)
	}

	b.narrowWildcards(&choice)
	if !c.Waits() {
		choice.Record.Templates = b.templates
	}
	c.AddrChoice = &AddrChoice{Choice: choice, Seen: b.host}
	for i, key := range []string{"bind_addr", "advertise_addr", "serf_lan", "serf_wan"} {
		c.AddrChoice.Configured[i] = b.pending[key].text
	}

	c.AdvertiseAddr = cmp.Or(c.AdvertiseAddr, c.BindAddr)
	c.AdvertiseAddrWAN = cmp.Or(c.AdvertiseAddrWAN, c.AdvertiseAddr)
	if c.BindAddr == netip.IPv6Unspecified() && !c.AdvertiseAddr.IsLoopback() {
		c.OtherFamilyAddr = b.otherFamilyAddr()
	}
}

// isUnreadable reports whether a key has a value that gives no address. That is reported as a mistake already.
func (b *builder) isUnreadable(key string, value netip.Addr) bool {
	return b.hasText(key) && !value.IsValid() && !b.cfg.Waits()
}

// configuredAddr makes the agent wait if the host lacks a configured address that it had. It returns the first
// configured address that the host has.
//
// An address that the host never had is not waited for. As advertise_addr it belongs to a NAT gateway. As bind_addr it is
// a mistake, and the start fails.
func (b *builder) configuredAddr(o LoadOptions) hostaddr.Choice {
	c := &b.cfg
	type setting struct {
		key  string
		addr netip.Addr
	}
	settings := []setting{{"bind_addr", c.BindAddr}, {"advertise_addr", c.AdvertiseAddr}, {"serf_lan", c.SerfLANAddr}}
	if _, on := c.SerfWANListen(); on {
		settings = append(settings, setting{"serf_wan", c.SerfWANAddr})
	}

	choice := hostaddr.Choice{Record: b.record()}
	for _, s := range settings {
		own, has := b.host.Find(s.addr)
		switch {
		case !s.addr.IsGlobalUnicast() || b.hostErr != nil:
		case has && !choice.Addr.IsValid():
			// A template such as GetPrivateIP gives the bridge's address while the lease is late.
			choice.Interim = own.Kind != hostaddr.Ordinary && isTemplate(b.pending[s.key].text)
			choice.Addr = s.addr
			choice.Why = s.key + " names it"
			if !choice.Interim {
				choice.Record = choice.Record.At(own, b.host)
			}
		case !has && b.recordOrEarlier(o).Had(s.addr):
			c.NoAddress = fmt.Sprintf("the host lacks %s, which %s names", s.addr, s.key)
		}
	}
	return choice
}

// chooseAddr chooses the address for a key that is not set. If none fits, the agent waits.
func (b *builder) chooseAddr(o LoadOptions, key string) hostaddr.Choice {
	c := &b.cfg
	if own, has := b.host.Find(c.AdvertiseAddr); has && b.mayUse(own.IP(), o) {
		return hostaddr.Choice{Addr: own.IP(), Why: "advertise_addr names it", Record: b.record().At(own, b.host)}
	}

	// On "::", an operator moves an agent to the other family by giving it only addresses of that family to join.
	record := b.recordOrEarlier(o)
	canJoin := func(a hostaddr.Addr) bool {
		return a.Kind == hostaddr.Ordinary && a.IP().IsGlobalUnicast() && b.joinsFamilyOf(a.IP())
	}
	if record.Own.IsValid() && !b.joinsFamilyOf(record.Own.Addr()) && slices.ContainsFunc(b.host, canJoin) {
		record = hostaddr.Record{}
	}

	choice, tie := hostaddr.Choose(hostaddr.Question{
		Host:       o.Host,
		Addrs:      b.host,
		Record:     record,
		Peers:      func() hostaddr.Peers { return b.peers(o) },
		Public:     b.mayBePublic(o),
		PreferIPv6: b.prefersIPv6(),
		Founds:     c.Bootstrap,
	})
	if stated := b.statedFamilyAddr(choice.Addr); stated.IsValid() && stated != choice.Addr {
		return hostaddr.Choice{Addr: stated, Why: "it is configured", Record: b.record()}
	}

	switch {
	case choice.Addr.IsLoopback():
		b.warn("the host has no private address: other agents cannot reach this one at 127.0.0.1 (bind_addr, advertise_addr)")
	case choice.Addr.IsValid():
	case tie == nil && c.DevMode: // it has no saved copy, and a move would lose its data
		choice.Addr = hostaddr.Loopback()
	case tie == nil:
		c.NoAddress = choice.Why
	case o.Enrolling || hasRun(c.DataDir):
		c.NoAddress = fmt.Sprintf("%v. Choose one with %s or %s", tie, flagOf(key), key)
	default:
		b.problem(key, "is missing, and %v. Choose one with %s", tie, flagOf(key))
	}
	return choice
}

// lastAddr returns what an agent that waits calls its address. It tells no other agent.
func (b *builder) lastAddr(r hostaddr.Record, o LoadOptions) netip.Addr {
	if last := cmp.Or(r.StandIn, r.Own.Addr()); b.mayUse(last, o) {
		return last
	}
	return hostaddr.Loopback()
}

// mayUse reports whether the agent may take an address by itself.
func (b *builder) mayUse(a netip.Addr, o LoadOptions) bool {
	return hostaddr.IsPrivate(a) || (isPublic(a) && b.mayBePublic(o))
}

// mayBePublic reports whether the agent may choose a public address.
func (b *builder) mayBePublic(o LoadOptions) bool {
	c := &b.cfg
	switch {
	case o.Enrolling:
		return true
	case c.DevMode, !b.protected():
		return false
	case c.BindAddr == netip.IPv6Unspecified(): // the user has opened all addresses
		return true
	}
	return c.TLS.RPC.VerifyOutgoing
}

// prefersIPv6 reports whether an agent that listens on "::" advertises IPv6 where no route decides.
func (b *builder) prefersIPv6() bool {
	if b.cfg.BindAddr != netip.IPv6Unspecified() {
		return false
	}

	// Providers return IPv4 unless asked otherwise, as with addr_type=public_v6.
	if i := slices.IndexFunc(b.cfg.Gossip.LAN.Join, IsDiscovery); i >= 0 {
		return strings.Contains(b.cfg.Gossip.LAN.Join[i], "v6")
	}
	return !slices.ContainsFunc(b.host, func(a hostaddr.Addr) bool {
		return a.Kind == hostaddr.Ordinary && a.IP().Is4() && hostaddr.IsPrivate(a.IP())
	})
}

// statedFamilyAddr returns the configured address that an agent on "::" advertises instead of a chosen one. It is
// advertise_addr_ipv4 or advertise_addr_ipv6, by the family of the chosen one. It may be zero.
func (b *builder) statedFamilyAddr(chosen netip.Addr) netip.Addr {
	c := &b.cfg
	switch {
	case c.BindAddr != netip.IPv6Unspecified():
		return netip.Addr{}
	case !chosen.IsGlobalUnicast():
		return cmp.Or(c.AdvertiseIPv4, c.AdvertiseIPv6)
	case chosen.Is4():
		return c.AdvertiseIPv4
	}
	return c.AdvertiseIPv6
}

// otherFamilyAddr returns an address in the family that AdvertiseAddr is not in: the configured one, or else the host's
// only private one, or else its only public one.
func (b *builder) otherFamilyAddr() netip.Addr {
	c := &b.cfg
	configured := c.AdvertiseIPv6
	if c.AdvertiseAddr.Is6() {
		configured = c.AdvertiseIPv4
	}
	if configured.IsValid() {
		return configured
	}

	for _, inScope := range []func(netip.Addr) bool{hostaddr.IsPrivate, isPublic} {
		found := b.host.Where(func(a hostaddr.Addr) bool {
			return a.Kind == hostaddr.Ordinary && a.IP().Is4() != c.AdvertiseAddr.Is4() && inScope(a.IP())
		})
		if len(found) == 1 {
			return found[0].IP()
		}
		if len(found) > 1 {
			break
		}
	}
	return netip.Addr{}
}

// record returns what the agent has saved about its address. It is zero if there is nothing.
func (b *builder) record() hostaddr.Record {
	if b.saved != nil {
		return *b.saved
	}
	b.saved = new(hostaddr.Record)
	if b.cfg.DataDir == "" || b.cfg.DevMode {
		return *b.saved
	}

	// The agent has gone back to a release that does not update the record, and may have moved with it.
	if _, err := os.Stat(filepath.Join(b.cfg.DataDir, formerAcceptedName)); err == nil {
		return *b.saved
	}

	r, err := hostaddr.ReadRecord(b.cfg.DataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		path := filepath.Join(b.cfg.DataDir, hostaddr.RecordFile)
		b.warn(fmt.Sprintf("%s cannot be read, so the agent finds its address anew: %s", path, withoutPath(err)))
	}
	*b.saved = r
	return r
}

// recordOrEarlier is like record. Without one, it has the address at which an earlier release has run.
func (b *builder) recordOrEarlier(o LoadOptions) hostaddr.Record {
	c := &b.cfg
	r := b.record()
	if o.Enrolling && !b.host.Has(r.Own.Addr()) { // an operator sets the host up where it is now
		return hostaddr.Record{}
	}

	// With advertise_addr, the cluster knows only that one. It may never have been on the host.
	if r.Own.IsValid() || c.DataDir == "" || b.hasText("advertise_addr") || o.Published == nil {
		return r
	}
	if earlier := o.Published(c); earlier.IsGlobalUnicast() {
		r.Own = netip.PrefixFrom(earlier, earlier.BitLen())
	}
	return r
}

// hasText reports whether a file or flag gives a key a non-empty value, even an invalid one.
func (b *builder) hasText(key string) bool {
	return b.pending[key].text != "" || b.invalid(key)
}
