package kv

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) importCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "write the keys that kv export printed",
		ArgsUsage: "[JSON, @FILE or - for standard input]",
		Flags: console.AgentFlags(console.DatacenterFlag(),
			&cli.StringFlag{Name: "prefix", Usage: "write the keys under `PREFIX`"},
		),
		Action: s.importKeys,
	}
}

func (s *commandSet) importKeys(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "the data (JSON, @FILE or -)"); err != nil {
		return err
	}
	data, err := s.ReadArgument(c.Args().First())
	if err != nil {
		return err
	}
	keys, err := parseExport(data)
	if err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	prefix := strings.Trim(c.String("prefix"), "/")
	if prefix != "" {
		prefix += "/"
	}
	pairs := make([]*api.Pair, len(keys))
	for i, k := range keys {
		pairs[i] = &api.Pair{Key: prefix + k.Key, Value: k.Value, Flags: k.Flags}
	}

	done := 0
	for _, batch := range client.KeyBatches(pairs) {
		written, err := writeBatch(c.Context, agent, batch, client.Write{Datacenter: c.String("datacenter")})
		for _, p := range batch[:written] {
			fmt.Fprintf(s.Stdout, "Imported: %s\n", console.Cell(p.Key))
		}

		done += written
		if err != nil {
			return fmt.Errorf("import %s (%d of %d keys are known to be written): %w", pairs[done].Key, done, len(pairs), err)
		}
	}
	return nil
}

// writeBatch writes keys in their order, and returns how many are known to be written. It tries one transaction first,
// because every write waits for the servers' disks.
func writeBatch(ctx context.Context, agent *client.Client, batch []*api.Pair, w client.Write) (int, error) {
	if len(batch) > 1 {
		written, err := agent.SetKeys(ctx, batch, w)
		if err != nil {
			return 0, err
		}
		if written {
			return len(batch), nil
		}
	}

	for i, p := range batch {
		written, err := agent.SetKey(ctx, p.Key, p.Value, p.Flags, w)
		if err != nil {
			return i, err
		}
		if !written {
			return i, errors.New("the agent refused it")
		}
	}
	return len(batch), nil
}
