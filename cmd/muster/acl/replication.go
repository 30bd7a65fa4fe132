package acl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) replicationCommand() *cli.Command {
	return &cli.Command{
		Name:  "replication",
		Usage: "show or set from which datacenter tokens, policies and roles are copied",
		Description: "With -primary, the command first lists this datacenter's entries that would collide with the primary's, change or be deleted,\n" +
			"and stops if there are any. To stop copying, give -primary the name of this datacenter.\n" +
			"The copies then stay, and you can change them here.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "primary", Usage: "copy from the datacenter `NAME`. Its management tokens then manage this one"},
			console.SwitchFlag("force", "with -primary, continue even if entries collide, change or are deleted"),
			console.SwitchFlag("adopt", "with -primary, turn this datacenter's own entries into copies if the primary has an entry with the same ID"),
			console.SwitchFlag("dry-run", "with -primary, only list"),
			console.DatacenterFlag(), console.FormatFlag(),
		),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			query := client.Query{Datacenter: c.String("datacenter")}
			if c.IsSet("primary") {
				return s.setPrimary(c, agent, query)
			}
			if slices.ContainsFunc([]string{"force", "adopt", "dry-run"}, c.IsSet) {
				return console.Usagef(c, "-force, -adopt and -dry-run need -primary")
			}
			status, err := agent.ACLReplication(c.Context, query)
			if err != nil {
				return err
			}
			return s.Show(c, status, func(w io.Writer) { printReplication(w, status) })
		}),
	}
}

func printReplication(w io.Writer, r api.ACLReplication) {
	if !r.Enabled {
		fmt.Fprintln(w, "This datacenter copies no tokens, policies and roles.")
		return
	}
	state := "current"
	if !r.Running {
		state = "behind: " + console.Cell(cmp.Or(r.LastErrorMessage, "the leader has just begun"))
	}
	fmt.Fprintf(w, "Primary:  %s\nState:    %s\nLag:      %v\nIndex:    %d\nSkipped:  %d\n", r.SourceDatacenter, state, r.Lag.Round(time.Millisecond), r.ReplicatedIndex, r.Skipped)
}

func (s *commandSet) setPrimary(c *cli.Context, agent *client.Client, query client.Query) error {
	r := api.ACLPrimaryRequest{Primary: c.String("primary"), DryRun: c.Bool("dry-run"), Force: c.Bool("force"), Adopt: c.Bool("adopt")}
	out, err := agent.SetACLPrimary(c.Context, r, query)
	if err != nil {
		return err
	}
	if err := s.ShowWithAdvice(c, out, func(w, advice io.Writer) { printPrimaryResult(w, advice, out) }); err != nil || out.Done || r.DryRun {
		return err
	}
	return errors.New("nothing was changed: read the list, and add -force to continue")
}

func printPrimaryResult(w, advice io.Writer, r api.ACLPrimaryResult) {
	for _, k := range r.Collisions {
		outcome := "is not copied"
		if k.CopiedAs != "" {
			outcome = "is copied as " + k.CopiedAs
		}
		fmt.Fprintln(w, console.Cell(fmt.Sprintf("collides: %s %s %s, because %s", k.Kind, cmp.Or(k.Name, k.ID), outcome, k.Reason)))
	}
	for _, name := range r.Added {
		fmt.Fprintln(w, "adds:", console.Cell(name))
	}
	if len(r.Added) > 0 {
		fmt.Fprintln(advice, "An added row may be a revoked one that a restore has brought back. Delete such rows in the primary.")
	}
	for _, name := range r.Changed {
		fmt.Fprintln(w, "changes:", console.Cell(name))
	}
	for _, name := range r.Deleted {
		fmt.Fprintln(w, "deletes:", console.Cell(name))
	}
	if r.Abandons != "" {
		fmt.Fprintf(w, "ends: the copying from %s, which works. Its revocations no longer arrive here\n", console.Cell(r.Abandons))
	}
	switch {
	case r.Done && r.Primary == "":
		fmt.Fprintln(w, "This datacenter is now a primary, and keeps its copies.")
	case r.Done:
		fmt.Fprintf(w, "This datacenter now copies the tokens, policies and roles of %s.\n", r.Primary)
	case !r.NeedsForce():
		fmt.Fprintln(w, "No row collides, changes or goes.")
	}
}
