package resolver

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/doctor"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
	"muster/dns/client"
)

func (s *commandSet) check(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 1, "NAME"); err != nil {
		return err
	}
	h, p, err := s.makePlan(c)
	if err != nil {
		return err
	}
	at, err := resolverAddr(c, p.Resolver, p.Port53)
	if err != nil {
		return err
	}
	name := c.Args().First()
	if name == "" {
		name = hostdns.DefaultName(p.Zones[0])
	}
	report, err := newChecker(h, p.Port53, &p.Target).Check(c.Context, &p.Target, p.Resolver, at, strings.TrimSuffix(name, "."))
	if err != nil {
		return err
	}

	if c.NArg() == 0 && report.OK && h.Live() {
		if err := s.warnOfBareAliases(c, &p.Target, report); err != nil {
			return err
		}
	}

	if h.Live() && !c.IsSet("dns-addr") {
		if err := s.checkContainers(c, h, report); err != nil {
			return err
		}
	}

	if err := s.Show(c, report, func(w io.Writer) { printReport(w, report) }); err != nil {
		return err
	}
	if !report.OK {
		return console.ErrReported
	}
	return nil
}

// checkContainers adds what Docker's containers get, if they ask the agent of this host.
func (s *commandSet) checkContainers(c *cli.Context, h *hostdns.Host, report *hostdns.Report) error {
	d, err := s.dnsSettings(c)
	if err != nil || d.defaulted || len(d.remote) > 0 {
		return err
	}

	hostdns.CheckContainers(c.Context, report, h, hostdns.Run, agentDNS(c, d), blockedBridges)
	return nil
}

// warnOfBareAliases adds a warning if services with a host name do not resolve, although the default name does.
func (s *commandSet) warnOfBareAliases(c *cli.Context, t *hostdns.Target, report *hostdns.Report) error {
	// With -dns-addr, the agent that has the HTTP API may not be the one that is checked.
	if c.IsSet("dns-addr") || len(t.Recursors) > 0 || t.RecursorFile != "" {
		return nil
	}

	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(c.Context, 2*hopTimeout)
	defer cancel()

	resolves := func(ctx context.Context, name string) bool {
		addrs, _, err := hostdns.Lookup(ctx, name)
		return err == nil && len(addrs) > 0
	}
	for _, f := range doctor.BareAliases(ctx, agent, resolves) {
		text := f.Text
		if f.Remedy != "" {
			text += ": " + f.Remedy
		}
		report.Warnings = append(report.Warnings, hostdns.Warning{Hop: "program", Text: text})
	}
	return nil
}

// resolverAddr returns the resolver's address: that of -at, or else the detected one.
func resolverAddr(c *cli.Context, kind hostdns.Kind, listeners []hostdns.Listener) (netip.AddrPort, error) {
	if !c.IsSet("at") {
		return hostdns.ListenAddr(kind, listeners), nil
	}
	at, err := parseAddrPort(c.String("at"), 53)
	if err != nil {
		return at, console.Usagef(c, "-at: %v", err)
	}
	return at, nil
}

// hopTimeout limits the query to each hop.
const hopTimeout = 2 * time.Second

func newChecker(h *hostdns.Host, port53 []hostdns.Listener, t *hostdns.Target) *hostdns.Checker {
	ask := func(ctx context.Context, server netip.AddrPort, name string) (hostdns.Reply, error) {
		o := client.Options{Timeout: hopTimeout}
		if t.TLSName != "" && server == t.Server {
			o.TLS = &tls.Config{ServerName: t.TLSName} // uses the system's CAs, as the resolver does
		}
		return queryAddresses(ctx, server, name, o)
	}
	failsValidation := func(ctx context.Context, server netip.AddrPort, name string) bool {
		r, err := queryAddresses(ctx, server, name, client.Options{Timeout: hopTimeout, Unvalidated: true})
		return err == nil && len(r.Addrs) > 0
	}
	return &hostdns.Checker{Host: h, Port53: port53, Query: ask, FailsValidation: failsValidation, Lookup: hostdns.Lookup, Bias: hostdns.Bias}
}

// queryAddresses asks a server for the A and AAAA records of a name.
func queryAddresses(ctx context.Context, server netip.AddrPort, name string, o client.Options) (hostdns.Reply, error) {
	var out hostdns.Reply
	for _, qtype := range []string{"A", "AAAA"} {
		r, err := client.Query(ctx, server.String(), name, qtype, o)
		if err != nil {
			return hostdns.Reply{}, err
		}
		if out.Rcode == "" || r.Rcode != "NOERROR" {
			out.Rcode = r.Rcode
		}
		out.TTL = max(out.TTL, firstTTL(r.Answer))

		for _, record := range r.Answer { // NAME TTL CLASS TYPE DATA
			f := strings.Fields(record)
			if len(f) == 5 && f[3] == "CNAME" {
				out.Alias = strings.TrimSuffix(f[4], ".")
			}
			if len(f) == 5 && f[3] == qtype {
				if a, err := netip.ParseAddr(f[4]); err == nil {
					out.Addrs = append(out.Addrs, a)
				}
			}
		}
	}
	return out, nil
}

// firstTTL returns the TTL of the first record, or 0 without one. Later records may belong to the target of an alias,
// whose TTL muster does not set.
func firstTTL(records []string) (ttl int) {
	if len(records) > 0 {
		var name string
		_, _ = fmt.Sscan(records[0], &name, &ttl) // the client formats every record with both
	}
	return ttl
}

// printReport prints a report as text, one hop per line.
func printReport(w io.Writer, r *hostdns.Report) {
	rows := [][]string{}
	for _, hop := range r.Hops {
		verdict := "ok"
		if !hop.OK {
			verdict = "FAIL"
		}
		rows = append(rows, []string{verdict, hop.Hop, terminal.OneLine(hop.Text)})
	}
	for _, warning := range r.Warnings {
		rows = append(rows, []string{"warn", warning.Hop, terminal.OneLine(warning.Text)})
	}
	if r.Bias != "" {
		rows = append(rows, []string{"note", "program", r.Bias})
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n", r.Name)
	console.Table(&text, rows)
	safePrintf(w, "%s", text.String())
}
