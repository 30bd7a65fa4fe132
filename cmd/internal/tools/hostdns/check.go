package hostdns

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Reply is a DNS server's reply to a query for addresses.
type Reply struct {
	Rcode string // "NOERROR", "NXDOMAIN", ...
	Addrs []netip.Addr
	Alias string // the target of the last CNAME, if any
	TTL   int    // of the name's own records, in seconds
}

// isBareAlias reports whether the reply has an alias, but not the alias's address.
func (r Reply) isBareAlias() bool { return r.Rcode == "NOERROR" && r.Alias != "" && len(r.Addrs) == 0 }

// isFinal reports whether a program accepts the reply, and asks no other server.
func (r Reply) isFinal() bool { return r.Rcode == "NOERROR" || r.Rcode == "NXDOMAIN" }

// RecursorsRemedy says what to do about an alias that the agent cannot follow.
const RecursorsRemedy = `add {"recursors": ["ADDRESS OF YOUR RESOLVER"]} to the agent's config files, and run "muster reload"`

// Checker follows a name from muster through the host's resolver to its programs.
type Checker struct {
	Host   *Host
	Port53 []Listener // listeners on port 53 of this machine
	// Query asks a server for the addresses of a name. An error means that it did not reply.
	Query func(ctx context.Context, server netip.AddrPort, name string) (Reply, error)
	// FailsValidation reports whether a server answers SERVFAIL because of DNSSEC: it has addresses, but rejects them.
	FailsValidation func(ctx context.Context, server netip.AddrPort, name string) bool
	// Lookup resolves a name as programs on this machine do, and names the method. A missing name is not an error.
	Lookup func(ctx context.Context, name string) (addrs []netip.Addr, how string, err error)
	// Bias is [Bias]. It may be nil.
	Bias func([]netip.Addr) string

	agrees func([]netip.Addr) bool // compares an answer with muster's
	remedy string                  // for a resolver that fails to validate muster's answers
	alias  string                  // muster's answer, if that is only an alias
	ttl    int                     // of muster's answer
	zone   string                  // of the name; may be empty
}

// Hop is the result of one step of a lookup.
type Hop struct {
	Hop  string // "muster", "config", "resolver", "resolv.conf", "program", "containers"
	OK   bool
	Text string
}

// Report is the result of Checker.Check.
type Report struct {
	Name string
	OK   bool // all hops are OK
	Hops []Hop
	// Bias says which address glibc prefers, if any. That is no failure.
	Bias string `json:",omitempty"`
	// Warnings name what fails for other programs or other names. They do not change OK.
	Warnings []Warning `json:",omitempty"`
}

// Warning is a problem at a hop that the checked lookup does not have.
type Warning struct {
	Hop  string
	Text string
}

func (r *Report) add(hop string, ok bool, format string, args ...any) {
	r.Hops = append(r.Hops, Hop{hop, ok, fmt.Sprintf(format, args...)})
	r.OK = ok && (r.OK || len(r.Hops) == 1)
}

// DefaultName returns a name in zone that has an answer in every cluster with a server.
func DefaultName(zone string) string { return "consul.service." + zone }

// Check resolves a name at muster, at the resolver, at the servers of resolv.conf, and as programs do. It compares
// each answer with muster's. If muster has no answer, it stops there.
func (c *Checker) Check(ctx context.Context, t *Target, kind Kind, resolver netip.AddrPort, name string) (*Report, error) {
	rc, err := c.Host.resolvConf()
	if err != nil {
		return nil, err
	}
	if c.remedy = `"muster resolver apply" gives it the trust anchors`; len(t.Anchors) == 0 {
		c.remedy = `sign the zone with "muster dnssec enable", then run "muster resolver apply"`
	}
	r := &Report{Name: name}
	ours, err := c.Query(ctx, t.Server, name)
	switch {
	case err != nil:
		r.add("muster", false, "muster does not answer at %s: %v", t.Server, err)
		return r, nil
	case ours.isBareAlias() && !t.forwards():
		// Most resolvers follow the alias themselves, so the later hops decide. Any address will do.
		r.add("muster", true, "muster at %s answers with the alias %s, and no address", t.Server, ours.Alias)
		c.alias = ours.Alias
		c.agrees = func(theirs []netip.Addr) bool { return len(theirs) > 0 }
	case len(ours.Addrs) == 0:
		r.add("muster", false, "muster itself answers %s, without an address: check a name that has one", ours.Rcode)
		return r, nil
	default:
		r.add("muster", true, "muster at %s answers %s", t.Server, formatAddrs(ours.Addrs))
		c.alias = ""
		c.agrees = func(theirs []netip.Addr) bool {
			return overlap(theirs, ours.Addrs) || c.draws(ctx, t.Server, name, ours)
		}
	}

	c.ttl = ours.TTL
	c.zone = zoneOf(name, t.Zones)

	if kind == Unbound {
		c.unboundConfig(r, t)
	}
	if kind == Resolved {
		c.resolvedConfig(ctx, r, t)
	}

	first := rc.first()
	if kind == Resolvconf {
		c.hop(ctx, r, "resolv.conf", fmt.Sprintf("%s, which %s asks,", first, resolvConfPath), netip.AddrPortFrom(first, 53))
	} else {
		c.local(ctx, r, kind, resolver)
		if first == resolver.Addr() {
			r.add("resolv.conf", true, "%s asks %s first", resolvConfPath, first)
		} else {
			c.hop(ctx, r, "resolv.conf", fmt.Sprintf("%s, which %s asks instead of %s,", first, resolvConfPath, resolver.Addr()), netip.AddrPortFrom(first, 53))
		}
	}

	if r.OK { // otherwise the first server needs work, and the others may be right as they are
		c.fallbacks(ctx, r, c.Host.fallbacksOf(rc))
	}

	if c.Host.Live() {
		c.program(ctx, r)
		if c.Bias != nil {
			r.Bias = c.Bias(ours.Addrs)
		}
	}
	return r, nil
}

// zoneOf returns the zone that a name is in, or "".
func zoneOf(name string, zones []string) string {
	for _, zone := range zones {
		if strings.HasSuffix(strings.ToLower(name), "."+strings.ToLower(zone)) {
			return zone
		}
	}
	return ""
}

// fallbacks reports each further server of resolv.conf that gives programs another answer than muster's.
func (c *Checker) fallbacks(ctx context.Context, r *Report, f Fallbacks) {
	for _, server := range f.Servers {
		theirs, err := c.Query(ctx, netip.AddrPortFrom(server, 53), r.Name)
		if err != nil || !theirs.isFinal() { // programs then use another server
			continue
		}
		if len(theirs.Addrs) > 0 && c.agrees(theirs.Addrs) {
			continue
		}

		harm, always := f.Harm(server)
		text := harm + ": " + FallbackRemedy
		if always {
			r.add("resolv.conf", false, "%s", text)
		} else {
			r.Warnings = append(r.Warnings, Warning{"resolv.conf", text})
		}
	}
}

// unboundConfig adds a failed hop for each zone that unbound may come to deny, whatever it answers now.
func (c *Checker) unboundConfig(r *Report, t *Target) {
	for _, z := range c.Host.unboundDeniable(t.names()) {
		remedy := fmt.Sprintf(`add "%s-no-cache: yes" to its %[1]s-zone in %s, and reload unbound`, z.kind, z.file)
		if f, err := c.Host.inspect(z.file); err == nil && f.refusal == "" {
			remedy = fmt.Sprintf(`run "muster resolver apply", which updates %s`, z.file)
		}
		r.add("config", false, "one mistyped name can make unbound deny all of %s: %s", z.name, remedy)
	}
}

// resolvedConfig adds a failed hop for each global server of systemd-resolved that stands beside muster, and lacks its
// answer. The first name that muster refuses makes systemd-resolved change to that server, and it stays there.
func (c *Checker) resolvedConfig(ctx context.Context, r *Report, t *Target) {
	servers := c.Host.resolvedServers()
	if !slices.ContainsFunc(servers, func(s globalServer) bool { return s.addr == t.Server }) {
		return // a delegate or a link has the zone
	}

	for _, s := range servers {
		if s.addr == t.Server {
			continue
		}

		theirs, err := c.Query(ctx, s.addr, r.Name)
		if err == nil && len(theirs.Addrs) > 0 && c.agrees(theirs.Addrs) { // another agent
			continue
		}
		r.add("config", false, "%s has DNS=%s beside muster, so services are missing once systemd-resolved changes to "+
			`that server: "muster resolver plan" says what to do`, s.file, recursorText(s.addr))
	}
}

// local queries the resolver on this machine. The hop fails if another program listens at its address.
func (c *Checker) local(ctx context.Context, r *Report, kind Kind, at netip.AddrPort) {
	for _, l := range c.Port53 {
		if l.PID != 0 && l.Addr.Port() == at.Port() && l.covers(at.Addr()) && !isKind(l.Program, kind) {
			r.add("resolver", false, "%s should be %s, but is %s", at, kind.Title(), &l)
			return
		}
	}
	c.hop(ctx, r, "resolver", kind.Title()+" at "+at.String(), at)
}

// isKind reports whether program is the one that listens for the given kind of resolver.
func isKind(program string, kind Kind) bool {
	if kind == NetworkManager {
		kind = Dnsmasq
	}
	k, known := kindOf(program)
	return known && k == kind
}

// hop queries a server and compares its reply with muster's.
func (c *Checker) hop(ctx context.Context, r *Report, hop, who string, server netip.AddrPort) {
	theirs, err := c.Query(ctx, server, r.Name)
	switch {
	case err != nil:
		r.add(hop, false, "%s does not answer: %v", who, err)
	case theirs.Rcode == "SERVFAIL" && c.FailsValidation(ctx, server, r.Name):
		r.add(hop, false, "%s validates, and rejects muster's answer: %s", who, c.remedy)
	case c.alias != "" && theirs.isBareAlias():
		r.add(hop, false, "%s does not follow the alias, and muster has no recursor for it: %s", who, RecursorsRemedy)
	case c.alias != "" && theirs.Alias != "" && len(theirs.Addrs) == 0:
		r.add(hop, false, "%s follows the alias, and answers %s for %s", who, theirs.Rcode, theirs.Alias)
	case theirs.Rcode == "NOERROR" && len(theirs.Addrs) == 0 && c.passesPublicAddress(ctx, server):
		r.add(hop, false, "%s asks muster, but drops private addresses from the answer, as a defence against DNS rebinding: "+
			`add "rebind-domain-ok=/%s/" for dnsmasq, or "private-domain: %[2]s" for unbound, and restart it`, who, c.zone)
	case len(theirs.Addrs) == 0:
		r.add(hop, false, "%s answers %s: it does not ask muster", who, theirs.Rcode)
	case !c.agrees(theirs.Addrs):
		r.add(hop, false, "%s answers %s: it asks another server", who, formatAddrs(theirs.Addrs))
	default:
		r.add(hop, true, "%s answers %s", who, formatAddrs(theirs.Addrs))
	}

	if len(theirs.Addrs) > 0 { // also if they differ from muster's, because the resolver may have kept them
		c.warnOfLongerTTL(ctx, r, hop, server, theirs)
	}
}

// passesPublicAddress reports whether a server gives muster's answer for a name that spells out a public address. A server
// that guards against DNS rebinding lets that through, so it tells such a server from one that does not ask muster. Nothing
// is sent to the address.
func (c *Checker) passesPublicAddress(ctx context.Context, server netip.AddrPort) bool {
	if c.zone == "" {
		return false
	}

	public := netip.AddrFrom4([4]byte{1, 2, 3, 4})
	reply, err := c.Query(ctx, server, fmt.Sprintf("%x.addr.%s", public.AsSlice(), c.zone))
	return err == nil && slices.Contains(reply.Addrs, public)
}

// warnOfLongerTTL adds a warning if a server keeps answers for longer than muster allows.
func (c *Checker) warnOfLongerTTL(ctx context.Context, r *Report, hop string, server netip.AddrPort, first Reply) {
	// dnsmasq passes the first reply on unchanged. Only a reply from its cache shows the raised TTL.
	ttl := first.TTL
	if cached, err := c.Query(ctx, server, r.Name); err == nil { // without it, the first reply decides
		ttl = max(ttl, cached.TTL)
	}
	if ttl <= c.ttl {
		return
	}

	text := fmt.Sprintf("%s answers with a TTL of %d s, and muster with %d s, so programs may get a dead instance for that long: "+
		"remove unbound's cache-min-ttl or dnsmasq's min-cache-ttl, and restart the resolver", server, ttl, c.ttl)
	r.Warnings = append(r.Warnings, Warning{hop, text})
}

// program resolves the name as programs do.
func (c *Checker) program(ctx context.Context, r *Report) {
	addrs, how, err := c.Lookup(ctx, r.Name)
	switch {
	case err != nil:
		r.add("program", false, "a lookup by %s fails: %v", how, err)
	case len(addrs) == 0:
		r.add("program", false, "a lookup by %s finds nothing", how)
	case !c.agrees(addrs):
		r.add("program", false, "a lookup by %s finds %s, which is not muster's answer", how, formatAddrs(addrs))
	default:
		r.add("program", true, "a lookup by %s finds %s", how, formatAddrs(addrs))
	}
}

// redraws is how often muster is asked again to see whether its answer changes.
const redraws = 30

// draws reports whether muster draws other addresses for each reply. Two right answers may then have none in common.
func (c *Checker) draws(ctx context.Context, server netip.AddrPort, name string, first Reply) bool {
	for range redraws {
		again, err := c.Query(ctx, server, name)
		if err != nil {
			return false // the hop then fails with what it found
		}
		if slices.ContainsFunc(again.Addrs, func(a netip.Addr) bool { return !slices.Contains(first.Addrs, a) }) {
			return true
		}
	}
	return false
}

// overlap reports whether two answers share an address. They need not be equal, because muster may pick a random subset
// of the instances.
func overlap(a, b []netip.Addr) bool {
	return slices.ContainsFunc(a, func(x netip.Addr) bool { return slices.Contains(b, x) })
}

// shownAddrs limits the addresses in one message.
const shownAddrs = 4

func formatAddrs(addrs []netip.Addr) string {
	texts := make([]string, 0, shownAddrs+1)
	for i, a := range addrs {
		if i == shownAddrs {
			texts = append(texts, fmt.Sprintf("and %d more", len(addrs)-i))
			break
		}
		texts = append(texts, a.String())
	}
	return strings.Join(texts, ", ")
}

// ListenAddr returns the address of a resolver on this machine: the one that it listens on, or else its default.
func ListenAddr(kind Kind, listeners []Listener) netip.AddrPort {
	at := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if kind == Resolved {
		at = netip.AddrFrom4([4]byte{127, 0, 0, 53})
	}
	for _, l := range listeners {
		if isKind(l.Program, kind) && l.Protocol == "udp" && !l.Addr.Addr().IsUnspecified() {
			at = l.Addr.Addr()
			break
		}
	}
	return netip.AddrPortFrom(at, 53)
}
