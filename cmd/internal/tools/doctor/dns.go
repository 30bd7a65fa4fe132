package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/hostdns"
)

// lookup is the result of resolving a name.
type lookup struct {
	addresses []string // sorted
	err       error
}

func (l lookup) notFound() bool {
	e, isDNS := errors.AsType[*net.DNSError](l.err)
	return isDNS && e.IsNotFound
}

// reason returns the error text without the name and the server.
func (l lookup) reason() string {
	if e, isDNS := errors.AsType[*net.DNSError](l.err); isDNS {
		return e.Err
	}
	return l.err.Error()
}

func checkResolver(ctx context.Context, c *agentInfo) []Finding {
	var at string
	for _, url := range c.settings.DNSAddrs {
		if address, isUDP := strings.CutPrefix(url, "udp://"); isUDP && !c.lacksListener(address) {
			at = address
			break
		}
	}
	switch {
	case at == "":
		return skip("the agent's DNS is off, or has no address yet")
	case strings.HasSuffix(at, ":0"):
		return skip("the agent's DNS has no fixed port")
	case c.stats().Text(stats.HostRefusal) != "":
		return skip("the agent is out of the cluster, so it has no name to look up")
	}
	name := fmt.Sprintf("%s.node.%s.%s", c.settings.NodeName, c.settings.Datacenter, c.settings.DNSDomain)

	direct := lookupHost(ctx, resolverAt(dialAddr(at)), name)
	system := lookupHost(ctx, net.DefaultResolver, name)
	if runsInPod() {
		return evaluateLookupsInPod(name, at, direct, system, system.err != nil && asksClusterDNS(ctx))
	}
	found := evaluateLookups(name, at, direct, system)

	systemReplies := system.err == nil || system.notFound()
	if direct.err != nil || !systemReplies {
		return found
	}

	// With a wrong fallback, the machine's answer is a matter of luck, and says nothing.
	fallbacks := checkFallbacks(ctx, c.host(), name, direct.addresses)
	if slices.ContainsFunc(fallbacks, func(f Finding) bool { return f.Level == Fail }) {
		return fallbacks
	}
	return append(found, fallbacks...)
}

// resolverAt returns a resolver that asks only the server at "host:port".
func resolverAt(server string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server)
	}}
}

// dialAddr replaces a wildcard listen address by one that reaches this machine.
func dialAddr(at string) string {
	host, port, err := net.SplitHostPort(at)
	if ip := net.ParseIP(host); err == nil && ip.IsUnspecified() {
		return net.JoinHostPort("", port)
	}
	return at
}

// lookupTimeout ends the resolver's retries early enough to report the result.
const lookupTimeout = 2 * time.Second

func lookupHost(ctx context.Context, by *net.Resolver, name string) lookup {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addresses, err := by.LookupHost(ctx, name)
	slices.Sort(addresses)
	return lookup{addresses, err}
}

// evaluateLookups compares the agent's answer for a name with that of the machine's resolver.
func evaluateLookups(name, at string, direct, system lookup) []Finding {
	const forward = "set the machine's resolver to forward the zone to the agent: `muster resolver plan` shows how"
	switch {
	case direct.notFound():
		return warn("wait until the agent has registered itself. This needs a leader", "the agent does not know its own name, %s", name)
	case direct.err != nil:
		return fail("see the agent's log", "%s does not answer: %s", at, direct.reason())
	case system.notFound():
		return warn(forward, "the machine's resolver does not find %s, but the agent at %s does", name, at)
	case system.err != nil:
		return warn(forward, "the machine's resolver does not answer for %s: %s", name, system.reason())
	case !slices.Equal(direct.addresses, system.addresses):
		return fail("check which server the machine's resolver asks for the zone", "for %s, the machine's resolver answers %s, and the agent %s",
			name, shortList(system.addresses), shortList(direct.addresses))
	}
	return ok("%s is %s, from the machine's resolver and from the agent", name, shortList(direct.addresses))
}

// checkRecursors asks each recursor for the NS records of the root, which every resolver knows. It leaves out those of
// single domains, which may know nothing else.
func checkRecursors(ctx context.Context, c *agentInfo) []Finding {
	all, missing, known := recursorsInUse(ctx, c)
	switch {
	case !known && c.settings.DNSRecursorFile != "":
		return skip("the agent does not say which recursors it has from %s", c.settings.DNSRecursorFile)
	case !known:
		all = c.settings.DNSRecursors
	}
	var out []Finding
	if len(missing) > 0 {
		const remedy = "correct recursors or dns_config.recursor_file, or check the network"
		if len(all) == 0 {
			return fail(remedy, "the agent finds no recursor, and names outside the zones get SERVFAIL: %s", shortList(missing))
		}
		out = warn(remedy, "the agent does not find all recursors: %s", shortList(missing))
	} else {
		out = evaluateRecursorFile(c.settings, c.stats().Text(stats.RecursorFileError))
	}
	if len(all) == 0 && isOnlyNameserver(c.host(), c.settings) {
		return fail("set recursors to the resolvers of your network, and reload",
			"none are set, and /etc/resolv.conf names only this agent: this host cannot resolve other names")
	}
	if len(all) == 0 {
		return evaluateNoRecursors(c.settings.DNSRecursorDomains, checkBareAliases(ctx, c))
	}
	results := make([]lookup, len(all))
	var wg sync.WaitGroup
	for i, at := range all {
		wg.Go(func() { results[i] = queryRecursor(ctx, at) })
	}
	wg.Wait()
	return append(out, evaluateRecursors(all, results)...)
}

// evaluateNoRecursors describes an agent that has recursors for some domains at most. aliases are from BareAliases.
func evaluateNoRecursors(domains []string, aliases []Finding) []Finding {
	switch {
	case len(aliases) > 0 && aliases[0].Level == Warn:
		return aliases
	case len(domains) > 0:
		return append(ok("are set only for %s: other names outside the zones are refused", shortList(domains)), aliases...)
	}
	return append(evaluateRecursors(nil, nil), aliases...)
}

// evaluateRecursorFile warns while the agent uses recursors that its file no longer has. why is the agent's error, or "".
//
// It happens when recursor_file is /etc/resolv.conf, and that file is then changed to name muster. All lookups work
// until the next restart, which may be weeks later.
func evaluateRecursorFile(s settings, why string) []Finding {
	if why == "" {
		return nil
	}

	loss := "all names outside the zones fail"
	if len(s.DNSRecursors) > 0 {
		loss = "only those in recursors are left"
	}
	return warn("set recursors, or set dns_config.recursor_file to the file that DHCP writes, and reload",
		"%s gives no recursor any more (%s). The agent still uses the earlier ones. After its next restart, %s",
		s.DNSRecursorFile, why, loss)
}

// isOnlyNameserver reports whether every server in the host's resolv.conf is the agent.
func isOnlyNameserver(host *hostdns.Host, s settings) bool {
	var own []netip.AddrPort
	for _, p := range s.ports() {
		if p.key == "ports.dns" {
			own = append(own, p.at)
		}
	}
	return len(s.DNSAddrs) > 0 && host.AsksOnly(own)
}

// recursorsInUse asks the agent where it forwards the root, and why a file or a host name gives it no address. known is
// false if the agent does not say: it is down, or has no such recursors.
func recursorsInUse(ctx context.Context, c *agentInfo) (all, missing []string, known bool) {
	if c.self == nil {
		return nil, nil, false
	}
	e, err := c.Agent.Explain(ctx, ".", "NS", false)
	if err != nil || e.Forwarding == nil || e.Forwarding.Withheld != "" {
		return nil, nil, false
	}
	return e.Recursors, e.Forwarding.Missing, true
}

func queryRecursor(ctx context.Context, at string) lookup {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, _, err := net.SplitHostPort(at); err != nil {
		at = net.JoinHostPort(at, "53")
	}
	_, err := resolverAt(at).LookupNS(ctx, ".")
	return lookup{err: err}
}

func evaluateRecursors(all []string, results []lookup) []Finding {
	var dead []string
	for i, r := range results {
		if r.err != nil && !r.notFound() {
			dead = append(dead, all[i]+" ("+r.reason()+")")
		}
	}
	slices.Sort(dead)
	const remedy = "correct recursors in the configuration, or check the network"
	switch {
	case len(all) == 0:
		return ok("none are set: names outside the zones are refused")
	case len(dead) == len(all):
		return fail(remedy, "no recursor answers, and names outside the zones get SERVFAIL: %s", shortList(dead))
	case len(dead) > 0:
		return warn(remedy, "%d of %s do not answer: %s", len(dead), terminal.Count(len(all), "recursor"), shortList(dead))
	}
	return ok("%s answer", terminal.Count(len(all), "recursor"))
}

// checkSecondaries reports whether the secondary DNS servers are up to date. Only the leader polls them.
func checkSecondaries(_ context.Context, c *agentInfo) []Finding {
	return evaluateSecondaries(c.stats(), c.stats().Flag(stats.IsLeader), c.stats().Text(stats.LeaderAddr))
}

func evaluateSecondaries(info stats.Values, isLeader bool, leader string) []Finding {
	var out []Finding
	if keys := info.Text(stats.SettingsDiffer); keys != "" {
		out = warn("give all servers the same values, and reload those that differ from the leader", "this server refuses zone transfers, because its settings differ from the leader's: %s", keys)
	}
	if records := info.Text(stats.RecordsLeftOut); records != "" {
		out = append(out, warn("split a service that has too many instances, or use its tags; delete a malformed record with nsupdate",
			"secondaries lack records: %s", records)...)
	}
	if names := info.Text(stats.NamesLeftOut); names != "" {
		out = append(out, ok("transfers leave out names that nobody can ask for: %s", names)...)
	}
	var late, fine, signers []string
	secondaries := info.List(stats.Secondaries)
	for _, name := range slices.Sorted(maps.Keys(secondaries)) {
		state := secondaries[name]
		serial, upToDate := strings.CutSuffix(state, stats.UpToDateSuffix)

		switch {
		case strings.HasPrefix(state, stats.SignsPrefix):
			signers = append(signers, name)
		case upToDate:
			fine = append(fine, name+" ("+serial+")")
		default:
			late = append(late, name+" ("+state+")")
		}
	}

	serial := info.Text(stats.ZoneSerial)
	if len(signers) > 0 {
		out = append(out, ok("notified of serial %s, but they sign and count their own: %s", serial, shortList(signers))...)
	}
	switch {
	case len(late) > 0:
		out = append(out, warn("see that server's log. It must accept NOTIFY from the leader, and be able to copy the zone from every server",
			"not up to date: %s", shortList(late))...)
	case len(fine) > 0:
		out = append(out, ok("serial %s; up to date: %s", serial, shortList(fine))...)
	case len(out) == 0 && serial == "":
		return ok("this agent provides no copies of the zones")
	case len(out) == 0 && !isLeader:
		return ok("serial %s; run doctor on the leader, %s, to see the secondaries", serial, leader)
	case len(out) == 0:
		return ok("serial %s; none are listed", serial)
	}
	return out
}

// checkDNSSEC reports nothing while the zones are not signed.
func checkDNSSEC(ctx context.Context, c *agentInfo) (out []Finding) {
	if records := c.stats().Text(stats.NotConfirmed); records != "" {
		out = warn("give the servers the same dns_records, domain, alt_domain and reverse_networks as this agent, and reload them. With ACLs, let the DNS token read all nodes of the service",
			"the servers have other records and do not sign these, so validating resolvers reject them: %s", records)
	}
	return append(out, checkZoneKeys(ctx, c)...)
}

func checkZoneKeys(ctx context.Context, c *agentInfo) []Finding {
	status, err := c.Agent.DNSSEC(ctx, client.Query{Stale: true})
	if err != nil {
		return skip("not known: %v", err)
	}
	if !status.Signed {
		return nil
	}
	health, err := c.ask.serverHealth()
	if err != nil {
		health = &api.AutopilotHealth{} // the quorum check reports the error
	}
	return evaluateDNSSEC(status, health.Servers, time.Now())
}

// evaluateDNSSEC warns early of conditions that make resolvers reject answers.
func evaluateDNSSEC(status *api.DNSSEC, servers []api.AutopilotServerHealth, now time.Time) []Finding {
	var out []Finding
	for _, s := range servers {
		off, err := time.ParseDuration(s.ClockOffset)
		if err == nil && off.Abs() >= clockWarnOffset {
			finding := warn
			if off.Abs() >= clockFailOffset {
				finding = fail
			}
			out = append(out, finding("synchronize all clocks with chrony or systemd-timesyncd",
				"the clock of server %s differs from the leader's by %s, and signatures are valid only for a limited time", s.Name, roundOffset(off.Abs()))...)
		}
	}
	if status.Restored {
		out = append(out, warn("compare them with `muster dnssec ds`. If they are newer, import the newer keys. Otherwise `muster dnssec export | muster dnssec import -` ends this warning",
			"the keys come from a snapshot that was restored, and resolvers may have other trust anchors")...)
	}
	for _, k := range status.Keys {
		switch {
		case k.State != "leaving":
		case k.Next == nil:
			out = append(out, warn("give all resolvers the anchors that `muster dnssec ds` prints, then run `muster dnssec roll -confirm`",
				"a rollover has been waiting for you since %s", k.Since.UTC().Format(time.DateOnly))...)
		case k.Next.Sub(now) < expiryWarning:
			out = append(out, warn("make sure that all resolvers have the new key that `muster dnssec ds` prints",
				"key %d is revoked at %s. Resolvers that trust no other then reject all answers", k.KeyTag, k.Next.UTC().Format(time.RFC3339))...)
		}
	}
	if len(out) > 0 {
		return out
	}
	active := "none"
	for _, k := range status.Keys {
		if k.State == "active" {
			active = fmt.Sprint(k.KeyTag)
		}
	}
	return ok("%s signed with key %s", terminal.Count(len(status.Zones), "zone"), active)
}
