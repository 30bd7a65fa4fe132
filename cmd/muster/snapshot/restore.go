package snapshot

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

func (s *commandSet) restoreCommand() *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "replace the state of the cluster by the one in FILE",
		ArgsUsage: "FILE",
		Flags:     console.AgentFlags(console.DatacenterFlag()),
		Action:    s.restore,
	}
}

func (s *commandSet) restore(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "FILE"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	f, err := open(c.Args().First())
	if err != nil {
		return err
	}
	defer f.Close()
	p := s.Progress("Verifying", f.size)
	_, err = f.verify(ctx, p) // the server verifies too, but only after the upload
	p.End()
	if err != nil {
		return err
	}
	p = s.Progress("Restoring", f.size)
	warning, err := agent.RestoreSnapshot(ctx, io.TeeReader(f, p), f.size, c.String("datacenter"))
	p.End()
	if err != nil {
		return err
	}
	if warning != "" {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", warning)
	}
	fmt.Fprintln(s.Stdout, "Restored snapshot")
	return nil
}
