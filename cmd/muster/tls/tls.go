// Package tls implements "muster tls", which creates certificates.
package tls

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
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
			{Name: "ca", Usage: "create a CA", Subcommands: []*cli.Command{s.createCACommand()}},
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
