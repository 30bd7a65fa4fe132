package hostdns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"muster/cmd/internal/bridges"
)

// This file finds the names that containers lose if they ask the agent instead of the host's resolver. Each loss is a
// text that also says what to do.

// lostDomains returns a loss for each domain that the host's resolver sends to other servers than the agent does.
func (h *Host) lostDomains(ctx context.Context, run Runner, agent AgentDNS) ([]string, error) {
	recursor := h.firstRecursor(agent)
	if recursor.Addr().IsLoopback() { // the agent asks the host's resolver
		return nil, nil
	}

	routes, err := h.domainRoutes(ctx, run)
	if err != nil {
		return nil, fmt.Errorf("it is not known whether containers lose the domains of a VPN: %w", err)
	}

	var losses []string
	for _, r := range routes {
		servers := slices.DeleteFunc(slices.Clone(r.servers), agent.listensAt)
		if len(servers) == 0 || slices.Contains(servers, recursor) || agent.knows(r.domain) {
			continue
		}

		server := recursorText(servers[0])
		names := r.domain
		setting := fmt.Sprintf(`{"dns_config": {"recursor_domains": {%q: [%q]}}}`, r.domain, server)
		if r.domain == "." {
			names = "all other names"
			setting = fmt.Sprintf(`{"recursors": [%q]}`, server)
		}
		losses = append(losses, fmt.Sprintf(`this host asks %s for %s, and the agent does not: `+
			`add %s to the agent's configuration, and run "muster reload"`, server, names, setting))
	}

	return losses, nil
}

func (a AgentDNS) listensAt(server netip.AddrPort) bool {
	return slices.ContainsFunc(a.Addrs, func(at netip.AddrPort) bool {
		viaWildcard := at.Addr().IsUnspecified() && server.Addr().IsLoopback() && at.Port() == server.Port()
		return at == server || viaWildcard
	})
}

// knows reports whether the agent answers a domain itself, or has servers for it.
func (a AgentDNS) knows(domain string) bool {
	dotted := func(name string) string { return "." + strings.ToLower(strings.Trim(name, ".")) }

	// VPNs claim dozens of reverse zones, and no container finds a host by them.
	known := append([]string{"in-addr.arpa", "ip6.arpa"}, a.Domains...)
	return slices.ContainsFunc(known, func(parent string) bool {
		return parent != "" && strings.HasSuffix(dotted(domain), dotted(parent))
	})
}

// firstRecursor returns the server whose denial of a name is final for the agent. It is zero if that is not known.
func (h *Host) firstRecursor(agent AgentDNS) netip.AddrPort {
	if len(agent.Recursors) > 0 {
		return serverAddr(agent.Recursors[0])
	}

	for _, addr := range nameserversIn(h.text(agent.RecursorFile)) {
		if at := netip.AddrPortFrom(addr, 53); !agent.listensAt(at) && !h.socketUnitHolds(addr) {
			return at
		}
	}

	return netip.AddrPort{}
}

// domainRoute is a domain for which the host's resolver has servers of its own.
type domainRoute struct {
	domain  string
	servers []netip.AddrPort
}

// domainRoutes returns those of systemd-resolved or dnsmasq, if the host asks one of them.
func (h *Host) domainRoutes(ctx context.Context, run Runner) ([]domainRoute, error) {
	rc, err := h.resolvConf()
	switch {
	case err != nil:
		return nil, err
	case resolvedStub(rc.first()) && h.Live():
		return resolvedRoutes(ctx, run)
	case !resolvedStub(rc.first()) && rc.first().IsLoopback():
		return h.dnsmasqRoutes(), nil
	}

	return nil, nil
}

// dnsmasqRoute matches a line such as "server=/corp.example/lab.example/10.8.0.1".
var dnsmasqRoute = regexp.MustCompile(`(?m)^\s*server\s*=\s*/(\S+)/\S+`)

func (h *Host) dnsmasqRoutes() []domainRoute {
	var routes []domainRoute
	for _, path := range h.resolverFiles() {
		for _, line := range dnsmasqRoute.FindAllStringSubmatch(h.text(path), -1) {
			for domain := range strings.SplitSeq(line[1], "/") {
				routes = append(routes, domainRoute{domain, forwardersIn(line[0])})
			}
		}
	}

	return routes
}

func resolvedRoutes(ctx context.Context, run Runner) ([]domainRoute, error) {
	domains, err := outputOf(ctx, run, "resolvectl", "domain")
	if err != nil {
		return nil, err
	}
	addresses, err := outputOf(ctx, run, "resolvectl", "dns")
	if err != nil {
		return nil, err
	}

	servers := map[string][]netip.AddrPort{}
	for _, scope := range resolvedScope.FindAllStringSubmatch(addresses, -1) {
		for word := range strings.FieldsSeq(scope[2]) {
			servers[scope[1]] = append(servers[scope[1]], serverAddr(word))
		}
	}

	var routes []domainRoute
	for _, scope := range resolvedScope.FindAllStringSubmatch(domains, -1) {
		for word := range strings.FieldsSeq(scope[2]) {
			routes = append(routes, domainRoute{strings.TrimPrefix(word, "~"), servers[scope[1]]})
		}
	}

	return routes, nil
}

// resolvedScope matches an entry of resolvectl, such as "Link 3 (wg0): ~corp.example", with its indented further lines.
var resolvedScope = regexp.MustCompile(`(?m)^(\S[^:\n]*):(.*(?:\n[ \t].*)*)`)

// outputOf runs a program that must succeed.
func outputOf(ctx context.Context, run Runner, args ...string) (string, error) {
	output, code, err := run(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s failed: %s", args[0], strings.Join(strings.Fields(output), " "))
	}

	return output, err
}

// lostNetworks returns a loss for each network of Docker whose containers cannot reach their host.
func (h *Host) lostNetworks(ctx context.Context, run Runner) ([]string, error) {
	if !h.Live() {
		return nil, nil
	}

	list, err := outputOf(ctx, run, "docker", "network", "ls", "--format", "{{.Driver}} {{.Name}}")
	if err != nil {
		return nil, fmt.Errorf("it is not known whether Docker has a macvlan network, whose containers cannot reach the agent: %w", err)
	}

	var losses []string
	for line := range strings.Lines(list) {
		driver, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if driver == "macvlan" || driver == "ipvlan" {
			losses = append(losses, fmt.Sprintf("containers on the %s network %s cannot reach the agent: "+
				`give them --dns with another server, and then set "dns" in %s yourself`, driver, name, daemonJSON))
		}
	}

	return losses, nil
}

// BridgeTest asks the agent from each bridge of an engine, and returns the bridges that get no answer. An error means
// that it could not ask from all of them.
type BridgeTest func(context.Context, Engine) (blocked []string, err error)

// lostToFirewall returns a loss if the queries of an engine's containers do not reach the agent.
func (h *Host) lostToFirewall(ctx context.Context, test BridgeTest, agent AgentDNS, e Engine) ([]string, error) {
	blocked, err := test(ctx, e)
	if err != nil {
		err = fmt.Errorf("it is not known whether a firewall keeps %s's containers from %s: %w", e.Name, e.Addr, err)
	}
	if len(blocked) == 0 {
		return nil, err
	}

	// A rule without a bridge holds for later networks too. But it is safe only where a guard keeps other hosts out.
	ufw := "ufw allow"
	iptables := "iptables -I INPUT"
	if hasOpenPort53(h, agent, e.Addr) {
		ufw += " in on " + blocked[0]
		iptables += " -i " + blocked[0]
	}

	loss := fmt.Sprintf("containers on %s get no answer from %s: open its port 53 in the firewall, "+
		`as with "%[3]s to %[2]s port 53", or "%[4]s -d %[2]s -p udp --dport 53 -j ACCEPT" and the same for tcp`,
		strings.Join(blocked, ", "), e.Addr, ufw, iptables)
	return []string{loss}, err
}

var ufwEnabled = regexp.MustCompile(`(?m)^ENABLED=yes`)

// CheckNames takes Docker's settings out of the plan if the agent could not give its containers every name.
func (p *ContainerPlan) CheckNames(ctx context.Context, h *Host, run Runner) {
	e, found := p.docker()
	if !found || p.Refused != "" {
		return
	}

	p.spareDocker(h.lostDomains(ctx, run, p.agent))

	// The client would start a stopped Docker through its socket unit.
	if p.redirects && h.runsDocker(e) {
		p.spareDocker(h.lostNetworks(ctx, run))
	}
}

// CheckFirewall takes Docker's settings out of the plan if its containers do not reach the agent. The agent must be
// listening, because a closed port looks like a firewall that rejects. So call it from the activate of Apply.
func (p *ContainerPlan) CheckFirewall(ctx context.Context, h *Host, test BridgeTest) {
	for _, e := range p.Engines {
		losses, err := h.lostToFirewall(ctx, test, p.agent, e)
		if e.Name != Docker { // its containers ask the agent only if the user tells them to
			p.Steps = append(p.Steps, losses...)
			p.noteDoubt(err)
			continue
		}

		if errors.Is(err, bridges.ErrNoBridge) && ufwEnabled.MatchString(h.text("/etc/ufw/ufw.conf")) {
			losses = append(losses, "ufw is enabled, and can be tested only while Docker runs: start Docker")
		}
		p.spareDocker(losses, err)
	}
}

func (p *ContainerPlan) noteDoubt(err error) {
	if err != nil {
		p.Notes = append(p.Notes, err.Error())
	}
}

// spareDocker leaves Docker's settings as they are if there are losses. doubt says why the list may lack some.
func (p *ContainerPlan) spareDocker(losses []string, doubt error) {
	p.noteDoubt(doubt)
	if len(losses) == 0 {
		return
	}

	if p.redirects {
		p.Files = p.Files[:1]
		p.Steps = nil // they tell the user to make the same change by hand
		p.Notes = slices.DeleteFunc(p.Notes, func(note string) bool { return note == dockerCost })

		e, _ := p.docker()
		p.Notes = append(p.Notes, fmt.Sprintf("%s is left alone, because containers would lose names. "+
			"Take the steps below, and run apply again. Single containers can ask the agent with --dns %s", daemonJSON, e.Addr))
		p.redirects = false
	}
	p.Steps = append(p.Steps, losses...)
}

func (p *ContainerPlan) docker() (Engine, bool) {
	for _, e := range p.Engines {
		if e.Name == Docker {
			return e, true
		}
	}

	return Engine{}, false
}

// runsDocker reports whether this machine has the address of Docker's bridge.
func (h *Host) runsDocker(e Engine) bool {
	return h.forceLive || h.mayUse(netip.PrefixFrom(e.Addr, e.Addr.BitLen()))
}

// CheckContainers adds the hop "containers" to a report, if daemon.json sends Docker's containers to the agent.
func CheckContainers(ctx context.Context, r *Report, h *Host, run Runner, agent AgentDNS, test BridgeTest) {
	const hop = "containers"
	warn := func(err error) {
		if err != nil {
			r.Warnings = append(r.Warnings, Warning{hop, err.Error()})
		}
	}

	if len(agent.ContainerAddrs) == 0 && !h.exists(daemonJSONCopy) {
		return
	}
	settings, err := h.dockerSettings()
	if err != nil || len(settings.DNS) == 0 {
		warn(err)
		return
	}

	const orUndo = `Or run "muster resolver undo -containers", and restart Docker`
	at := serverAddr(settings.DNS[0])
	if !slices.Contains(agent.ContainerAddrs, at) {
		if strings.Contains(h.text(daemonJSONCopy), `"`+settings.DNS[0]+`"`) && !hasOpenPort53(h, agent, at.Addr()) {
			r.add(hop, false, `Docker's containers ask %s, where the agent does not listen: `+
				`run "muster resolver apply -containers". %s`, at.Addr(), orUndo)
		}
		return
	}
	if err := h.checkBridges(at.Addr()); errors.Is(err, bridges.ErrKeptOut) && !hasOpenPort53(h, agent, at.Addr()) {
		r.add(hop, false, "%v: %s", err, bridges.Remedy)
		return
	}

	blocked, untested := h.lostToFirewall(ctx, test, agent, Engine{Name: Docker, Addr: at.Addr()})
	warn(untested)
	domains, err := h.lostDomains(ctx, run, agent)
	warn(err)

	losses := append(blocked, domains...)
	for _, loss := range losses {
		r.add(hop, false, "%s. %s", loss, orUndo)
	}
	if len(losses) == 0 && untested == nil {
		r.add(hop, true, "Docker's containers reach the agent at %s", at.Addr())
	}
}
