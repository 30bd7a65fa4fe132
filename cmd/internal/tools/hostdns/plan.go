package hostdns

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
)

// Plan lists the changes that make a host's resolver forward to muster. It is printed as JSON.
type Plan struct {
	Resolver Kind
	Why      string // evidence that the host uses this resolver
	Target
	Files   []File
	Notes   []string // information for the user
	Refused string   // why nothing will be written; empty if the plan can be applied
	Steps   []string // what the user can do instead, in order
	Reload  string   // the command that activates the files, or empty
	Port53  []Listener

	check []string // command line of the resolver's config checker, or empty
}

// NewPlan makes the plan for a resolver. listeners are those on port 53 of this machine. It fails only if a file cannot
// be read.
func NewPlan(h *Host, detected *Detection, t Target, listeners []Listener) (*Plan, error) {
	rc, err := h.resolvConf()
	if err != nil {
		return nil, err
	}
	p := &Plan{Resolver: detected.Kind, Why: detected.Why, Target: t, Files: []File{}, Notes: []string{}, Steps: []string{}, Port53: listeners}
	if detected.Kind == NetworkManager {
		p.chooseNMResolver(h, rc)
	}
	if p.Refused == "" {
		p.requireTLS()
	}
	if p.Refused == "" {
		switch p.Resolver {
		case Resolved:
			err = p.resolved(h, rc)
		case NetworkManager:
			err = p.networkManager(h)
		case Dnsmasq:
			err = p.dnsmasq(h)
		case Unbound:
			err = p.unbound(h)
		case Resolvconf:
			p.resolvConf(h, rc)
		}
	}
	if err == nil && p.Refused == "" {
		err = p.removeOutdated(h)
	}
	if err != nil {
		return nil, err
	}
	p.Reload = reloadMethodFor(p.Resolver).command
	for _, f := range p.Files {
		if f.Action == Refuse && p.Refused == "" {
			p.Refused = fmt.Sprintf("%s is there: %s", f.Path, f.Why)
		}
	}
	return p, nil
}

// requireTLS refuses the plan if the target needs TLS and the resolver does not support it.
func (p *Plan) requireTLS() {
	if p.TLSName == "" || p.Resolver == Resolved || p.Resolver == Unbound {
		return
	}
	p.Refused = p.Resolver.Title() + " does not support TLS"
	if p.Resolver == NetworkManager {
		p.Refused = "dnsmasq, which NetworkManager runs, does not support TLS"
	}
	p.Steps = []string{"run an agent on this host, so that queries never leave it, or use systemd-resolved or unbound"}
}

// removeOutdated plans the removal of files that muster wrote for an earlier version or configuration of the resolver.
func (p *Plan) removeOutdated(h *Host) error {
	for _, path := range h.paths(p.Resolver) {
		if slices.ContainsFunc(p.Files, func(f File) bool { return f.Path == path }) {
			continue
		}
		now, err := h.inspect(path)
		if err != nil {
			return err
		}
		if now.exists && now.refusal == "" {
			p.Files = append(p.Files, File{Path: path, Action: Remove})
		}
	}
	return nil
}

func (p *Plan) addFile(h *Host, path, body string) error {
	f, err := h.planFile(path, body)
	if err != nil {
		return err
	}
	p.Files = append(p.Files, f)
	return nil
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// The first versions of systemd that support dns-delegate files, and ports in DNS=.
const (
	systemdWithDelegates = 258
	systemdWithPorts     = 246
)

func (p *Plan) resolved(h *Host, rc *resolvConf) error {
	version := h.systemdVersion()
	if version > 0 && version < systemdWithPorts && p.Server.Port() != 53 {
		p.Refused = fmt.Sprintf("systemd %d asks servers only on port 53, and muster uses %d", version, p.Server.Port())
		p.Steps = []string{
			settingsStep("let muster answer on port 53", `{"ports": {"dns": 53}}`), restartStep, "run this command again",
		}
		return nil
	}
	if rc.exists && rc.managedByResolved() && !slices.ContainsFunc(rc.servers, resolvedStub) {
		p.note("%s lists the servers of the links, so programs that read it do not use systemd-resolved; "+
			"make it a link to /run/systemd/resolve/stub-resolv.conf", resolvConfPath)
	}
	if p.TLSName != "" {
		p.note("DNSOverTLS=yes also applies to the servers of all links. If they do not support TLS, turn it off for that link (resolvectl dnsovertls LINK no, or DNSOverTLS=no in its .network file)")
	}
	if err := p.resolvedTrust(h); err != nil {
		return err
	}
	if version >= systemdWithDelegates {
		if p.TLSName != "" {
			if err := p.addFile(h, resolvedPath, "[Resolve]\n"+resolvedTLS); err != nil {
				return err
			}
		}
		return p.addFile(h, delegatePath, resolvedText(&p.Target, "Delegate"))
	}
	return p.resolvedGlobal(h)
}

const (
	resolvedPath     = "/etc/systemd/resolved.conf.d/" + dropIn
	resolvedLastPath = "/etc/systemd/resolved.conf.d/zz-" + dropIn // for a host with DNS= in a file after resolvedPath
	delegatePath     = "/etc/systemd/dns-delegate.d/muster.dns-delegate"
	nmPath           = "/etc/NetworkManager/conf.d/" + dropIn
	nmDnsmasqPath    = "/etc/NetworkManager/dnsmasq.d/" + dropIn
)

// paths returns every file that muster may have written for a kind of resolver.
func (h *Host) paths(kind Kind) []string {
	switch kind {
	case Resolved:
		return []string{resolvedPath, resolvedLastPath, delegatePath, anchorsPath}
	case NetworkManager:
		return []string{nmPath, nmDnsmasqPath}
	case Dnsmasq:
		if dir, _ := h.dnsmasqDir(); dir != "" {
			return []string{dir + "/" + dropIn}
		}
	case Unbound:
		var paths []string
		for _, dir := range unboundDirs() {
			paths = append(paths, dir+"/"+dropIn)
		}
		return paths
	}
	return nil
}

func (p *Plan) dnsmasq(h *Host) error {
	dir, onCommandLine := h.dnsmasqDir()
	if dir == "" {
		p.Refused = fmt.Sprintf("neither %s nor %s includes a directory of configuration files", dnsmasqMain, dnsmasqDefaults)
		p.Steps = []string{fmt.Sprintf("add the line conf-dir=/etc/dnsmasq.d/,*.conf to %s", dnsmasqMain)}
		return nil
	}
	path := dir + "/" + dropIn
	p.check = []string{"dnsmasq", "--test", "--conf-file=" + h.path(path)}
	if h.Live() {
		p.check = []string{"dnsmasq", "--test"}
		if onCommandLine != "" {
			p.check = append(p.check, "--conf-dir="+onCommandLine)
		}
	}
	return p.addFile(h, path, dnsmasqText(&p.Target)+p.dnsmasqTrust(h, append(h.glob(dir+"/*"), dnsmasqMain)...))
}

func (p *Plan) unbound(h *Host) error {
	dir := h.unboundDir()
	if dir == "" {
		p.Refused = unboundMain + " includes no directory of configuration files"
		if !h.exists(unboundMain) {
			p.Refused = "there is no " + unboundMain
		}
		p.Steps = []string{fmt.Sprintf("add the line include-toplevel: \"%s/*.conf\" to %s", unboundDirs()[0], unboundMain)}
		return nil
	}
	path := dir + "/" + dropIn
	p.check = []string{"unbound-checkconf", h.path(path)}
	if h.Live() {
		p.check[1] = unboundMain
	}
	return p.addFile(h, path, unboundText(&p.Target))
}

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
