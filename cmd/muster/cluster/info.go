package cluster

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

func (s *commandSet) infoCommand() *cli.Command {
	return &cli.Command{
		Name:   "info",
		Usage:  "print the agent's internal state",
		Flags:  console.AgentFlags(console.FormatFlag()),
		Action: s.info,
	}
}

func (s *commandSet) info(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	self, err := agent.Self(c.Context)
	if err != nil {
		return err
	}
	return s.Show(c, self.Stats, func(w io.Writer) {
		for _, group := range slices.Sorted(maps.Keys(self.Stats)) {
			fmt.Fprintf(w, "%s:\n", group)
			tw := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
			for _, key := range slices.Sorted(maps.Keys(self.Stats[group])) {
				fmt.Fprintf(tw, "    %s\t= %s\n", key, self.Stats[group][key])
			}
			_ = tw.Flush() // fails only if w does, and Run reports that
		}
	})
}
