// Package tls implements "muster tls", which creates certificates and manages the servers' CA.
package tls

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/consensus/certs"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster tls".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "tls",
		Usage: "create certificates for the server port and HTTPS",
		Subcommands: []*cli.Command{
			{Name: "ca", Usage: "create a CA, or manage the one that the servers hold", Subcommands: append([]*cli.Command{s.createCACommand()}, s.clusterCACommands()...)},
			{Name: "cert", Usage: "create certificates", Subcommands: []*cli.Command{s.createCertCommand()}},
		},
	}
}

// maxDays keeps -days within the dates that a certificate can hold.
const maxDays = 36500

// lifetime parses -days.
func lifetime(c *cli.Context) (time.Duration, error) {
	days := c.Int("days")
	if days < 1 || days > maxDays {
		return 0, console.Usagef(c, "-days %d is not within 1 and %d", days, maxDays)
	}
	return time.Duration(days) * 24 * time.Hour, nil
}

// authorityFiles returns the default file names of the domain's CA.
func authorityFiles(c *cli.Context) (cert, key string) {
	prefix := "muster"
	if c.IsSet("domain") {
		prefix = bareDomain(c)
	}
	return prefix + "-agent-ca.pem", prefix + "-agent-ca-key.pem"
}

// savedFiles is the output of the create commands.
type savedFiles struct {
	Certificate string
	Key         string
	Expires     time.Time
}

// save writes a certificate and its key to the first unused pair of names from name(0) to name(attempts-1). It never
// overwrites a file.
func save(pem certs.PEM, name func(n int) (cert, key string), attempts int) (savedFiles, error) {
	var cert, key string
	for n := range attempts {
		cert, key = name(n)
		err := pem.Save(cert, key)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		return savedFiles{Certificate: cert, Key: key, Expires: pem.NotAfter.UTC().Truncate(time.Second)}, err
	}
	return savedFiles{}, fmt.Errorf("%s or %s exists already, and is not written over", cert, key)
}

func (s *commandSet) showSaved(c *cli.Context, files savedFiles) error {
	return s.Show(c, files, func(w io.Writer) {
		fmt.Fprintf(w, "==> Saved %s (until %s)\n==> Saved %s\n", files.Certificate, files.Expires.Format(time.DateOnly), files.Key)
	})
}

func (s *commandSet) createCACommand() *cli.Command {
	return &cli.Command{
		Name:        "create",
		Usage:       "create a CA in the current directory",
		Description: "Whoever has the CA's key can get access to the cluster, so do not leave the key's file on the cluster's machines.\nExisting files are never overwritten.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "common-name", Usage: "`NAME` of the CA", DefaultText: "Muster Agent CA"},
			&cli.IntFlag{Name: "days", Usage: "valid for `DAYS`", Value: 1825},
			domainFlag(),
			console.SwitchFlag("name-constraint", "allow only names in the domain, and localhost"),
			&cli.StringSliceFlag{Name: "additional-name-constraint", Usage: "also allow names in `DOMAIN` (repeatable; needs -name-constraint)"},
			console.FormatFlag(),
		},
		Action: s.createCA,
	}
}

// domainFlag returns the flag for the domain of the names in certificates.
func domainFlag() cli.Flag {
	return &cli.StringFlag{Name: "domain", Usage: "the agents' `DOMAIN`; the CA's files are named after it", Value: "consul"}
}

func bareDomain(c *cli.Context) string {
	return strings.ToLower(strings.TrimSuffix(c.String("domain"), "."))
}

func (s *commandSet) createCA(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	life, err := lifetime(c)
	if err != nil {
		return err
	}
	options := certs.AuthorityOptions{CommonName: c.String("common-name"), Lifetime: life}
	more := c.StringSlice("additional-name-constraint")
	switch {
	case c.Bool("name-constraint"):
		options.OnlyDomains = slices.Concat([]string{bareDomain(c), "localhost"}, more)
	case len(more) > 0:
		return console.Usagef(c, "-additional-name-constraint needs -name-constraint")
	}
	pem, err := certs.NewAuthority(options)
	if err != nil {
		return err
	}
	files, err := save(pem, func(int) (string, string) { return authorityFiles(c) }, 1)
	if err != nil {
		return err
	}

	if s.CalledAsConsul() && !c.IsSet("domain") {
		s.Warnf("the file is %s: for consul-agent-ca.pem, write -domain consul here and in tls cert create", files.Certificate)
	}
	return s.showSaved(c, files)
}

// maxCertFiles limits the search for an unused file number.
const maxCertFiles = 10000

func (s *commandSet) createCertCommand() *cli.Command {
	return &cli.Command{
		Name:        "create",
		Usage:       "create a certificate in the current directory",
		Description: "The files are named DC-ROLE-DOMAIN-N.pem, with the first free N.\nThe certificate's names say what its owner is: only one made with -server can join raft.",
		Flags: []cli.Flag{
			console.SwitchFlag("server", "for a server"),
			console.SwitchFlag("client", "for a client agent"),
			console.SwitchFlag("cli", "for people and programs that use HTTPS"),
			&cli.StringFlag{Name: "dc", Usage: "the `DATACENTER`", Value: "dc1"},
			domainFlag(),
			&cli.StringFlag{Name: "node", Usage: "also include the server's `NODE`: NODE.server.DC.DOMAIN"},
			&cli.StringSliceFlag{Name: "additional-dnsname", Usage: "another DNS `NAME`; localhost is always included (repeatable)"},
			&cli.StringSliceFlag{Name: "additional-ipaddress", Usage: "another `IP` address; 127.0.0.1 is always included (repeatable)"},
			&cli.IntFlag{Name: "days", Usage: "valid for `DAYS`", Value: 365},
			&cli.StringFlag{Name: "ca", Usage: "`FILE` of the CA", DefaultText: "muster-agent-ca.pem, or DOMAIN-agent-ca.pem with -domain"},
			&cli.StringFlag{Name: "key", Usage: "`FILE` of the CA's key", DefaultText: "muster-agent-ca-key.pem, or DOMAIN-agent-ca-key.pem with -domain"},
			console.FormatFlag(),
		},
		Action: s.createCert,
	}
}

func (s *commandSet) createCert(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	options, err := issueOptions(c)
	if err != nil {
		return err
	}
	caFile, keyFile := authorityFiles(c)
	if c.IsSet("ca") {
		caFile = c.String("ca")
	}
	if c.IsSet("key") {
		keyFile = c.String("key")
	}
	authority, err := certs.ReadAuthority(caFile, keyFile)
	if err != nil {
		return fmt.Errorf("the CA (make one with \"%s tls ca create\", or name it with -ca and -key): %w", s.Name, err)
	}
	pem, err := authority.Issue(options)
	if err != nil {
		return err
	}
	files, err := save(pem, func(n int) (string, string) {
		base := fmt.Sprintf("%s-%s-%s-%d", options.Datacenter, options.Role, options.Domain, n)
		return base + ".pem", base + "-key.pem"
	}, maxCertFiles)
	if err != nil {
		return err
	}
	if options.Role == certs.RoleServer {
		fmt.Fprintln(s.Stderr, "==> WARNING: anyone with this certificate and its key can vote in the cluster and read all of its data. Keep them on servers only.")
	}
	return s.showSaved(c, files)
}

// issueOptions parses the flags that describe the certificate.
func issueOptions(c *cli.Context) (certs.IssueOptions, error) {
	o := certs.IssueOptions{
		Datacenter: c.String("dc"), Domain: bareDomain(c), Node: c.String("node"),
		DNSNames: c.StringSlice("additional-dnsname"),
	}
	for _, role := range []certs.Role{certs.RoleServer, certs.RoleClient, certs.RoleCLI} {
		if !c.Bool(string(role)) {
			continue
		}
		if o.Role != "" {
			return o, console.Usagef(c, "-%s and -%s cannot be combined", o.Role, role)
		}
		o.Role = role
	}
	if o.Role == "" {
		return o, console.Usagef(c, "one of -server, -client, -cli is missing")
	}
	for _, text := range c.StringSlice("additional-ipaddress") {
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.Zone() != "" {
			return o, console.Usagef(c, "-additional-ipaddress %q is not an IP address", text)
		}
		o.Addresses = append(o.Addresses, addr)
	}
	var err error
	o.Lifetime, err = lifetime(c)
	return o, err
}
