package hostdns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// resolvConf plans for a host without a local resolver. It only lists manual steps: resolv.conf has no drop-in files
// and no ports, and its owner often rewrites it.
func (p *Plan) resolvConf(h *Host, rc *resolvConf) {
	p.Refused = "resolv.conf cannot select a server for one zone, has no ports, and belongs to another program: muster does not write to it"
	server := p.Server.Addr()
	byUnit := h.socketUnitHolds(server)
	if unit := h.socketUnitAddrs(); !byUnit && p.Server.Port() != 53 && len(unit) > 0 && !unit[0].IsUnspecified() {
		server, byUnit = unit[0], true
	}

	var settings string
	switch {
	case byUnit:
		p.note("%s gives muster port 53 of %s", socketUnit, server)
		if !p.forwards() {
			settings = settingsStep("let muster forward all other names", "{"+p.recursors(rc)+"}")
		}
	case p.Server.Port() != 53 || !p.forwards():
		settings = settingsStep("let muster answer on port 53, and forward all other names", p.portAndRecursors(rc))
	}

	// The order matters: the host has no DNS if resolv.conf names the agent before that listens and forwards.
	p.addStepsToFreePort(server, byUnit)
	if settings != "" {
		p.Steps = append(p.Steps, settings, restartStep)
	}
	p.addStepsToAsk(h, rc, server)
}

// settingsFile is where the steps put the agent's settings. The manual uses the same name.
const settingsFile = "/etc/muster.d/port53.json"

const restartStep = "restart the agent, and go on only if it starts: sudo systemctl restart muster"

func settingsStep(purpose, settings string) string {
	return fmt.Sprintf("%s: %s. Put that into a config file that the agent can read, such as %s", purpose, settings, settingsFile)
}

// addStepsToFreePort names the other programs that hold port 53 of an address.
func (p *Plan) addStepsToFreePort(server netip.Addr, byUnit bool) {
	for _, l := range p.Port53 {
		own := l.Program == "muster" || l.PID == 0 && p.Server.Port() == 53 || byUnit && (l.PID == 0 || l.Program == systemd)
		step := fmt.Sprintf("free port 53 of %s, which %s uses", server, &l)
		if l.covers(server) && !own && !slices.Contains(p.Steps, step) {
			p.Steps = append(p.Steps, step)
		}
	}
}

// addStepsToAsk says how a server becomes the only one in resolv.conf.
func (p *Plan) addStepsToAsk(h *Host, rc *resolvConf, server netip.Addr) {
	if rc.exists && rc.first() == server {
		p.note("%s asks %s first already", resolvConfPath, server)
		if len(h.fallbacksOf(rc).Servers) > 0 {
			p.Steps = append(p.Steps, "remove the other nameserver lines, unless their servers also answer for muster's zones")
		}
		return
	}
	line := "nameserver " + server.String()
	if tool, ok := h.resolvconfTool(); ok {
		p.Steps = append(p.Steps, fmt.Sprintf("echo %q | %s -a lo.muster, at each start of the system: it writes %s", line, tool, resolvConfPath))
		return
	}
	how := "make this the only nameserver line in " + resolvConfPath + ": " + line
	if rc.managedByNetworkManager() {
		how = fmt.Sprintf("set %s as ipv4.dns, with ipv4.ignore-auto-dns, in the connections of NetworkManager, which writes %s", server, resolvConfPath)
	}
	p.Steps = append(p.Steps, how)
}

// portAndRecursors returns the configuration that muster needs to replace a resolver.
func (p *Plan) portAndRecursors(rc *resolvConf) string {
	if p.RecursorFile != "" {
		return `{"ports": {"dns": 53}}`
	}
	return `{"ports": {"dns": 53}, ` + p.recursors(rc) + "}"
}

// recursors returns that key of the configuration. If muster has none, it proposes the servers of resolv.conf.
func (p *Plan) recursors(rc *resolvConf) string {
	recursors := p.Recursors
	if len(recursors) == 0 {
		for _, a := range rc.servers {
			if !a.IsLoopback() && a != p.Server.Addr() {
				recursors = append(recursors, a.String())
			}
		}
	}
	if len(recursors) == 0 {
		recursors = []string{"ADDRESS OF YOUR RESOLVER"}
	}
	return fmt.Sprintf(`"recursors": ["%s"]`, strings.Join(recursors, `", "`))
}

// resolvconfTool finds the resolvconf program of openresolv or Debian. It ignores resolvectl, which some hosts install
// under that name.
func (h *Host) resolvconfTool() (string, bool) {
	for _, name := range []string{"/usr/sbin/resolvconf", "/sbin/resolvconf", "/usr/bin/resolvconf"} {
		if _, real, err := h.read(name); err == nil && !strings.HasSuffix(real, "/resolvectl") {
			return name, true
		}
	}
	return "", false
}
