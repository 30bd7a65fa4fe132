package kv

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *shell) putCommand() *cli.Command {
	return &cli.Command{
		Name:      "put",
		Usage:     "write a key",
		ArgsUsage: "KEY [VALUE, @FILE or - for standard input]",
		Description: "Flags go before KEY. Everything after KEY is the value, even if it looks like a flag.\n" +
			"Without a value the key becomes empty.",
		Flags: console.AgentFlags(append(casFlags(), console.DatacenterFlag(),
			&cli.Uint64Flag{Name: "flags", Usage: "a number of your choice, stored with the key"},
			console.SwitchFlag("base64", "decode the value from base64"),
		)...),
		Action: s.put,
	}
}

func (s *shell) put(c *cli.Context) error {
	if err := console.Arguments(c, 1, 2, "KEY", "the value (flags go before KEY)"); err != nil {
		return err
	}
	key := keyArgument(c)
	if key == "" {
		return console.Usagef(c, "KEY is empty")
	}
	if c.IsSet("modify-index") && !c.Bool("cas") {
		return console.Usagef(c, "-modify-index needs -cas")
	}
	value, err := s.ReadArgument(c.Args().Get(1))
	if err != nil {
		return err
	}
	if c.Bool("base64") {
		if value, err = base64.StdEncoding.DecodeString(strings.TrimSpace(string(value))); err != nil {
			return fmt.Errorf("the value is not base64: %w", err)
		}
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	written, err := agent.SetKey(c.Context, key, value, c.Uint64("flags"),
		client.Write{Datacenter: c.String("datacenter"), CAS: c.Bool("cas"), Index: c.Uint64("modify-index")})
	if err != nil {
		return err
	}
	if !written {
		return fmt.Errorf("did not write to %s: CAS failed, its ModifyIndex is not %d", key, c.Uint64("modify-index"))
	}
	fmt.Fprintf(s.Stdout, "Success! Data written to: %s\n", console.Cell(key))
	return nil
}
