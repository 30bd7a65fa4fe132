// Package run implements the commands that run other programs: on many nodes, under a lock, or on each change.
package run

import (
	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Commands returns the commands of this package.
func Commands(c *console.Console) []*cli.Command {
	s := &commandSet{c}
	return []*cli.Command{s.execCommand(), s.lockCommand(), s.watchCommand()}
}
