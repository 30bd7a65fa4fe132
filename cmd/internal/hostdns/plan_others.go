package hostdns

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
)

// chooseNMResolver decides which resolver to configure on a host where NetworkManager manages DNS. NetworkManager
// resolves nothing itself.
func (p *Plan) chooseNMResolver(h *Host, rc *resolvConf) {
	mode, from := h.nmMode(rc)
	origin := ""
	if from != "" {
		origin = fmt.Sprintf(" (dns=%s in %s)", mode, from)
	}
	switch mode {
	case nmResolved:
		p.Resolver = Resolved
		p.note("NetworkManager passes the servers of each link to systemd-resolved%s. So the file is for systemd-resolved, which then also asks muster", origin)
	case nmDnsmasq:
		p.note("NetworkManager runs its own dnsmasq%s, which reads this directory. The service dnsmasq is not used", origin)
	case nmDefault:
		if _, exists := h.firstOf("/usr/sbin/dnsmasq", "/usr/bin/dnsmasq", "/sbin/dnsmasq"); !exists {
			p.Refused = "NetworkManager writes the servers of its links into resolv.conf" + origin + ", which cannot select a server for one zone without dnsmasq"
			p.Steps = []string{"install dnsmasq (dnsmasq-base is enough), which NetworkManager then runs itself, or enable systemd-resolved"}
			return
		}
		p.note("NetworkManager writes the servers of its links into resolv.conf%s. With the first file, it runs its own dnsmasq at 127.0.0.1:53 instead, and uses that", origin)
		if _, exists := bodyOf(h.text(nmPath)); !exists { // otherwise that same dnsmasq holds the port
			p.requireFreePort()
		}
	default:
		p.Refused = "NetworkManager leaves DNS to others" + origin
		p.Steps = []string{"choose the program that resolves names here: -with resolved, dnsmasq, unbound or resolvconf"}
	}
}

// requireFreePort refuses the plan if another program holds the address that NetworkManager's dnsmasq needs.
func (p *Plan) requireFreePort() {
	for _, l := range p.Port53 {
		if l.covers(netip.AddrFrom4([4]byte{127, 0, 0, 1})) {
			p.Refused = fmt.Sprintf("port 53 of 127.0.0.1, which NetworkManager's dnsmasq needs, is in use over %s by %s", l.Protocol, &l)
			p.Steps = []string{"let that program listen elsewhere, or configure it instead of NetworkManager: -with dnsmasq, unbound or resolvconf"}
			return
		}
	}
}

func (p *Plan) networkManager(h *Host) error {
	p.check = []string{"dnsmasq", "--test", "--conf-file=" + h.path(nmDnsmasqPath)}
	rc, err := h.resolvConf()
	if err != nil {
		return err
	}
	if mode, _ := h.nmMode(rc); mode != nmDnsmasq {
		if err := p.addFile(h, nmPath, networkManagerText()); err != nil {
			return err
		}
	}
	return p.addFile(h, nmDnsmasqPath, dnsmasqText(&p.Target)+p.dnsmasqTrust(h, h.glob(filepath.Dir(nmDnsmasqPath)+"/*")...))
}

// resolvConf plans for a host without a local resolver. It only lists manual steps: resolv.conf has no drop-in files
// and no ports, and its owner often rewrites it.
func (p *Plan) resolvConf(h *Host, rc *resolvConf) {
	p.Refused = "resolv.conf cannot select a server for one zone, has no ports, and belongs to another program: muster does not write to it"
	server := p.Server.Addr()
	if p.Server.Port() != 53 || len(p.Recursors) == 0 {
		p.Steps = append(p.Steps, "let muster answer on port 53, and forward all other names: "+p.portAndRecursors(rc))
	}
	for _, l := range p.Port53 {
		own := l.Program == "muster" || l.PID == 0 && p.Server.Port() == 53
		step := fmt.Sprintf("free port 53 of %s, which %s uses", server, &l)
		if l.covers(server) && !own && !slices.Contains(p.Steps, step) {
			p.Steps = append(p.Steps, step)
		}
	}
	if rc.exists && rc.first() == server {
		p.note("%s asks %s first already", resolvConfPath, server)
		return
	}
	line := "nameserver " + server.String()
	if tool, ok := h.resolvconfTool(); ok {
		p.Steps = append(p.Steps, fmt.Sprintf("echo %q | %s -a lo.muster, at each start of the system: it writes %s", line, tool, resolvConfPath))
		return
	}
	how := "put this line before the others in " + resolvConfPath + ": " + line
	if rc.managedByNetworkManager() {
		how = fmt.Sprintf("set %s as ipv4.dns, with ipv4.ignore-auto-dns, in the connections of NetworkManager, which writes %s", server, resolvConfPath)
	}
	p.Steps = append(p.Steps, how)
}

// portAndRecursors returns the configuration that muster needs to replace a resolver.
func (p *Plan) portAndRecursors(rc *resolvConf) string {
	recursors := p.Recursors
	if len(recursors) == 0 {
		for _, a := range rc.servers {
			if !a.IsLoopback() {
				recursors = append(recursors, a.String())
			}
		}
	}
	if len(recursors) == 0 {
		recursors = []string{"ADDRESS OF YOUR RESOLVER"}
	}
	return fmt.Sprintf(`{"ports": {"dns": 53}, "recursors": ["%s"]}`, strings.Join(recursors, `", "`))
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
