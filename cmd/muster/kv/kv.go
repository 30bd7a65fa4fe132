// Package kv implements "muster kv", which reads and writes keys.
package kv

import (
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster kv".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "kv",
		Usage: "read and write the key/value store",
		Subcommands: []*cli.Command{
			s.deleteCommand(), s.exportCommand(), s.getCommand(),
			s.importCommand(), s.listCommand(), s.putCommand(),
		},
	}
}

// keyArgument returns the key or prefix argument. It removes one leading slash, which users rarely mean as part of the
// key.
func keyArgument(c *cli.Context) string {
	return strings.TrimPrefix(c.Args().First(), "/")
}

// casFlags returns the flags for check-and-set writes.
func casFlags() []cli.Flag {
	return []cli.Flag{
		console.SwitchFlag("cas", "check and set: write only if the key's ModifyIndex equals -modify-index"),
		&cli.Uint64Flag{Name: "modify-index", Usage: "the ModifyIndex that -cas compares with", DefaultText: "0, the key does not exist"},
	}
}
