package kv

import (
	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// exportedKey is a key in the format of "consul kv export".
type exportedKey struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value []byte `json:"value"` // base64 in JSON
}

func (s *commandSet) exportCommand() *cli.Command {
	return &cli.Command{
		Name:      "export",
		Usage:     "print the keys that begin with PREFIX as JSON, for kv import",
		ArgsUsage: "[PREFIX]",
		Flags: console.AgentFlags(console.DatacenterFlag(),
			console.SwitchFlag("stale", "let any server answer; the data may be old")),
		Action: s.export,
	}
}

func (s *commandSet) export(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 1, "PREFIX"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	pairs, err := agent.Keys(c.Context, keyArgument(c), console.Query(c))
	if err != nil {
		return err
	}
	out := make([]exportedKey, len(pairs))
	for i, p := range pairs {
		out[i] = exportedKey{Key: p.Key, Flags: p.Flags, Value: p.Value}
		if out[i].Value == nil {
			out[i].Value = []byte{} // "consul kv import" needs "", not null
		}
	}
	return s.ShowJSON(out, "\t")
}
