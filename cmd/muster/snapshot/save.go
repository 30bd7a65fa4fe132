package snapshot

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/archive"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) saveCommand() *cli.Command {
	return &cli.Command{
		Name:      "save",
		Usage:     "write the state of the cluster to FILE, replacing it",
		ArgsUsage: "FILE",
		Flags: console.AgentFlags(console.DatacenterFlag(),
			console.SwitchFlag("stale", "let any server answer, even without a leader; the data may be old")),
		Action: s.save,
	}
}

// staleAge is the age of the saved state above which save prints a warning.
const staleAge = 5 * time.Second

func (s *commandSet) save(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "FILE"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	body, err := agent.SaveSnapshot(ctx, console.Query(c))
	if err != nil {
		return err
	}
	defer body.Close()
	p := s.Progress("Saving", -1)
	m, kept, err := archive.Save(c.Args().First(), io.TeeReader(body, p))
	p.End()
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Saved and verified snapshot to index %d\n", m.Index)
	if age := m.Created.Sub(m.Current); !m.Current.IsZero() && age > staleAge {
		fmt.Fprintf(s.Stderr, "Warning: %s has had no contact with a leader for %v: what was written since then is missing\n", terminal.Printable(m.Node), age.Round(time.Second))
	}
	if kept != nil {
		fmt.Fprintf(s.Stderr, "Warning: %s held a snapshot to index %d, which has more than this one: it is kept as %s\n", c.Args().First(), kept.Index, kept.Path)
	}
	return nil
}
