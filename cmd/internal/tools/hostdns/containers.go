package hostdns

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/internal/bridges"
)

// agentPath is read before the user's files, so those win.
const agentPath = "/etc/muster.d/00-resolver-containers.hcl"

// AgentDNS is what a [ContainerPlan] must know about the host's agent.
type AgentDNS struct {
	Known        bool             // false if no agent has answered
	Addrs        []netip.AddrPort // of all kinds of DNS, but not those for containers
	Recursors    []string
	RecursorFile string

	ContainerAddrs []netip.AddrPort
	Domains        []string // its zones, and the keys of recursor_domains
}

// ContainerPlan lists the changes that let a host's containers ask the agent. It is printed as JSON.
type ContainerPlan struct {
	Engines []Engine
	Files   []File // the agent's first
	Notes   []string
	Refused string   // why nothing will be written; empty if the plan can be applied
	Steps   []string // what the user must do: instead if the plan is refused, and else in addition

	agent     AgentDNS // with the recursors that the plan gives it
	redirects bool     // a file or a step sends all of Docker's containers to the agent
}

// NewContainerPlan makes the plan for the engines that a host has. listeners are those on port 53 of this machine. It
// fails only if a file or the host's interfaces cannot be read.
func NewContainerPlan(h *Host, agent AgentDNS, listeners []Listener) (*ContainerPlan, error) {
	p := &ContainerPlan{Engines: []Engine{}, Files: []File{}, Notes: []string{}, Steps: []string{}, agent: agent}
	for _, step := range []func() error{
		func() error { return p.findEngines(h) },
		func() error { p.requireFreePorts(h, agent, listeners); return nil },
		func() error { return p.checkGuards(h, agent) },
		func() error { return p.planAgent(h, agent, listeners) },
		func() error { return p.planEngines(h) },
	} {
		if err := step(); err != nil {
			return nil, err
		}
		if p.Refused != "" {
			break
		}
	}

	return p, nil
}

func (p *ContainerPlan) refuse(why string, steps ...string) {
	p.Refused = why
	p.Steps = append([]string{}, steps...)
}

// leave adds a step for the user.
func (p *ContainerPlan) leave(format string, args ...any) {
	p.Steps = append(p.Steps, fmt.Sprintf(format, args...))
}

func (p *ContainerPlan) findEngines(h *Host) error {
	if h.hasProgram("dockerd") {
		settings, err := h.dockerSettings()
		if err != nil {
			return err
		}

		engine, unknown := h.docker(settings)
		if unknown != "" {
			p.refuse(unknown, "start Docker, or set the address of a bridge in addresses.dns_containers by hand")
			return nil
		}
		p.Engines = append(p.Engines, engine)
	}

	if h.hasProgram("podman") {
		engine, needed, err := h.podman()
		if err != nil {
			return err
		}
		if needed {
			p.Engines = append(p.Engines, engine)
		}
	}

	// Nomad makes its bridge for the first job that needs it. Its servers never have one.
	if addr, exists := h.bridgeAddr("nomad"); exists {
		p.Engines = append(p.Engines, Engine{Nomad, addr, "the address of nomad"})
	}

	if len(p.Engines) == 0 {
		p.refuse("this host has no Docker, no bridge of Nomad, and no Podman that needs an address",
			"for another engine, set the address of its bridge in addresses.dns_containers")
	}

	return nil
}

// requireFreePorts refuses the plan if another program has port 53 of a bridge.
func (p *ContainerPlan) requireFreePorts(h *Host, agent AgentDNS, listeners []Listener) {
	for _, e := range p.Engines {
		for _, l := range listeners {
			ours := l.isMuster() || h.socketUnitHolds(e.Addr) || slices.Contains(agent.Addrs, l.Addr)
			if l.covers(e.Addr) && !ours {
				p.refuse(fmt.Sprintf("port 53 of %s is in use by %s", e.Addr, &l),
					"let that program listen only on loopback, and restart it. For dnsmasq, set interface=lo and bind-interfaces")
				return
			}
		}
	}
}

// checkGuards refuses the plan if the guard of an address would keep its containers out. It warns where there
// is no guard.
func (p *ContainerPlan) checkGuards(h *Host, agent AgentDNS) error {
	for _, e := range p.Engines {
		if open := openSockets(h, agent, e.Addr); len(open) > 0 {
			p.Notes = append(p.Notes, fmt.Sprintf("the network can ask the agent at %s too, because its DNS on %s has no guard. "+
				"To prevent that, take %s out of addresses.dns, client_addr or %s, and restart the agent",
				e.Addr, open[0], open[0].Addr(), socketUnit))
		}

		if hasOpenPort53(h, agent, e.Addr) { // the containers ask that socket
			continue
		}

		err := h.checkBridges(e.Addr)
		if errors.Is(err, bridges.ErrKeptOut) {
			p.refuse(fmt.Sprintf("at %s, %v", e.Addr, err), bridges.Remedy)
			return nil
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// hasOpenPort53 reports whether the agent answers everybody on port 53 of an address.
func hasOpenPort53(h *Host, agent AgentDNS, addr netip.Addr) bool {
	return slices.ContainsFunc(openSockets(h, agent, addr), func(at netip.AddrPort) bool { return at.Port() == 53 })
}

// openSockets returns the agent's sockets that answer everybody at an address.
func openSockets(h *Host, agent AgentDNS, addr netip.Addr) []netip.AddrPort {
	all := slices.Clone(agent.Addrs)
	for _, held := range h.socketUnitAddrs() {
		all = append(all, netip.AddrPortFrom(held, 53))
	}

	return slices.DeleteFunc(all, func(at netip.AddrPort) bool { return !covers(at.Addr(), addr) })
}

func (p *ContainerPlan) planAgent(h *Host, agent AgentDNS, listeners []Listener) error {
	var addrs []string
	for _, e := range p.Engines {
		if !slices.Contains(addrs, e.Addr.String()) {
			addrs = append(addrs, e.Addr.String())
		}
	}
	body := fmt.Sprintf("addresses {\n  dns_containers = %q\n}\n", strings.Join(addrs, " "))

	file, err := p.recursorFile(h, agent, listeners)
	if err != nil || p.Refused != "" {
		return err
	}
	if file != "" {
		p.agent.RecursorFile = file
		body += "dns_config {\n" + recursorFileLine(file) + onlyLoopbackLine + "}\n"
	}

	if dir := filepath.Dir(agentPath); !h.exists(dir) {
		p.refuse("there is no "+dir, "add this to the agent's configuration, and reload it: "+strings.Join(strings.Fields(body), " "))
		return nil
	}

	return p.addFile(h, agentPath, body)
}

func recursorFileLine(path string) string { return fmt.Sprintf("  recursor_file = %q\n", path) }

// onlyLoopbackLine keeps the recursors that the plan adds from the network. The agent may be on loopback today, and get
// another address tomorrow, from a template or from an edit. Containers need no entry: addresses.dns_containers
// forwards for all whom it answers.
const onlyLoopbackLine = `  recursor_networks = ["127.0.0.0/8", "::1/128"]` + "\n"

// resolvedUpstreams lists the servers that systemd-resolved asks.
const resolvedUpstreams = "/run/systemd/resolve/resolv.conf"

// recursorFile returns the file from which the agent must take recursors, or "" if the user has given it some.
// Containers send all their queries to the agent, so without recursors they would find no other name.
func (p *ContainerPlan) recursorFile(h *Host, agent AgentDNS, listeners []Listener) (string, error) {
	fromLastApply := strings.Contains(h.text(agentPath), recursorFileLine(agent.RecursorFile))
	if len(agent.Recursors) > 0 || (agent.RecursorFile != "" && !fromLastApply) {
		return "", nil
	}

	const setRecursors = `set "recursors" in the agent's configuration, and run "muster reload"`
	if !agent.Known {
		p.refuse("no agent says whether it forwards other names", "start the agent, or name its recursors with -recursor")
		return "", nil
	}

	// The user decides who may recurse at an agent that serves other hosts. onlyLoopbackLine would take recursor_domains
	// away from them, and would lose against a recursor_networks in the user's files.
	for _, addr := range append(h.socketUnitAddrs(), addrsOf(agent.Addrs)...) {
		if !addr.IsLoopback() {
			p.refuse(fmt.Sprintf("containers need recursors, and you must decide whether other hosts "+
				"may use those too, because the agent has DNS on %s", addr),
				`set dns_config.recursor_networks to the clients that may, such as ["127.0.0.0/8", "::1/128"]`, setRecursors)
			return "", nil
		}
	}

	if h.AsksOnly(agent.Addrs) {
		p.refuse(fmt.Sprintf("containers need recursors, and %s names only the agent", resolvConfPath), setRecursors)
		return "", nil
	}

	rc, err := h.resolvConf()
	if err != nil {
		return "", err
	}

	// dnsmasq and unbound know all domains of the host, also where they have taken over the address of the stub.
	for _, l := range listeners {
		if l.Addr.Addr() == rc.first() && (isKind(l.Program, Dnsmasq) || isKind(l.Program, Unbound)) {
			return resolvConfPath, nil
		}
	}

	// systemd-resolved may pass other names to muster too, so its stub would close a loop.
	if rc.managedByResolved() || resolvedStub(rc.first()) {
		return resolvedUpstreams, nil
	}

	return resolvConfPath, nil
}

func addrsOf(all []netip.AddrPort) []netip.Addr {
	var addrs []netip.Addr
	for _, at := range all {
		addrs = append(addrs, at.Addr())
	}

	return addrs
}

func (p *ContainerPlan) addFile(h *Host, path, body string) error {
	f, err := h.planFile(path, body)
	if err != nil {
		return err
	}

	p.Files = append(p.Files, f)
	if f.Action == Refuse {
		p.refuse(fmt.Sprintf("%s is there: %s", f.Path, f.Why))
	}

	return nil
}

func (p *ContainerPlan) planEngines(h *Host) error {
	for _, e := range p.Engines {
		switch e.Name {
		case Docker:
			if err := p.planDocker(h, e.Addr); err != nil {
				return err
			}
		case Podman:
			p.Notes = append(p.Notes, fmt.Sprintf("on Podman's default network, run containers with --dns %s. "+
				"Networks that you create need nothing: they ask the host's resolver", e.Addr))
		case Nomad:
			p.Notes = append(p.Notes, fmt.Sprintf(`in Nomad's jobs, add dns { servers = ["%s"] } `+
				`to each network of the mode "bridge"`, e.Addr))
		}
	}

	return nil
}

// dockerCost is what "dns" in daemon.json costs even on a plain host.
const dockerCost = `with "dns" in ` + daemonJSON + ", all of Docker's containers ask the agent for every name, " +
	"although only the default bridge needs that. They find no outside name while the agent is stopped. " +
	`A later firewall or VPN can take names from them too: run "sudo muster resolver check" after such a change`

// planDocker writes daemon.json if there is none. Docker has no directory for further files.
func (p *ContainerPlan) planDocker(h *Host, addr netip.Addr) error {
	settings, err := h.dockerSettings()
	if err != nil {
		return err
	}
	now, err := h.inspect(daemonJSON)
	if err != nil {
		return err
	}

	p.redirects = !slices.Equal(settings.DNS, []string{addr.String()})
	p.Notes = append(p.Notes, dockerCost)

	line := fmt.Sprintf(`"dns": ["%s"]`, addr)
	flagFile := h.dockerFlagIn("dns", "config-file")
	switch {
	case flagFile != "": // dockerd does not start if a flag and its file both set a key
		p.leave("%s gives dockerd --dns or --config-file: make %s its only DNS server there, and restart Docker", flagFile, addr)
	case now.refusal == "":
		text := "{\n  " + line + "\n}\n"
		return errors.Join(p.addFile(h, daemonJSON, text), p.addFile(h, daemonJSONCopy, text))
	case len(settings.DNS) == 0:
		p.leave("add %s to %s, which muster did not write, and restart Docker", line, daemonJSON)
	case p.redirects:
		p.leave("set %s in %s, and restart Docker. Its present servers can be the agent's recursors", line, daemonJSON)
	}

	return nil
}

// ChangesDocker reports whether the plan writes Docker's settings, which apply at its next start.
func (p *ContainerPlan) ChangesDocker() bool {
	return slices.ContainsFunc(p.Files, func(f File) bool { return f.Path == daemonJSON && f.Action != Keep })
}

// Apply writes the agent's file, and calls activate. Only if that succeeds does it write the engines' files, because an
// engine that asks a closed port leaves its containers without any name. After an error all files are as before.
func (p *ContainerPlan) Apply(ctx context.Context, h *Host, activate func(context.Context) error) error {
	if p.Refused != "" {
		return &RefusedError{p.Refused}
	}

	var written changes
	err := written.apply(h, p.Files[:1])
	if err == nil {
		err = activate(ctx)
	}
	if err == nil {
		err = written.apply(h, p.Files[1:])
	}
	if err != nil {
		return written.rollBack(err)
	}

	return nil
}

// Containers stands for the engines in an [UndoFile]. It is none of [Kinds].
const Containers Kind = "containers"

// PlanUndoContainers finds the files of a [ContainerPlan]. The agent's file stays while a daemon.json of the user's
// names its address.
func PlanUndoContainers(h *Host) ([]UndoFile, error) {
	var out []UndoFile
	dockerIsOurs := false
	for _, path := range []string{daemonJSON, daemonJSONCopy, agentPath} {
		now, err := h.inspect(path)
		if errors.Is(err, fs.ErrPermission) {
			f := File{Path: path, Action: Refuse, Why: "only root can see whether muster wrote it"}
			out = append(out, UndoFile{f, Containers})
			continue
		}
		if err != nil {
			return nil, err
		}

		_, hasHeader := bodyOf(now.text)
		f := File{Path: path, Action: Remove, Why: now.refusal}
		switch {
		case path == daemonJSON && now.exists && now.refusal == "":
			dockerIsOurs = true
		case !hasHeader:
			continue
		case path == agentPath && !dockerIsOurs && f.Why == "":
			f.Why = h.dockerStillAsks(now.text)
		}

		if f.Why != "" {
			f.Action = Refuse
		}
		out = append(out, UndoFile{f, Containers})
	}

	return out, nil
}

// dockerStillAsks says so if daemon.json names an address from the text of the agent's file. Otherwise it returns "".
func (h *Host) dockerStillAsks(agentText string) string {
	settings, err := h.dockerSettings()
	if err != nil {
		return err.Error()
	}

	words := strings.Fields(strings.ReplaceAll(agentText, `"`, " "))
	for _, server := range settings.DNS {
		if slices.Contains(words, server) {
			return fmt.Sprintf("Docker's containers still ask the agent. "+
				`Take %s out of "dns" in %s, restart Docker, and run undo again`, server, daemonJSON)
		}
	}

	return ""
}

// ReloadAgent reloads the agent of muster.service, which needs no token. done is false if no such agent runs.
func ReloadAgent(ctx context.Context, h *Host, run Runner) (done bool, err error) {
	if !h.exists("/run/systemd/system") {
		return false, nil
	}

	_, code, err := run(ctx, "systemctl", "is-active", "--quiet", "muster")
	if err != nil || code != 0 {
		return false, err
	}

	output, code, err := run(ctx, "systemctl", "reload", "muster")
	if err == nil && code != 0 {
		err = fmt.Errorf(`"systemctl reload muster" failed, and "journalctl -u muster" says why: %s`, strings.TrimSpace(output))
	}

	return err == nil, err
}

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
