package tls

import (
	"fmt"
	"net/netip"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/consensus/certs"
)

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
