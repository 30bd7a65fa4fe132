package console

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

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

// WarnOfFile prints a warning that begins with a place in a file. Call it before the first request.
func (con *Console) WarnOfFile(text string) {
	con.fileWarnings = append(con.fileWarnings, text)
	con.Warnf("%s", text)
}

// warnUnlessKnown prints a warning of the agent, unless WarnOfFile has printed the same with its place.
func (con *Console) warnUnlessKnown(text string) {
	for _, known := range con.fileWarnings {
		if strings.HasSuffix(known, text) {
			return
		}
	}
	con.Warnf("%s", text)
}

// Warnf prints a warning on standard error, as one line.
func (con *Console) Warnf(format string, args ...any) {
	fmt.Fprintln(con.Stderr, "Warning:", terminal.OneLine(fmt.Sprintf(format, args...)))
}

// ShowWithAdvice is like Show, for data that comes with remarks for people. They follow on standard error, so that
// "wc -l" and "grep -c" count only the data. JSON has no advice.
func (con *Console) ShowWithAdvice(c *cli.Context, data any, pretty func(w, advice io.Writer)) error {
	var advice strings.Builder
	err := con.Show(c, data, func(w io.Writer) { pretty(w, &advice) })
	fmt.Fprint(con.Stderr, terminal.WithoutControls(advice.String()))
	return err
}

// Cell replaces control characters, newlines and tabs by spaces.
func Cell(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(terminal.WithoutControls(text), "\n", " "), "\t", " ")
}

// Linef prints exactly one line. Names, reasons and outputs come from other users, and a line break in one of them
// would otherwise start a line that seems to be muster's own.
func Linef(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, Cell(fmt.Sprintf(format, args...)))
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

// Terminal returns the terminal behind w. It returns nil if w is not a terminal, or if TERM is "dumb".
func (con *Console) Terminal(w io.Writer) *os.File {
	if sticky, is := w.(*stickyErrWriter); is {
		w = sticky.w
	}
	f, isFile := w.(*os.File)
	if !isFile || con.Env("TERM") == "dumb" || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return f
}

// Colour reports whether output to w may be coloured (https://no-color.org).
func (con *Console) Colour(w io.Writer) bool {
	return con.Env("NO_COLOR") == "" && con.Terminal(w) != nil
}

// ReadArgument returns the data of an argument: a file's content for @FILE, standard input for "-", or else the
// argument itself.
func (con *Console) ReadArgument(arg string) ([]byte, error) {
	if arg == "-" {
		data, err := io.ReadAll(con.Stdin)
		if err != nil {
			return nil, fmt.Errorf("read standard input: %w", err)
		}
		return data, nil
	}
	if path, isFile := strings.CutPrefix(arg, "@"); isFile {
		return os.ReadFile(path) // the error names the file
	}
	return []byte(arg), nil
}

// ReadFile returns the content of a file, or standard input for "-".
func (con *Console) ReadFile(file string) (string, error) {
	read := func() ([]byte, error) { return os.ReadFile(file) }
	if file == "-" {
		read = func() ([]byte, error) { return io.ReadAll(con.Stdin) }
	}
	text, err := read()
	return string(text), err
}

var errDeclined = errors.New("nothing was changed")

// YesFlag returns -yes, for commands that call Confirm.
func YesFlag() cli.Flag { return SwitchFlag("yes", "do not ask for confirmation") }

// Confirm prints what is about to happen and asks the user whether to continue. It does not ask with -yes, or without a
// terminal.
func (con *Console) Confirm(c *cli.Context, what string) error {
	if !con.Asks(c) {
		return nil
	}
	fmt.Fprintf(con.Stdout, "%s\nGo on? [y/N] ", what)
	answer, err := bufio.NewReader(con.Stdin).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read the answer: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return errDeclined
}

// Asks reports whether Confirm will ask its question.
func (con *Console) Asks(c *cli.Context) bool {
	return !c.Bool("yes") && isTerminal(con.Stdin) && isTerminal(con.Stdout)
}

// ConfirmLoss is Confirm for a loss that the command line does not name. So a script must pass -yes.
func (con *Console) ConfirmLoss(c *cli.Context, what string) error {
	if !c.Bool("yes") && (!isTerminal(con.Stdin) || !isTerminal(con.Stdout)) {
		fmt.Fprintln(con.Stderr, what)
		return fmt.Errorf("%w: to go on anyway, add -yes", errDeclined)
	}
	return con.Confirm(c, what)
}

// WritesToTerminal reports whether standard output is a terminal.
func (con *Console) WritesToTerminal() bool { return isTerminal(con.Stdout) }

func isTerminal(stream any) bool {
	if sticky, is := stream.(*stickyErrWriter); is {
		stream = sticky.w
	}
	f, is := stream.(*os.File)
	return is && term.IsTerminal(int(f.Fd()))
}
