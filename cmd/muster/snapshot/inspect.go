package snapshot

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/archive"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) inspectCommand() *cli.Command {
	return &cli.Command{
		Name:      "inspect",
		Usage:     "print the contents of a snapshot; needs no agent",
		ArgsUsage: "FILE",
		Flags: []cli.Flag{
			console.SwitchFlag("kvdetails", "print the size of the keys, grouped by the first elements of their paths"),
			&cli.IntFlag{Name: "kvdepth", Value: 2, Usage: "with -kvdetails: group keys by their first `N` path elements"},
			&cli.StringFlag{Name: "kvfilter", Usage: "with -kvdetails: only keys that begin with `PREFIX`"},
			console.FormatFlag(),
		},
		Action: s.inspect,
	}
}

// inspection is the result of "snapshot inspect". Its JSON keys are a superset of Consul's.
type inspection struct {
	Meta        inspectedMeta
	Stats       []inspectedRows
	StatsKV     []inspectedRows `json:",omitempty"`
	TotalSize   int64
	TotalSizeKV int64 `json:",omitempty"`
}

type inspectedMeta struct {
	ID         string
	Size       int64 // of the uncompressed state
	FileSize   int64
	Index      uint64
	Term       uint64
	Version    int // of the snapshot format
	Created    time.Time
	Datacenter string
	Node       string
	Build      string
	Level      int // of the data; a release with a lower level cannot use the snapshot
}

// inspectedRows sums up one group of rows.
type inspectedRows struct {
	Name  string
	Count int
	Size  int64
}

func (s *commandSet) inspect(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "FILE"); err != nil {
		return err
	}
	for _, flag := range []string{"kvdepth", "kvfilter"} {
		if c.IsSet(flag) && !c.Bool("kvdetails") {
			return console.Usagef(c, "-%s needs -kvdetails", flag)
		}
	}
	if c.Int("kvdepth") < 1 {
		return console.Usagef(c, "-kvdepth %d is less than 1", c.Int("kvdepth"))
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	f, err := open(c.Args().First())
	if err != nil {
		return err
	}
	defer f.Close()
	groups := archive.KeyGroups{Prefix: c.String("kvfilter")}
	if c.Bool("kvdetails") {
		groups.Depth = c.Int("kvdepth")
	}
	p := s.Progress("Reading", f.size)
	i, err := archive.Inspect(f.reader(ctx, p), groups)
	p.End()
	if err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	found := inspection{Meta: metaOf(i.Meta, f.size)}
	found.Meta.Level = i.Level
	found.Stats, found.TotalSize = rowsOf(i.Kinds)
	found.StatsKV, found.TotalSizeKV = rowsOf(i.Keys)
	return s.Show(c, found, func(w io.Writer) { found.print(w, c.Bool("kvdetails")) })
}

func metaOf(m archive.Meta, fileSize int64) inspectedMeta {
	return inspectedMeta{
		ID:   fmt.Sprintf("%d-%d-%d", m.Term, m.Index, m.Created.UnixMilli()),
		Size: m.StateBytes, FileSize: fileSize, Index: m.Index, Term: m.Term, Version: m.Version,
		Created: m.Created, Datacenter: m.Datacenter, Node: m.Node, Build: m.Build,
	}
}

func rowsOf(list []archive.Rows) (out []inspectedRows, total int64) {
	out = make([]inspectedRows, len(list))
	for i, rows := range list {
		out[i] = inspectedRows{Name: rows.Name, Count: rows.Count, Size: rows.Bytes}
		total += rows.Bytes
	}
	return out, total
}

func (i inspection) print(w io.Writer, details bool) {
	m := i.Meta
	console.Table(w, [][]string{
		{"ID", m.ID}, {"Size", console.FormatSize(m.Size)}, {"File", console.FormatSize(m.FileSize)}, {"Index", strconv.FormatUint(m.Index, 10)},
		{"Term", strconv.FormatUint(m.Term, 10)}, {"Version", strconv.Itoa(m.Version)}, {"Created", m.Created.Format(time.RFC3339)},
		{"Datacenter", terminal.Printable(m.Datacenter)}, {"Node", terminal.Printable(m.Node)}, {"Build", terminal.Printable(m.Build)},
		{"Level", strconv.Itoa(m.Level)},
	})
	printRows(w, "Type", i.Stats, i.TotalSize)
	if details {
		printRows(w, "Key", i.StatsKV, i.TotalSizeKV)
	}
}

func printRows(w io.Writer, title string, list []inspectedRows, total int64) {
	rows := [][]string{{title, "Count", "Size"}, {"----", "----", "----"}}
	for _, r := range list {
		rows = append(rows, []string{strings.ReplaceAll(terminal.Printable(r.Name), "\n", " "), strconv.Itoa(r.Count), console.FormatSize(r.Size)})
	}
	fmt.Fprintln(w)
	console.Table(w, append(rows, []string{"----", "----", "----"}, []string{"Total", "", console.FormatSize(total)}))
}
