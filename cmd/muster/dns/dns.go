// Package dns implements "muster dns" and "muster dnssec", which manage dynamic updates and signed zones.
package dns

import (
	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster dns".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "dns",
		Usage: "keys and records of dynamic DNS updates",
		Subcommands: []*cli.Command{
			{
				Name: "keys", Usage: "keys for programs that write records or copy the zone",
				Subcommands: []*cli.Command{s.keyCreateCommand(), s.keyListCommand(), s.keyDeleteCommand()},
			},
			{
				Name: "records", Usage: "records that other programs wrote",
				Subcommands: []*cli.Command{s.recordListCommand(), s.recordDeleteCommand()},
			},
		},
	}
}
