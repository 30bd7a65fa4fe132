package kv

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *shell) deleteCommand() *cli.Command {
	return &cli.Command{
		Name:      "delete",
		Usage:     "remove a key, or all under a prefix",
		ArgsUsage: "[KEY or PREFIX]",
		Flags: console.AgentFlags(append(casFlags(), console.DatacenterFlag(),
			console.YesFlag(),
			console.SwitchFlag("recurse", "remove every key that begins with PREFIX; without PREFIX, every key"),
		)...),
		Action: s.delete,
	}
}

func (s *shell) delete(c *cli.Context) error {
	if err := console.Arguments(c, 0, 1, "KEY"); err != nil {
		return err
	}
	key, cas, index := keyArgument(c), c.Bool("cas"), c.Uint64("modify-index")
	switch {
	case cas && c.Bool("recurse"):
		return console.Usagef(c, "-cas and -recurse cannot be combined")
	case cas && index == 0:
		return console.Usagef(c, "-cas needs -modify-index, over 0")
	case c.IsSet("modify-index") && !cas:
		return console.Usagef(c, "-modify-index needs -cas")
	case key == "" && !c.Bool("recurse"):
		return console.Usagef(c, "KEY is missing")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	if c.Bool("recurse") {
		if key == "" {
			if err := s.Confirm(c, "This deletes every key. Only a snapshot brings them back."); err != nil {
				return err
			}
		}
		if err := agent.DeleteKeys(c.Context, key, c.String("datacenter")); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "Success! Deleted keys with prefix: %s\n", console.Cell(key))
		return nil
	}
	deleted, err := agent.DeleteKey(c.Context, key, client.Write{Datacenter: c.String("datacenter"), CAS: cas, Index: index})
	if err != nil {
		return err
	}
	if !deleted {
		return fmt.Errorf("did not delete %s: CAS failed, its ModifyIndex is not %d", key, index)
	}
	fmt.Fprintf(s.Stdout, "Success! Deleted key: %s\n", console.Cell(key))
	return nil
}
