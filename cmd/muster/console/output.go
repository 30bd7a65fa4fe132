package console

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/terminal"
)

// FormatFlag returns -format, which selects what Show prints.
func FormatFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "format", Value: "pretty", Usage: "`FORMAT` of the output: pretty or json",
		Action: func(c *cli.Context, format string) error {
			if format != "pretty" && format != "json" {
				return Usagef(c, "-format %q is neither pretty nor json", format)
			}
			return nil
		},
	}
}

// SwitchFlag returns a boolean flag that is off by default.
func SwitchFlag(name, usage string, aliases ...string) cli.Flag {
	return &cli.BoolFlag{Name: name, Aliases: aliases, Usage: usage, DisableDefaultText: true}
}

// Show prints data as JSON or calls pretty, as -format selects. It blanks out control characters, because other users
// wrote much of the data.
func (con *Console) Show(c *cli.Context, data any, pretty func(w io.Writer)) error {
	return con.ShowRaw(c, data, func(w io.Writer) {
		var text strings.Builder
		pretty(&text)
		fmt.Fprint(w, terminal.WithoutControls(text.String()))
	})
}

// ShowRaw is like Show, for output with colours or exact bytes. pretty must sanitize untrusted text itself.
func (con *Console) ShowRaw(c *cli.Context, data any, pretty func(w io.Writer)) error {
	if c.String("format") == "json" {
		return con.ShowJSON(data, "    ")
	}
	pretty(con.Stdout)
	return nil
}

// ShowJSON prints data as indented JSON.
func (con *Console) ShowJSON(data any, indent string) error {
	var text, out strings.Builder
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	if err := enc.Encode(data); err != nil {
		return fmt.Errorf("encode output: %w", err)
	}
	for _, r := range text.String() {
		if r > '~' && unicode.IsControl(r) { // encoding/json escapes only ASCII controls
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	fmt.Fprint(con.Stdout, out.String()) // Run reports failed writes
	return nil
}

// Cell replaces control characters, newlines and tabs by spaces.
func Cell(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(terminal.WithoutControls(text), "\n", " "), "\t", " ")
}

// Table prints rows in aligned columns, two spaces apart, without trailing spaces.
func Table(w io.Writer, rows [][]string) {
	var text strings.Builder
	tw := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, text := range r {
			cells[i] = Cell(text)
		}
		fmt.Fprintln(tw, strings.Join(cells, "\t"))
	}
	_ = tw.Flush() // writing to a Builder cannot fail
	for line := range strings.Lines(text.String()) {
		fmt.Fprintln(w, strings.TrimRight(line, " \n"))
	}
}

// CheckArgs returns a usage error if a command has too few or too many arguments. what names them in order.
func CheckArgs(c *cli.Context, minArgs, maxArgs int, what ...string) error {
	n := c.NArg()
	switch {
	case n < minArgs:
		return Usagef(c, "%s is missing", what[n])
	case n > maxArgs && maxArgs == 0:
		return Usagef(c, "unexpected argument %q", c.Args().First())
	case n > maxArgs:
		return Usagef(c, "unexpected argument %q after %s", c.Args().Get(maxArgs), what[maxArgs-1])
	}
	return nil
}
