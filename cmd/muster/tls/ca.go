package tls

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/consensus/certs"
)

func (s *commandSet) createCACommand() *cli.Command {
	return &cli.Command{
		Name:        "create",
		Usage:       "create a CA in the current directory",
		Description: "Certificates signed by this key give access to the cluster: do not keep the key on its machines.\nExisting files are never overwritten.",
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
	return s.showSaved(c, files)
}
