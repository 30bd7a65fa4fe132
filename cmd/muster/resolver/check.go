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

	"muster/cmd/internal/agent"
	"muster/cmd/internal/hostdns"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *shell) check(c *cli.Context) error {
	if err := console.Arguments(c, 0, 1, "NAME"); err != nil {
		return err
	}
	h, p, err := s.makePlan(c)
	if err != nil {
		return err
	}
	at, err := listens(c, p.Resolver, p.Port53)
	if err != nil {
		return err
	}
	name := c.Args().First()
	if name == "" {
		name = hostdns.DefaultName(p.Zones[0])
	}
	report, err := checker(h, p.Port53, &p.Target).Check(c.Context, &p.Target, p.Resolver, at, strings.TrimSuffix(name, "."))
	if err != nil {
		return err
	}
	if err := s.Show(c, report, func(w io.Writer) { printReport(w, report) }); err != nil {
		return err
	}
	if !report.OK {
		return console.ErrReported
	}
	return nil
}

// listens is where the resolver takes questions, as -at says or as it looks.
func listens(c *cli.Context, kind hostdns.Kind, listeners []hostdns.Listener) (netip.AddrPort, error) {
	if !c.IsSet("at") {
		return hostdns.Listens(kind, listeners), nil
	}
	at, err := addrPort(c.String("at"), 53)
	if err != nil {
		return at, console.Usagef(c, "-at: %v", err)
	}
	return at, nil
}

// hopTimeout is how long a hop may take to answer.
const hopTimeout = 2 * time.Second

func checker(h *hostdns.Host, port53 []hostdns.Listener, t *hostdns.Target) *hostdns.Checker {
	ask := func(ctx context.Context, server netip.AddrPort, name string) (hostdns.Reply, error) {
		o := agent.DNSOptions{Timeout: hopTimeout}
		if t.TLSName != "" && server == t.Server {
			o.TLS = &tls.Config{ServerName: t.TLSName} // trusts whom the resolver trusts: the system's CAs
		}
		return askAddresses(ctx, server, name, o)
	}
	distrusts := func(ctx context.Context, server netip.AddrPort, name string) bool {
		r, err := askAddresses(ctx, server, name, agent.DNSOptions{Timeout: hopTimeout, Unvalidated: true})
		return err == nil && len(r.Addrs) > 0
	}
	return &hostdns.Checker{Host: h, Port53: port53, Ask: ask, Distrusts: distrusts, Lookup: hostdns.Lookup}
}

// askAddresses asks a server for the addresses of a name, of both families.
func askAddresses(ctx context.Context, server netip.AddrPort, name string, o agent.DNSOptions) (hostdns.Reply, error) {
	var out hostdns.Reply
	for _, qtype := range []string{"A", "AAAA"} {
		r, err := agent.QueryDNS(ctx, server.String(), name, qtype, o)
		if err != nil {
			return hostdns.Reply{}, err
		}
		if out.Rcode == "" || r.Rcode != "NOERROR" {
			out.Rcode = r.Rcode
		}
		for _, record := range r.Answer { // NAME TTL CLASS TYPE DATA
			f := strings.Fields(record)
			if len(f) == 5 && f[3] == qtype {
				if a, err := netip.ParseAddr(f[4]); err == nil {
					out.Addrs = append(out.Addrs, a)
				}
			}
		}
	}
	return out, nil
}

// printReport writes a report for people, one hop a line.
func printReport(w io.Writer, r *hostdns.Report) {
	rows := [][]string{}
	for _, hop := range r.Hops {
		verdict := "ok"
		if !hop.OK {
			verdict = "FAIL"
		}
		rows = append(rows, []string{verdict, hop.Hop, terminal.OneLine(hop.Text)})
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n", r.Name)
	console.Table(&text, rows)
	say(w, "%s", text.String())
}
