// Package snapshot implements "muster snapshot", which saves, restores and inspects the state of a cluster.
package snapshot

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/archive"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// commandSet implements the commands of this package.
type commandSet struct{ *console.Console }

// Command returns "muster snapshot".
func Command(c *console.Console) *cli.Command {
	s := &commandSet{c}
	return &cli.Command{
		Name:  "snapshot",
		Usage: "back up the cluster, restore it, and inspect backups",
		Subcommands: []*cli.Command{
			s.inspectCommand(), s.restoreCommand(), s.saveCommand(), s.verifyCommand(),
		},
	}
}

// file is a snapshot on disk.
type file struct {
	*os.File
	name string // for messages
	size int64
}

func open(path string) (*file, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a plain file", path)
	}
	if err != nil {
		_ = f.Close() // the first error is the one to report
		return nil, err
	}
	return &file{File: f, name: path, size: info.Size()}, nil
}

// reader returns a reader for the file that reports progress to p and fails once ctx ends.
func (f *file) reader(ctx context.Context, p *console.Progress) io.Reader {
	return &contextReader{ctx, io.TeeReader(f, p)}
}

// verify checks the whole file and rewinds it.
func (f *file) verify(ctx context.Context, p *console.Progress) (archive.Meta, error) {
	m, err := archive.Verify(f.reader(ctx, p), nil)
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return archive.Meta{}, fmt.Errorf("%s: %w", f.name, err)
	}
	return m, nil
}

// contextReader is a reader that fails once its context ends.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (w *contextReader) Read(b []byte) (int, error) {
	if w.ctx.Err() != nil {
		return 0, context.Cause(w.ctx)
	}
	return w.r.Read(b)
}

func (s *commandSet) verifyCommand() *cli.Command {
	return &cli.Command{
		Name:      "verify",
		Usage:     "check that a snapshot can be restored; needs no agent",
		ArgsUsage: "FILE",
		Action:    s.verify,
	}
}

func (s *commandSet) verify(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "FILE"); err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	f, err := s.openInput(ctx, c.Args().First())
	if err != nil {
		return err
	}
	defer f.Close()
	p := s.Progress("Verifying", f.size)
	m, err := f.verify(ctx, p)
	p.End()
	if err != nil {
		return err
	}
	n := m.Counts
	fmt.Fprintf(s.Stdout, "Verified snapshot to index %d (nodes %d, services %d, checks %d, keys %d)\n",
		m.Index, n.Nodes, n.Instances, n.Checks, n.Keys)
	return nil
}

func (s *commandSet) saveCommand() *cli.Command {
	return &cli.Command{
		Name:      "save",
		Usage:     "write the state of the cluster to FILE, replacing it, or to standard output for -",
		ArgsUsage: "FILE",
		Flags: console.AgentFlags(console.DatacenterFlag(),
			console.SwitchFlag("stale", "let any server answer, even without a leader; the data may be old")),
		Action: s.save,
	}
}

func (s *commandSet) save(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "FILE"); err != nil {
		return err
	}
	path := c.Args().First()
	if path == stream && s.WritesToTerminal() {
		return console.Usagef(c, "standard output is a terminal, which would damage the snapshot: "+
			"redirect it to a file, and run `docker compose exec` with -T, or `docker exec` without -t")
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
	var m archive.Meta
	var kept *archive.Kept
	report := s.Stdout
	if path == stream {
		report = s.Stderr
		m, err = s.saveToOutput(io.TeeReader(body, p))
	} else {
		m, kept, err = archive.Save(path, io.TeeReader(body, p))
	}
	p.End()
	if err != nil {
		return err
	}

	fmt.Fprintf(report, "Saved and verified snapshot to index %d\n", m.Index)
	if age := m.Created.Sub(m.Current); !m.Current.IsZero() && age > stats.StaleAge {
		fmt.Fprintf(s.Stderr, "Warning: %s has had no contact with a leader for %v: what was written since then is missing\n", terminal.Printable(m.Node), age.Round(time.Second))
	}
	if kept != nil {
		fmt.Fprintf(s.Stderr, "Warning: %s held a snapshot to index %d, which has more than this one: it is kept as %s\n",
			path, kept.Index, kept.Path)
	}
	return nil
}

func (s *commandSet) restoreCommand() *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "replace the state of the cluster by the one in FILE, or on standard input for -",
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
	f, err := s.openInput(ctx, c.Args().First())
	if err != nil {
		return err
	}
	defer f.Close()
	p := s.Progress("Verifying", f.size)
	m, err := f.verify(ctx, p) // the server verifies too, but only after the upload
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
	for line := range strings.Lines(warning) {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", terminal.Printable(strings.TrimSpace(line)))
	}
	fmt.Fprintln(s.Stdout, "Restored snapshot")
	fmt.Fprintf(s.Stderr, "It has %s and %s\n", terminal.Count(m.Counts.Keys, "key"), terminal.Count(m.Counts.Instances, "service"))
	return nil
}
