package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/source/consul"
	"muster/cmd/internal/migration/adoption"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
	dnsclient "muster/dns/client"
)

func (s *commandSet) consulCompareCommand() *cli.Command {
	return &cli.Command{
		Name:  "compare",
		Usage: "print what clients would see differently in muster and in Consul",
		Description: "Compares services with their health and tags, keys, prepared queries, Consul's ACLs, the datacenters,\n" +
			"and DNS answers over TCP.\n" +
			"The exit code is 0 when all is the same, 1 when something differs.",
		Flags: consulFlags(
			&cli.StringFlag{Name: "prefix", Usage: "compare keys that begin with `PREFIX`", DefaultText: "all"},
			&cli.StringFlag{Name: "skip", Usage: "leave out `PARTS`, separated by commas: nodes, queries, acls, datacenters"},
			&cli.StringFlag{Name: "node", Usage: "compare only what the two agents of the node `NAME` have registered themselves"},
			&cli.StringFlag{Name: "consul-datacenter", Usage: "`NAME` of Consul's datacenter", DefaultText: "that of its agent"},
			console.FormatFlag(),
		),
		Action: s.consulCompare,
	}
}

func (s *commandSet) consulCompare(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	skip := strings.FieldsFunc(c.String("skip"), func(r rune) bool { return r == ',' })
	for _, part := range skip {
		if !slices.Contains([]string{"nodes", "queries", "acls", "datacenters"}, part) {
			return console.Usagef(c, "-skip %q is not one of nodes, queries, acls, datacenters", part)
		}
	}
	muster, err := s.muster(c)
	if err != nil {
		return err
	}
	other, err := s.consul(c)
	if err != nil {
		return err
	}
	if same, err := sameCluster(c.Context, muster, other); err != nil {
		return err
	} else if same {
		return console.Usagef(c, "the agent at %s belongs to muster too: set -consul-addr to Consul's address", other.Addr())
	}
	datacenter := c.String("consul-datacenter")
	ours, theirs := &compareSide{api: muster}, &compareSide{api: other.In(datacenter), datacenter: datacenter, askAgent: datacenter == ""}
	var out []consul.Difference
	var compared string
	if node := c.String("node"); node != "" {
		out, err = compareAgents(c.Context, theirs, ours, node)
		compared = "the services of both agents on " + terminal.Printable(node)
	} else {
		out, compared, err = s.compareAll(c, theirs, ours, skip)
	}
	if err != nil {
		return err
	}
	if err := s.Show(c, append([]consul.Difference{}, out...), func(w io.Writer) { printDifferences(w, out, compared) }); err != nil {
		return err
	}
	if len(out) > 0 {
		return console.ErrReported
	}
	return nil
}

// sameCluster reports whether the other agent is in muster's own cluster. A comparison would then find no difference.
func sameCluster(ctx context.Context, muster, other *client.Client) (bool, error) {
	ours, err := muster.Leader(ctx)
	if err != nil {
		return false, err
	}
	theirs, err := other.Leader(ctx)
	if err != nil || ours != theirs {
		return false, err
	}

	// On two hosts, a Consul and a muster can each have a leader at the same loopback address.
	return consul.IsMuster(ctx, other)
}

func compareAgents(ctx context.Context, theirs, ours *compareSide, node string) ([]consul.Difference, error) {
	for _, side := range []*compareSide{theirs, ours} {
		if err := side.readHosts(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", side.api.Addr(), err)
		}
	}
	out, found := consul.CompareAgents(theirs.hosts, ours.hosts, node)
	if !found {
		return nil, fmt.Errorf("neither side has a node %q of its own", node)
	}
	return out, nil
}

// compareAll returns the differences, and says what it has compared.
func (s *commandSet) compareAll(c *cli.Context, theirs, ours *compareSide, skip []string) ([]consul.Difference, string, error) {
	ctx, prefix := c.Context, c.String("prefix")
	for _, side := range []*compareSide{theirs, ours} {
		if err := side.read(ctx, prefix); err != nil {
			return nil, "", fmt.Errorf("%s: %w", side.api.Addr(), err)
		}
	}
	owners, err := consul.ReadOwners(ctx, ours.api)
	if err != nil {
		return nil, "", err
	}
	if owners.Hidden != nil {
		fmt.Fprintf(s.Stderr, "Owners are not shown: %s\n", terminal.Printable(owners.Hidden.Error()))
	}
	for _, warning := range owners.AllDoubled(theirs.hosts) {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", terminal.Printable(warning))
	}
	for _, part := range []string{"queries", "acls"} {
		if slices.Contains(skip, part) {
			continue
		}
		err := cmp.Or(theirs.readPart(ctx, part), ours.readPart(ctx, part))
		if consul.IsDenied(err) {
			fmt.Fprintf(s.Stderr, "Not compared: %s. That needs a management token of each side (%s).\n", part, terminal.Printable(err.Error()))
			theirs.dropPart(part)
			ours.dropPart(part)
		} else if err != nil {
			return nil, "", fmt.Errorf("%s: %w", part, err)
		}
	}

	acls, err := s.compareACLs(c, theirs, ours)
	if err != nil {
		return nil, "", err
	}
	var datacenters []consul.Difference
	if !slices.Contains(skip, "datacenters") {
		datacenters, err = compareDatacenters(ctx, theirs, ours)
		if err != nil {
			return nil, "", err
		}
	}

	names := append(consul.ServiceNames(slices.Concat(theirs.hosts, ours.hosts)), theirs.queryNames...)
	if !slices.Contains(skip, "nodes") {
		names = append(names, consul.NodeNames(theirs.hosts, ours.hosts)...)
	}
	answers, err := resolveOnAll(ctx, names, theirs, ours)
	if err != nil {
		return nil, "", err
	}
	compared := "services, " + terminal.Count(len(ours.keys), "key")
	if len(ours.queries) > 0 {
		compared += fmt.Sprintf(", %d queries", len(ours.queries))
	}
	if theirs.acls != nil {
		compared += ", ACLs"
	}
	return slices.Concat(
		consul.CompareServices(theirs.hosts, ours.hosts),
		owners.CompareKeys(theirs.keys, ours.keys),
		consul.Compare("query ", theirs.queries, ours.queries),
		acls,
		datacenters,
		consul.Compare("dns ", answers[0], answers[1]),
	), fmt.Sprintf("%s, DNS answers to %d names", compared, len(names)), nil
}

// compareACLs counts a muster that allows everything without a token as equal to a Consul without ACLs. A cluster from
// `muster init` always has ACLs, because its hosts' tokens need them.
func (s *commandSet) compareACLs(c *cli.Context, theirs, ours *compareSide) ([]consul.Difference, error) {
	differences := consul.CompareACLs(theirs.acls, ours.acls)
	if theirs.acls != nil || ours.acls == nil {
		return differences, nil
	}

	tlsConfig, err := s.TLS(c)
	if err != nil {
		return nil, err
	}
	withoutToken, err := client.New(client.Config{Addr: ours.api.Addr(), TLS: tlsConfig})
	if err != nil {
		return nil, err
	}
	defer withoutToken.Close()

	_, allowsAll, err := adoption.AllowedWithoutToken(c.Context, withoutToken)
	if allowsAll {
		return nil, nil
	}
	if consul.IsDenied(err) { // the agent blocks the question, so the differences may matter
		return differences, nil
	}
	return differences, err
}

func compareDatacenters(ctx context.Context, theirs, ours *compareSide) (out []consul.Difference, err error) {
	missing, err := adoption.MissingDatacenters(ctx, theirs.api.In(""), ours.api, cmp.Or(theirs.datacenter, theirs.agentsDatacenter))
	for _, name := range missing {
		out = append(out, consul.Difference{What: "datacenter " + name, Consul: "known", Muster: "-"})
	}
	return out, err
}

func printDifferences(w io.Writer, all []consul.Difference, compared string) {
	if len(all) == 0 {
		fmt.Fprintf(w, "No difference: %s\n", compared)
		return
	}
	rows := [][]string{{"What", "Consul", "muster", "Owner"}}
	for _, d := range all {
		rows = append(rows, []string{terminal.Printable(d.What), terminal.Printable(d.Consul), terminal.Printable(d.Muster), d.Owner})
	}
	if !slices.ContainsFunc(all, func(d consul.Difference) bool { return d.Owner != "" }) {
		for i := range rows {
			rows[i] = rows[i][:3]
		}
	}
	console.Table(w, rows)
}

// compareSide holds the data of one side of a comparison, muster or Consul.
type compareSide struct {
	api        *client.Client
	datacenter string // empty means the agent's own
	askAgent   bool   // the agent's own checks count too
	hosts      []consul.Host
	keys       map[string]string
	queries    map[string]string
	queryNames []string
	acls       map[string]string
	dns        string // host:port
	domain     string // with the datacenter, if there is one

	agentsDatacenter string
}

func (s *compareSide) readHosts(ctx context.Context) (err error) {
	if s.hosts, err = consul.Read(ctx, s.api); err != nil || !s.askAgent {
		return err
	}
	return consul.ApplyAgentChecks(ctx, s.api, s.hosts)
}

func (s *compareSide) read(ctx context.Context, prefix string) (err error) {
	if err := s.readHosts(ctx); err != nil {
		return err
	}
	if s.keys, err = consul.ReadKeys(ctx, s.api, prefix); err != nil {
		return fmt.Errorf("keys below %q: %w", prefix, err)
	}
	return s.findDNS(ctx)
}

// readPart reads the "queries" or the "acls", which only a management token can read whole.
func (s *compareSide) readPart(ctx context.Context, part string) (err error) {
	if part == "queries" {
		s.queries, s.queryNames, err = consul.ReadQueries(ctx, s.api)
	} else {
		s.acls, err = consul.ReadACLs(ctx, s.api)
	}
	return err
}

func (s *compareSide) dropPart(part string) {
	if part == "queries" {
		s.queries, s.queryNames = nil, nil
	} else {
		s.acls = nil
	}
}

// findDNS asks the agent for its DNS address, its domain and its datacenter.
func (s *compareSide) findDNS(ctx context.Context) error {
	var self struct {
		Config      struct{ Datacenter string }
		DebugConfig struct {
			DNSAddrs  []string
			DNSDomain string
		}
	}
	if err := s.api.In("").SelfAs(ctx, &self); err != nil {
		return err
	}
	s.agentsDatacenter = self.Config.Datacenter
	s.domain = strings.TrimPrefix(s.datacenter+"."+strings.TrimSuffix(self.DebugConfig.DNSDomain, ".")+".", ".")
	for _, at := range self.DebugConfig.DNSAddrs {
		if address, is := strings.CutPrefix(at, "tcp://"); is {
			s.dns = s.reachable(address)
			return nil
		}
	}
	return errors.New("the agent serves no DNS")
}

// reachable replaces a wildcard address by the host of the HTTP API.
func (s *compareSide) reachable(address string) string {
	at, err := netip.ParseAddrPort(address)
	api, urlErr := url.Parse(s.api.Addr())
	if err != nil || urlErr != nil || !at.Addr().IsUnspecified() || api.Hostname() == "" {
		return address
	}
	return net.JoinHostPort(api.Hostname(), fmt.Sprint(at.Port()))
}

const maxDNSLookups = 16 // names resolved concurrently

// resolveOnAll resolves names on each side, and returns one map from name to answer per side.
func resolveOnAll(ctx context.Context, names []string, sides ...*compareSide) ([]map[string]string, error) {
	out := make([]map[string]string, len(sides))
	for n, side := range sides {
		answers, errs := make([]string, len(names)), make([]error, len(names))
		var wg sync.WaitGroup
		slots := make(chan struct{}, maxDNSLookups)
		for i, name := range names {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				answers[i], errs[i] = resolveName(ctx, side.dns, name+side.domain)
			})
		}
		wg.Wait()
		if err := cmp.Or(errs...); err != nil {
			return nil, fmt.Errorf("DNS of %s at %s: %w", side.api.Addr(), side.dns, err)
		}
		out[n] = map[string]string{}
		for i, name := range names {
			out[n][strings.TrimSuffix(name, ".")] = answers[i]
		}
	}
	return out, nil
}

// resolveName returns the sorted addresses of a name, followed by the SRV ports unless it names a node. If the server
// refuses or fails, it returns the rcode with the server's reasons.
func resolveName(ctx context.Context, server, name string) (string, error) {
	types := []string{"A", "AAAA", "SRV"}
	if strings.Contains(name, ".node.") {
		types = types[:2]
	}
	var addresses, ports []string
	for _, qtype := range types {
		reply, err := dnsclient.Query(ctx, server, name, qtype, dnsclient.Options{TCP: true}) // TCP avoids truncation
		if err != nil {
			return "", err
		}
		if reply.Rcode != "NOERROR" && reply.Rcode != "NXDOMAIN" {
			text := reply.Rcode
			for _, reason := range cmp.Or(reply.EDNS, &dnsclient.EDNS{}).Errors {
				text += ": " + cmp.Or(reason.Text, reason.Name)
			}
			return text, nil
		}
		for _, record := range reply.Answer {
			switch f := strings.Fields(record); { // name, TTL, class, type, data
			case len(f) == 8 && f[3] == "SRV":
				ports = append(ports, ":"+f[6])
			case len(f) == 5 && (f[3] == "A" || f[3] == "AAAA"):
				addresses = append(addresses, strings.TrimPrefix(f[4], "::ffff:"))
			}
		}
	}
	slices.Sort(addresses)
	slices.Sort(ports)
	return strings.Join(append(slices.Compact(addresses), ports...), " "), nil
}
