// Package services implements the commands for services and their checks. They show what is registered and what DNS
// answers, and take services out of the answers.
package services

import (
	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Commands returns the commands of this package.
func Commands(c *console.Console) []*cli.Command {
	s := &commandSet{c}
	return []*cli.Command{
		s.catalogCommand(), s.checksCommand(), s.drainCommand(), s.maintCommand(), s.servicesCommand(), s.whyCommand(),
	}
}
