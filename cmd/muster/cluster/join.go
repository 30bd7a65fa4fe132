package cluster

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) joinCommand() *cli.Command {
	return &cli.Command{
		Name:        "join",
		Usage:       "make the agent join a cluster",
		ArgsUsage:   "ADDRESS...",
		Description: "ADDRESS is the gossip address of any member, host or host:port. One that answers is enough.",
		Flags:       console.AgentFlags(console.SwitchFlag("wan", "connect to another datacenter; for servers")),
		Action:      s.join,
	}
}

func (s *commandSet) join(c *cli.Context) error {
	if c.NArg() == 0 {
		return console.Usagef(c, "ADDRESS is missing")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	joined := 0
	for _, address := range c.Args().Slice() {
		err := agent.Join(c.Context, address, c.Bool("wan"))
		if _, unreachable := errors.AsType[*client.UnreachableError](err); unreachable {
			return err
		}
		if err != nil {
			fmt.Fprintf(s.Stderr, "Error joining address '%s': %v\n", address, err)
			continue
		}
		joined++
	}
	if joined == 0 {
		return errors.New("no node joined: check that a member runs there, on its gossip port, with the same key")
	}
	fmt.Fprintf(s.Stdout, "Successfully joined cluster by contacting %d nodes.\n", joined)
	return nil
}
