// Package cluster implements the commands for agents and their membership: members, joining and leaving, gossip keys,
// round-trip times and events.
package cluster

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
		s.eventCommand(), s.forceLeaveCommand(), s.infoCommand(), s.joinCommand(), s.keygenCommand(), s.keyringCommand(), s.leaveCommand(),
		s.membersCommand(), s.readyCommand(), s.reloadCommand(), s.rttCommand(),
	}
}
