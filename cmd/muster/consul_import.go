package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
	"muster/cmd/internal/migration/consulimport"
	"muster/cmd/muster/console"
)

func (s *commandSet) consulImportCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "copy keys, ACLs, prepared queries and external nodes from Consul",
		ArgsUsage: "SNAPSHOT-FILE | -from ADDRESS",
		Description: "Reads a file of \"consul snapshot save\", or takes a snapshot of a running Consul. IDs and secrets stay the same.\n" +
			"The import adds what muster lacks, and can be repeated. It skips what the sync copies, and keys that have moved to muster.\n" +
			"The exit code is 1 if an entry differs or is refused.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "from", Usage: "read from the Consul agent at `ADDRESS` instead of a file"},
			&cli.StringFlag{Name: "consul-token-file", Usage: "with -from: a management token of Consul is in `FILE`"},
			console.SwitchFlag("dry-run", "print what would happen, and change nothing"),
			console.SwitchFlag("overwrite", "replace entries that differ in muster, except locked keys"),
			console.SwitchFlag("without-acls", "leave out policies, roles, auth methods and tokens"),
			console.SwitchFlag("take-over", "once the sync has ended, turn the external nodes that it copied into muster's own, and import nothing else"),
			console.FormatFlag(),
		),
		Action: s.consulImport,
	}
}

func (s *commandSet) consulImport(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 1); err != nil {
		return err
	}
	if c.Args().Present() == (c.String("from") != "") {
		return console.Usagef(c, "name either a snapshot file or -from ADDRESS")
	}
	muster, err := s.AgentPool(c, consulimport.Conns)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	if err := requireMuster(ctx, muster); err != nil {
		return err
	}
	snap, err := s.readConsulSnapshot(ctx, c)
	if err != nil {
		return err
	}
	plan, err := consulimport.NewPlan(ctx, muster, snap, consulimport.Options{Overwrite: c.Bool("overwrite"), WithoutACLs: c.Bool("without-acls"), TakeOver: c.Bool("take-over")})
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	var failed error
	if writes := plan.Writes(); writes > 0 && !c.Bool("dry-run") {
		progress := s.RowProgress("Importing", writes)
		failed = plan.Apply(ctx, func() { progress.Add(1) })
		progress.End()
	}
	switch err := s.Show(c, plan, func(w io.Writer) { printImport(w, plan, c.Bool("dry-run")) }); {
	case failed != nil:
		return fmt.Errorf("the import is incomplete; run it again to continue: %v", failed)
	case err == nil && !plan.Complete():
		return console.ErrReported
	default:
		return err
	}
}

// readConsulSnapshot reads the file or the Consul agent that the command line names.
func (s *commandSet) readConsulSnapshot(ctx context.Context, c *cli.Context) (*consuldata.Snapshot, error) {
	source, size, err := s.openConsulSnapshot(ctx, c)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	progress := s.Progress("Reading", size)
	defer progress.End()
	snap, err := consuldata.ReadSnapshot(io.TeeReader(source, progress))
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", c.Args().First(), c.String("from"), err)
	}
	return snap, nil
}

// openConsulSnapshot returns a snapshot and its size, which is negative if it is unknown.
func (s *commandSet) openConsulSnapshot(ctx context.Context, c *cli.Context) (io.ReadCloser, int64, error) {
	if c.Args().Present() {
		f, err := os.Open(c.Args().First())
		if err != nil {
			return nil, 0, err
		}
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return f, info.Size(), nil
		}
		return f, -1, nil
	}
	other, err := s.consulAt(c, "from")
	if err != nil {
		return nil, 0, err
	}
	stream, err := other.SaveSnapshot(ctx, client.Query{})
	if _, answered := errors.AsType[*client.Error](err); answered {
		return nil, 0, fmt.Errorf("take a snapshot of Consul (with ACLs, put a management token into -consul-token-file): %w", err)
	} else if err != nil {
		return nil, 0, fmt.Errorf("-from: %v%s", err, console.UntrustedHint(err)) // the usual advice would name -http-addr
	}
	return stream, -1, nil
}

// printImport prints every row that is replaced or not imported, and then the counts.
func printImport(w io.Writer, plan *consulimport.Plan, dryRun bool) {
	counts := map[string]map[consulimport.Outcome]int{}
	for _, kind := range consulimport.Kinds {
		counts[kind] = map[consulimport.Outcome]int{}
	}
	for _, r := range plan.Rows {
		counts[r.Kind][r.Outcome]++
		if r.Reason != "" {
			fmt.Fprintf(w, "%s %q: %s: %s\n", r.Kind, r.Name, r.Outcome, console.Cell(r.Reason))
		} else if r.Outcome == consulimport.Replaced {
			fmt.Fprintf(w, "%s %q: %s\n", r.Kind, r.Name, r.Outcome)
		}
	}
	for _, note := range plan.Notes {
		fmt.Fprintln(w, note)
	}
	table := [][]string{{"Kind", "Added", "Replaced", "Same", "Differs", "Refused", "Left out"}}
	for _, kind := range consulimport.Kinds {
		row := []string{kind}
		for _, o := range []consulimport.Outcome{consulimport.Added, consulimport.Replaced, consulimport.Same, consulimport.Differs, consulimport.Refused, consulimport.LeftOut} {
			row = append(row, strconv.Itoa(counts[kind][o]))
		}
		table = append(table, row)
	}
	console.Table(w, table)
	if dryRun {
		fmt.Fprintln(w, "Dry run: nothing was changed.")
	}
}
