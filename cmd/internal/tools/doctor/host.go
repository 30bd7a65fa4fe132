package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/hostdns"
	"muster/metrics"
)

// port is an address that the agent is configured to listen on.
type port struct {
	key     string // config key
	network string // tcp or udp
	at      netip.AddrPort
}

func (p port) String() string { return fmt.Sprintf("%s %s (%s)", p.network, p.at, p.key) }

func checkPorts(_ context.Context, c *agentInfo) []Finding {
	wanted := c.settings.ports()
	if len(wanted) == 0 {
		return skip("the configuration sets no fixed port")
	}
	var numbers []uint16
	for _, p := range wanted {
		numbers = append(numbers, p.at.Port())
	}
	all, err := hostdns.Listeners(numbers...)
	if err != nil {
		return skip("cannot see which processes listen: %v", err)
	}
	if c.self != nil {
		// The check "listeners" reports the addresses that the agent knows to lack.
		wanted = slices.DeleteFunc(wanted, func(p port) bool { return c.lacksListener(p.at.String()) })

		// The kernel's list can skip a socket while others open and close, as those of doctor do.
		if slices.ContainsFunc(wanted, func(p port) bool { return len(holdersOf(p, all)) == 0 }) {
			again, _ := hostdns.Listeners(numbers...) // after an error, the first list decides
			all = append(all, again...)
		}
		return evaluateServedPorts(wanted, all)
	}

	if c.located || c.refusesToken() {
		return evaluateUnaskedPorts(wanted, all)
	}
	return evaluateFreePorts(wanted, all)
}

// evaluateUnaskedPorts is for an agent that may run, although doctor cannot ask it. Only a holder that is seen to be
// another program is a conflict then.
func evaluateUnaskedPorts(wanted []port, all []hostdns.Listener) []Finding {
	others := slices.DeleteFunc(slices.Clone(all), mayBeAgent)
	if found := evaluateFreePorts(wanted, others); found[0].Level == Fail {
		return found
	}

	found := evaluateFreePorts(wanted, all)
	if found[0].Level == Fail {
		return skip("%s, and may be the agent", found[0].Text)
	}
	return found
}

// mayBeAgent also knows the agent by this program's name, which the kernel cuts short.
func mayBeAgent(l hostdns.Listener) bool {
	if l.PID == 0 || l.Program == "muster" || l.Program == systemd {
		return true
	}
	return strings.HasPrefix(filepath.Base(os.Args[0]), l.Program)
}

// ports lists the configured addresses that have a fixed port.
func (s settings) ports() []port {
	var out []port
	add := func(key string, urls ...string) {
		for _, url := range urls {
			network, at, _ := strings.Cut(url, "://")
			if a, err := netip.ParseAddrPort(at); err == nil && a.Port() != 0 { // skips Unix sockets and port 0
				out = append(out, port{key, network, a})
			}
		}
	}
	add("ports.dns", s.DNSAddrs...)
	add("ports.dns_tls", s.DNSTLSAddrs...)
	add("ports.dns_https", s.DNSHTTPSAddrs...)
	add("ports.dns_quic", s.DNSQUICAddrs...)
	add("ports.http", s.HTTPAddrs...)
	add("ports.https", s.HTTPSAddrs...)
	add("ports.server", s.RPCBindAddr)
	for _, gossip := range []struct{ key, url string }{{"ports.serf_lan", s.SerfBindAddrLAN}, {"ports.serf_wan", s.SerfBindAddrWAN}} {
		add(gossip.key, gossip.url, strings.Replace(gossip.url, "tcp://", "udp://", 1))
	}
	return out
}

// holdersOf returns the listeners that occupy a port.
func holdersOf(p port, all []hostdns.Listener) []hostdns.Listener {
	return slices.DeleteFunc(slices.Clone(all), func(l hostdns.Listener) bool { return !l.Blocks(p.network, p.at) })
}

// evaluateFreePorts finds ports that would keep a stopped agent from starting.
func evaluateFreePorts(wanted []port, all []hostdns.Listener) []Finding {
	lost := map[string][]string{}
	for _, p := range wanted {
		if holders := holdersOf(p, all); len(holders) > 0 {
			holder := holders[0].String()
			lost[holder] = append(lost[holder], p.String())
		}
	}
	if len(lost) == 0 {
		return ok("%s to listen on, all free", terminal.Count(len(wanted), "port"))
	}
	var out []Finding
	for _, holder := range slices.Sorted(maps.Keys(lost)) {
		out = append(out, fail("stop that process, or give the agent other ports or addresses", "%s uses %s", holder, shortList(lost[holder]))...)
	}
	return out
}

// systemd is the process that holds the agent's DNS ports while it restarts.
const systemd = "systemd"

// evaluateServedPorts finds ports of a running agent that another process holds, or none.
func evaluateServedPorts(wanted []port, all []hostdns.Listener) []Finding {
	agent := agentPID(wanted, all)
	var out []Finding
	for _, p := range wanted {
		holders := holdersOf(p, all)
		own := func(l hostdns.Listener) bool {
			return agent == 0 || l.PID == 0 || l.PID == agent || l.Program == systemd
		}
		switch {
		case len(holders) == 0:
			out = append(out, fail("see the agent's log, and restart it", "nothing listens on %s", p)...)
		case !slices.ContainsFunc(holders, own):
			out = append(out, fail("stop that process, and restart the agent", "%s uses %s", &holders[0], p)...)
		}
	}
	if len(out) == 0 {
		return ok("%s, all the agent's", terminal.Count(len(wanted), "port"))
	}
	return out
}

// agentPID returns the process that holds the HTTP port, or 0 if unknown. That must be the agent, which has just
// answered there.
func agentPID(wanted []port, all []hostdns.Listener) int {
	for _, p := range wanted {
		if !strings.HasPrefix(p.key, "ports.http") {
			continue
		}
		for _, l := range holdersOf(p, all) {
			if l.Program != systemd && l.PID != 0 {
				return l.PID
			}
		}
	}
	return 0
}

func checkDescriptors(_ context.Context, c *agentInfo) []Finding {
	values, err := c.ask.metrics()
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	open, known := metricValue(values, "process_open_fds", nil)
	limit, limited := metricValue(values, "process_max_fds", nil)
	if !known || !limited {
		return skip("the agent's system does not report them")
	}
	return evaluateDescriptors(int(open), int(limit))
}

// lowDescriptorLimit is a limit that a few hundred clients can reach.
const lowDescriptorLimit = 4096

func evaluateDescriptors(open, limit int) []Finding {
	const remedy = "raise it (LimitNOFILE= of the service) and restart the agent"
	switch {
	case open >= limit*95/100:
		return fail(remedy, "%d of %d are open: connections are about to be refused", open, limit)
	case open >= limit*80/100:
		return warn(remedy, "%d of %d are open", open, limit)
	case limit < lowDescriptorLimit:
		return warn(remedy, "the agent may open only %d", limit)
	}
	return ok("%d of %d are open", open, limit)
}

// metricValue finds the value of the series with exactly these labels.
func metricValue(values []metrics.Value, name string, labels map[string]string) (float64, bool) {
	for _, v := range values {
		if v.Name == name && maps.Equal(v.Labels, labels) {
			return v.Value, true
		}
	}
	return 0, false
}
