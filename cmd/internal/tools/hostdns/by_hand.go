package hostdns

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// defaultPort is the agent's default for ports.dns.
const defaultPort = 8600

// ListenersFunc is [Listeners].
type ListenersFunc func(ports ...uint16) ([]Listener, error)

// ByHand finds the files that send lookups to muster although muster did not write them. Undo leaves those files alone,
// so their lookups fail once the agent is gone. It returns one warning for each file, with what to do.
//
// It asks no agent, because a package is often removed after its agent was stopped.
func (h *Host) ByHand(listeners ListenersFunc) ([]string, error) {
	finder := agentFinder{host: h, listeners: listeners}

	warnings, err := finder.inResolvConf()
	if err != nil {
		return nil, err
	}

	for _, path := range h.resolverFiles() {
		servers, err := finder.agentsAmong(forwardersIn(h.text(path)))
		if err != nil {
			return nil, err
		}

		if len(servers) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s sends lookups to muster at %s, and muster did not write it. "+
				"Those lookups fail without the agent: take that server out, and restart the resolver", path, servers[0]))
		}
	}

	return warnings, nil
}

// AsksOnlyAgent reports whether resolv.conf names no other server than this host's agent.
func (h *Host) AsksOnlyAgent(listeners ListenersFunc) (bool, error) {
	rc, err := h.resolvConf()
	if err != nil || !rc.exists {
		return false, err
	}

	servers := rc.asked()
	agents, err := agentFinder{host: h, listeners: listeners}.agentsAmong(servers)
	return len(agents) == len(servers), err
}

// asked returns the servers that programs ask. There is at least one.
func (rc *resolvConf) asked() []netip.AddrPort {
	servers := []netip.AddrPort{netip.AddrPortFrom(rc.first(), 53)}
	for _, a := range rc.servers {
		if a != rc.first() {
			servers = append(servers, netip.AddrPortFrom(a, 53))
		}
	}

	return servers
}

// agentFinder decides which DNS servers are this host's agent.
type agentFinder struct {
	host      *Host
	listeners ListenersFunc
}

// inResolvConf returns the warning for resolv.conf, if it needs one.
func (f agentFinder) inResolvConf() ([]string, error) {
	rc, err := f.host.resolvConf()
	if err != nil || !rc.exists {
		return nil, err
	}

	servers := rc.asked()
	agents, err := f.agentsAmong(servers)
	if err != nil {
		return nil, err
	}

	const replace = "put the resolvers of your network there, or into the program that writes that file"
	switch {
	case len(agents) == len(servers):
		return []string{fmt.Sprintf("%s names only muster (%s). Without the agent, this host resolves no name: %s",
			resolvConfPath, agents[0].Addr(), replace)}, nil
	case len(agents) > 0:
		return []string{fmt.Sprintf("%s names muster (%s). Take that line out before the agent is gone",
			resolvConfPath, agents[0].Addr())}, nil
	}

	// An agent with "ports": {"dns": 53} leaves no trace once it is stopped.
	silent, err := f.allSilent(servers)
	if err != nil || !silent {
		return nil, err
	}

	return []string{fmt.Sprintf("%s names only this host (%s), where nothing listens. If that was muster, %s",
		resolvConfPath, rc.first(), replace)}, nil
}

func (f agentFinder) agentsAmong(servers []netip.AddrPort) ([]netip.AddrPort, error) {
	var agents []netip.AddrPort
	for _, server := range servers {
		is, err := f.isAgent(server)
		if err != nil {
			return nil, err
		}

		if is {
			agents = append(agents, server)
		}
	}

	return agents, nil
}

func (f agentFinder) isAgent(server netip.AddrPort) (bool, error) {
	if server.Port() == 53 && f.host.socketUnitHolds(server.Addr()) {
		return true, nil
	}

	holders, err := f.holdersOf(server)
	if err != nil {
		return false, err
	}

	if len(holders) == 0 {
		return server.Port() == defaultPort && server.Addr().IsLoopback(), nil
	}

	return slices.ContainsFunc(holders, Listener.isMuster), nil
}

// allSilent reports whether all servers are on loopback of a running host, and nothing listens on any.
func (f agentFinder) allSilent(servers []netip.AddrPort) (bool, error) {
	if !f.host.Live() || !f.host.exists("/proc/net/udp") { // only Linux shows its listeners
		return false, nil
	}

	for _, server := range servers {
		holders, err := f.holdersOf(server)
		if err != nil || len(holders) > 0 || !server.Addr().IsLoopback() || server.Addr() == dockerResolver {
			return false, err
		}
	}

	return true, nil
}

// dockerResolver is the server in the resolv.conf of Docker's containers. A firewall rule sends it to another port.
var dockerResolver = netip.AddrFrom4([4]byte{127, 0, 0, 11})

// holdersOf returns the sockets that get the queries for a server.
func (f agentFinder) holdersOf(server netip.AddrPort) ([]Listener, error) {
	if !f.host.Live() {
		return nil, nil
	}

	all, err := f.listeners(server.Port())
	if err != nil {
		return nil, fmt.Errorf("find out which process uses port %d: %w", server.Port(), err)
	}

	var holders []Listener
	for _, l := range all {
		if l.Addr.Port() == server.Port() && f.host.receives(l.Addr.Addr(), server.Addr()) {
			holders = append(holders, l)
		}
	}

	return holders, nil
}

// isMuster reports whether a socket is an agent's. Only root sees the program, so others go by the user.
func (l Listener) isMuster() bool {
	if l.PID == 0 {
		return l.User == "muster"
	}

	return l.Program == "muster"
}

// resolverFiles returns the configuration files of all resolvers that muster did not write.
func (h *Host) resolverFiles() []string {
	files := h.resolvedFiles()
	for _, pattern := range []string{
		"/etc/systemd/dns-delegate.d/*.dns-delegate",
		dnsmasqMain, "/etc/dnsmasq.d/*", "/etc/NetworkManager/dnsmasq.d/*",
		unboundMain, "/etc/unbound/*.d/*.conf",
		"/etc/bind/named.conf*", "/etc/named.conf",
	} {
		files = append(files, h.glob(pattern)...)
	}

	return slices.DeleteFunc(files, func(path string) bool {
		_, ours := bodyOf(h.text(path))
		return ours
	})
}

var (
	// forwardingLine matches a line that names servers to ask, in the files of systemd-resolved, dnsmasq, unbound or BIND.
	forwardingLine = regexp.MustCompile(`^\s*(?:DNS\s*=|(?:rev-)?server\s*=|(?:stub|forward)-addr:|[^#/]*\bforwarders\s*\{)(.*)`)
	// forwarder matches an address and its port, as each of those programs writes them.
	forwarder = regexp.MustCompile(`(\d+\.\d+\.\d+\.\d+|::1\b)\]?(?:(?:[:#@]|\s+port\s+)(\d+))?`)
)

// forwardersIn returns the servers that a resolver's configuration file forwards to. It is no full parser, and serves
// only for a warning.
func forwardersIn(text string) []netip.AddrPort {
	var servers []netip.AddrPort
	for line := range strings.Lines(text) {
		setting := forwardingLine.FindStringSubmatch(line)
		if setting == nil {
			continue
		}

		for _, match := range forwarder.FindAllStringSubmatch(setting[1], -1) {
			addr, err := netip.ParseAddr(match[1])
			if err != nil {
				continue
			}

			port, err := strconv.ParseUint(match[2], 10, 16)
			if err != nil {
				port = 53
			}

			servers = append(servers, netip.AddrPortFrom(addr, uint16(port)))
		}
	}

	return servers
}
