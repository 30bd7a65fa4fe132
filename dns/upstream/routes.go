package upstream

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"muster/catalog/pkg/sockets"
)

const (
	// fileInterval is how often Config.File and Config.HostsFile are read. Polling also sees a link that changes its target.
	fileInterval = time.Second
	// hostInterval is how often a host name is looked up, and hostRetry how often after a failure.
	hostInterval, hostRetry = 30 * time.Second, 2 * time.Second
	// hostTimeout limits the lookup of all host names, which a start and a reload wait for.
	hostTimeout = 2 * time.Second
)

// routes is a configuration with the addresses that its file and its host names stand for at one time. It is immutable.
type routes struct {
	Config
	found     map[string]source // by file name or "host:port"
	rules     map[string]*rule  // by domain, in wire format
	upstreams map[netip.AddrPort]*upstream
	cache     *replyCache
	hosts     *hosts
}

// source is what is known of a file or a host name.
type source struct {
	addrs []netip.AddrPort // of the last reading that found any
	err   error            // of the last reading
	next  time.Time        // when to read it again
}

// rule holds the upstreams for the names at and below a domain.
type rule struct {
	domain  string
	members []member // as configured
	missing []error  // why a file or a host name has no address
}

// member is an upstream's place in a rule.
type member struct {
	*upstream
	source    string // the file or the host name that gave the address, if any
	preferred bool   // nothing is configured before it
}

// ruleFor returns the rule with the longest domain that contains a name, or nil.
func (rt *routes) ruleFor(name []byte) *rule {
	for ; ; name = name[1+name[0]:] {
		if found := rt.rules[string(name)]; found != nil || name[0] == 0 {
			return found
		}
	}
}

// newRoutes builds the rules. It takes the upstreams' health and the cache over from the routes before.
func newRoutes(cfg Config, found map[string]source, names *hosts, before *routes) *routes {
	rt := &routes{Config: cfg, found: found, hosts: names, rules: map[string]*rule{}, upstreams: map[netip.AddrPort]*upstream{}, cache: before.cache}
	if rt.cache == nil || cfg.CacheBytes != before.CacheBytes {
		rt.cache = newReplyCache(cfg.CacheBytes)
	}
	for domain, servers := range cfg.sources() {
		to := &rule{domain: domain}
		for i, server := range servers {
			from, origin := found[server], server
			if a, err := netip.ParseAddrPort(server); err == nil {
				from.addrs, origin = []netip.AddrPort{a}, ""
			}
			if len(from.addrs) == 0 && from.err != nil {
				to.missing = append(to.missing, fmt.Errorf("recursor %s: %w", server, from.err))
			}
			for k, a := range from.addrs {
				if slices.ContainsFunc(to.members, func(m member) bool { return m.addr == a }) {
					continue
				}
				// The addresses of a host name are one server. A file lists servers in the order of preference.
				to.members = append(to.members, member{rt.adopt(a, before), origin, i == 0 && (k == 0 || server != cfg.File)})
			}
		}
		if name, err := wireName(domain); err == nil { // the configuration is validated
			rt.rules[string(name)] = to
		}
	}
	return rt
}

// adopt returns the one upstream for an address.
func (rt *routes) adopt(a netip.AddrPort, before *routes) *upstream {
	if rt.upstreams[a] == nil {
		rt.upstreams[a] = before.upstreams[a]
	}
	if rt.upstreams[a] == nil {
		rt.upstreams[a] = newUpstream(a)
	}
	return rt.upstreams[a]
}

// sameUpstreams reports whether all names go to the same upstreams in the same order.
func (rt *routes) sameUpstreams(other *routes) bool {
	return maps.EqualFunc(rt.rules, other.rules, func(a, b *rule) bool {
		return slices.EqualFunc(a.members, b.members, func(a, b member) bool { return a.addr == b.addr && a.preferred == b.preferred })
	})
}

// sources returns Rules, with File after the servers of the root.
func (c *Config) sources() map[string][]string {
	if c.File == "" {
		return c.Rules
	}
	all := map[string][]string{}
	maps.Copy(all, c.Rules)
	all["."] = append(slices.Clip(all["."]), c.File)
	return all
}

// Reload replaces the configuration. The cache is flushed if any name gets other upstreams. After Start, Reload waits
// for the lookup of host names, for at most two seconds.
func (r *Resolver) Reload(cfg Config) {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	r.reload(cfg)

	if r.system != nil {
		r.system.reload(cfg)
	}
}

func (r *Resolver) reload(cfg Config) {
	r.stopFollowing()
	if !r.started {
		r.install(r.ctx, cfg, nil, nil)
		return
	}
	known := maps.Clone(r.routes.Load().found)
	for name, s := range known {
		s.next = time.Time{}
		known[name] = s
	}
	ctx, cancel := context.WithCancel(r.ctx)
	r.stopFollowing = cancel
	known = r.readSources(ctx, &cfg, known)
	var names *hosts
	if was := r.routes.Load(); was.HostsFile == cfg.HostsFile {
		names = was.hosts
	}
	names = r.readHosts(cfg.HostsFile, names, 0)
	r.install(ctx, cfg, known, names)
	if len(known) == 0 && names == nil {
		return
	}
	r.spawn(func() {
		for r.beat.Tick(ctx, fileInterval) == nil {
			known, names = r.readSources(ctx, &cfg, known), r.readHosts(cfg.HostsFile, names, hostsSettleTime)
			r.install(ctx, cfg, known, names)
		}
	})
}

// Start reads the files, looks up the host names, and follows them until Close. own are the addresses that this server
// listens on, which are never upstreams.
func (r *Resolver) Start(own []netip.AddrPort) {
	r.SetOwn(own)
	r.follow()
}

// follow is Start for a resolver that knows this server's addresses.
func (r *Resolver) follow() {
	r.reloading.Lock()
	defer r.reloading.Unlock()

	r.started = true
	r.reload(r.routes.Load().Config)
}

// SetOwn replaces the addresses that were passed to Start. They apply from the next reading of the file or a host name.
func (r *Resolver) SetOwn(own []netip.AddrPort) { r.own.Store(&own) }

// install makes a configuration the current one, unless ctx has ended because a later one is on its way.
func (r *Resolver) install(ctx context.Context, cfg Config, found map[string]source, names *hosts) {
	r.mu.Lock()
	if ctx.Err() != nil {
		r.mu.Unlock()
		return
	}
	before := r.routes.Load()
	rt := newRoutes(cfg, found, names, before)
	if !rt.sameUpstreams(before) {
		rt.cache = newReplyCache(cfg.CacheBytes)
	}
	r.routes.Store(rt)
	r.mu.Unlock()
	r.metrics.Cached(rt.cache.size())
}

// readSources reads the file and looks up the host names that are due. A source that fails keeps its addresses: a file
// is empty for a moment while it is rewritten, and the lookup of a host name may need that very host.
func (r *Resolver) readSources(ctx context.Context, cfg *Config, known map[string]source) map[string]source {
	lookups, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	type reading struct {
		name string
		source
	}
	readings, found := make(chan reading), map[string]source{}
	for _, servers := range cfg.sources() {
		for _, name := range servers {
			if _, err := netip.ParseAddrPort(name); err != nil {
				found[name] = known[name]
			}
		}
	}
	for name, s := range found {
		go func() { readings <- reading{name, r.readSource(lookups, name, name == cfg.File, s)} }()
	}
	for range len(found) {
		now := <-readings
		found[now.name] = now.source
		switch was := known[now.name]; {
		case ctx.Err() != nil:
		case now.err != nil && was.err == nil:
			r.log.Warn("cannot find recursors, and keeps trying", "source", now.name, "error", now.err, "kept", now.addrs)
		case now.err == nil && (was.err != nil || !slices.Equal(was.addrs, now.addrs)):
			r.log.Info("found recursors", "source", now.name, "recursors", now.addrs)
		}
	}
	return found
}

// readSource reads a file or looks up a host name, if that is due.
func (r *Resolver) readSource(ctx context.Context, name string, isFile bool, s source) source {
	if time.Now().Before(s.next) {
		return s
	}
	var addrs []netip.AddrPort
	if isFile {
		addrs, s.err = readResolvConf(name)
	} else {
		addrs, s.err = r.lookUpHost(ctx, name)
	}
	addrs = slices.DeleteFunc(addrs, func(a netip.AddrPort) bool { return Reaches(a, *r.own.Load()) })
	switch {
	case len(addrs) > 0:
		s.addrs = addrs
	case s.err == nil:
		s.err = errors.New("has no address but this server's own")
	}
	switch {
	case isFile:
	case s.err != nil:
		s.next = time.Now().Add(hostRetry)
	default:
		s.next = time.Now().Add(hostInterval)
	}
	return s
}

// readResolvConf returns the name servers of a file in the format of resolv.conf. An address may have a port.
func readResolvConf(path string) ([]netip.AddrPort, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	var addrs []netip.AddrPort
	for words := range wordsByLine(text, "#;") {
		if len(words) < 2 || words[0] != "nameserver" {
			continue
		}
		server := words[1]
		if a, err := netip.ParseAddrPort(server); err == nil {
			addrs = append(addrs, a)
		} else if a, err := netip.ParseAddr(server); err == nil {
			addrs = append(addrs, netip.AddrPortFrom(a, 53))
		}
	}
	if len(addrs) == 0 {
		return nil, errors.New("has no nameserver line with an address")
	}
	return addrs, nil
}

// lookUpHost returns the addresses of "host:port". They are sorted, so that a rotating answer is no change.
func (r *Resolver) lookUpHost(ctx context.Context, server string) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(server)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, err
	}
	ips, err := r.lookup(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	return addrs, nil
}

// Reaches reports whether a query to an address arrives at one of this host's listeners.
func Reaches(to netip.AddrPort, listeners []netip.AddrPort) bool {
	addr := to.Addr().Unmap().WithZone("")
	switch addr { // the kernel sends packets for these to loopback
	case netip.IPv4Unspecified():
		addr = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case netip.IPv6Unspecified():
		addr = netip.IPv6Loopback()
	}
	return slices.ContainsFunc(listeners, func(l netip.AddrPort) bool {
		at := l.Addr().Unmap().WithZone("")
		return l.Port() == to.Port() && (at == addr || at.IsUnspecified() && isLocal(addr))
	})
}

// isLocal reports whether an address belongs to this host.
func isLocal(addr netip.Addr) bool {
	local, _ := sockets.IsHostAddr(addr) // without the host's addresses, the loop probe finds the mistake
	return local
}

// FileError returns why the last reading of Config.File gave no recursor, or nil. The recursors of an earlier reading
// stay in use, but only until the process ends.
func (r *Resolver) FileError() error {
	rt := r.routes.Load()
	return rt.found[rt.File].err
}
