package resolver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
	dnsclient "muster/dns/client"
)

func containersFlag(usage string) cli.Flag { return console.SwitchFlag("containers", usage) }

func (s *commandSet) planContainers(c *cli.Context) error {
	_, p, err := s.makeContainerPlan(c)
	if err != nil {
		return err
	}

	if err := s.Show(c, p, func(w io.Writer) { printContainerPlan(w, p) }); err != nil {
		return err
	}
	if len(p.Steps) > 0 || p.Refused != "" {
		return console.ErrReported
	}

	return nil
}

func (s *commandSet) makeContainerPlan(c *cli.Context) (*hostdns.Host, *hostdns.ContainerPlan, error) {
	for _, name := range []string{"with", "at", "domain", "dns-addr", "dns-tls-name", "reverse", "no-trust-anchors"} {
		if c.IsSet(name) {
			return nil, nil, console.Usagef(c, "-%s is for the host's resolver, and not for -containers", name)
		}
	}

	h, err := selectHost(c)
	if err != nil {
		return nil, nil, err
	}

	d, err := s.dnsSettings(c)
	switch {
	case err != nil:
		return nil, nil, err
	case len(d.remote) > 0:
		return nil, nil, errors.New("the agent runs on another machine, and containers need one on their own host")
	case d.defaulted && h.Live():
		return nil, nil, errors.New("no agent answers: start it first, because containers will need it for every name. " +
			"If it has another address, set -http-addr")
	case d.DNSPort < 0:
		return nil, nil, errors.New("the agent has no DNS: set ports.dns")
	}

	listeners, err := port53Listeners(h)
	if err != nil {
		return nil, nil, err
	}

	p, err := hostdns.NewContainerPlan(h, agentDNS(c, d), listeners)
	if err != nil {
		return nil, nil, err
	}

	p.CheckNames(c.Context, h, hostdns.Run)
	return h, p, nil
}

func agentDNS(c *cli.Context, d *dnsSettings) hostdns.AgentDNS {
	agent := hostdns.AgentDNS{
		Known:          !d.defaulted,
		Addrs:          addrsIn(slices.Concat(d.DNSAddrs, d.DNSTLSAddrs, d.DNSHTTPSAddrs, d.DNSQUICAddrs)),
		Recursors:      d.DNSRecursors,
		RecursorFile:   d.DNSRecursorFile,
		ContainerAddrs: addrsIn(d.DNSContainerAddrs),
		Domains:        append([]string{d.DNSDomain, d.DNSAltDomain}, d.DNSRecursorDomains...),
	}
	if c.IsSet("recursor") {
		agent.Recursors = c.StringSlice("recursor")
	}

	return agent
}

// addrsIn returns the addresses of listeners such as "udp://127.0.0.1:8600".
func addrsIn(urls []string) []netip.AddrPort {
	var addrs []netip.AddrPort
	for _, url := range urls {
		_, text, _ := strings.Cut(url, "://")
		if at, err := netip.ParseAddrPort(text); err == nil {
			addrs = append(addrs, at)
		}
	}

	return addrs
}

const restartDocker = "restart Docker when its containers may restart too (systemctl restart docker)"

func printContainerPlan(out io.Writer, p *hostdns.ContainerPlan) {
	var w strings.Builder
	var rows [][]string
	for _, e := range p.Engines {
		rows = append(rows, []string{e.Name + ":", fmt.Sprintf("%s (%s)", e.Addr, e.Why)})
	}
	console.Table(&w, rows)
	writeFiles(&w, p.Files, p.Notes)

	switch {
	case p.Refused != "":
		fmt.Fprintf(&w, "\nNothing will be written: %s.\n", p.Refused)
	case len(p.Steps) > 0:
		fmt.Fprintln(&w, "\nLeft for you:")
	case p.ChangesDocker():
		fmt.Fprintf(&w, "\nLeft for you: %s.\n", restartDocker)
	}
	printSteps(&w, p.Steps)

	safePrintf(out, "%s", w.String())
}

func (s *commandSet) applyContainers(c *cli.Context) error {
	h, p, err := s.makeContainerPlan(c)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		printContainerPlan(s.Stdout, p)
		return nil
	}
	if p.Refused != "" {
		printSteps(s.Stderr, p.Steps)
	}

	ctx, stop := s.Interruptible(c) // an interrupt must not leave the files half changed
	defer stop()

	var report []string
	reloaded := false
	err = p.Apply(ctx, h, func(ctx context.Context) (err error) {
		if !h.Live() {
			return nil
		}
		if err := s.reloadAgent(ctx, c, h); err != nil {
			return fmt.Errorf("nothing is changed, because the agent did not reload: %w", err)
		}
		reloaded = true

		report, err = s.awaitContainerDNS(ctx, c, p.Engines)
		if err != nil {
			return fmt.Errorf("nothing is changed, because %w", err)
		}

		p.CheckFirewall(ctx, h, blockedBridges)
		return ctx.Err()
	})
	if err != nil && reloaded { // the agent still runs with the file that is taken back
		err = errors.Join(err, s.reloadAgent(context.WithoutCancel(ctx), c, h))
	}
	if err != nil {
		return err
	}

	s.printApplied(p, report)
	if len(p.Steps) > 0 {
		return console.ErrReported
	}

	return nil
}

func (s *commandSet) printApplied(p *hostdns.ContainerPlan, report []string) {
	for _, f := range p.Files {
		safePrintf(s.Stdout, "%s %s\n", pastTense(f.Action), f.Path)
	}
	for _, line := range report {
		safePrintf(s.Stdout, "%s\n", line)
	}
	for _, line := range p.Notes {
		safePrintf(s.Stdout, "Note: %s.\n", line)
	}

	switch {
	case len(p.Steps) > 0:
		fmt.Fprintln(s.Stdout, "Left for you:")
		printSteps(s.Stdout, p.Steps)
	case p.ChangesDocker():
		fmt.Fprintf(s.Stdout, "Left for you: %s.\n", restartDocker)
	}
}

func (s *commandSet) reloadAgent(ctx context.Context, c *cli.Context, h *hostdns.Host) error {
	done, err := hostdns.ReloadAgent(ctx, h, hostdns.Run)
	if done || err != nil {
		return err
	}

	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	_, err = agent.Reload(ctx)
	return err
}

// awaitContainerDNS repeats checkContainerDNS for a while, because the agent binds its addresses just after a reload.
func (s *commandSet) awaitContainerDNS(parent context.Context, c *cli.Context, engines []hostdns.Engine) ([]string, error) {
	ctx, cancel := context.WithTimeout(parent, checkTimeout)
	defer cancel()

	for {
		report, err := s.checkContainerDNS(parent, c, engines)
		if err == nil || wait.Sleep(ctx, checkInterval) != nil {
			return report, err
		}
	}
}

// checkContainerDNS asks the agent at the address of each engine. It returns a line for each.
func (s *commandSet) checkContainerDNS(ctx context.Context, c *cli.Context, engines []hostdns.Engine) ([]string, error) {
	d, err := s.dnsSettings(c)
	if err != nil {
		return nil, fmt.Errorf("the agent does not show its settings: %w", err)
	}

	own, err := sockets.HostPrefixes()
	if err != nil {
		return nil, fmt.Errorf("the host's addresses are not known: %w", err)
	}

	var report []string
	for _, e := range engines {
		at := netip.AddrPortFrom(e.Addr, 53)
		if !slices.Contains(addrsIn(d.DNSContainerAddrs), at) {
			return nil, fmt.Errorf("the agent has not taken %s. "+
				"It does not read /etc/muster.d, or another file sets addresses.dns_containers", e.Addr)
		}

		if !slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == e.Addr }) {
			report = append(report, fmt.Sprintf("The agent will answer %s's containers at %s when the bridge is there.", e.Name, e.Addr))
			continue
		}

		if why := d.notListening["dns-containers "+at.String()]; why != "" {
			return nil, fmt.Errorf("the agent cannot listen on %s: %s", at, why)
		}
		if err := askFromHost(ctx, at, d.DNSDomain); err != nil {
			return nil, err
		}
		report = append(report, fmt.Sprintf("The agent listens for %s's containers at %s.", e.Name, e.Addr))
	}

	return report, nil
}

// askFromHost asks from the address of a bridge, which is in the network of its containers. It passes no firewall.
func askFromHost(ctx context.Context, at netip.AddrPort, domain string) error {
	o := dnsclient.Options{Timeout: hopTimeout}
	if _, err := dnsclient.Query(ctx, at.String(), domain, "SOA", o); err != nil {
		return fmt.Errorf("the agent does not answer at %s: %w", at, err)
	}

	// Only a refusal is the agent's own doing. A recursor may be slow, or may not know the root.
	if r, err := dnsclient.Query(ctx, at.String(), ".", "NS", o); err == nil && r.Rcode == "REFUSED" {
		return fmt.Errorf("the agent refuses other names at %s: "+
			"add the networks of the containers to dns_config.recursor_networks", at)
	}

	return nil
}
