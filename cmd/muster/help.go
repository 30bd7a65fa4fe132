package main

import (
	"embed"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// helpGroups orders the commands in the top-level help, everyday ones first. The library's categories cannot do this,
// because it sorts them by name.
var helpGroups = []struct{ title, commands string }{
	{"EVERY DAY", "status why history members catalog checks top doctor services maint drain validate reload"},
	{"SET UP", "agent init enroll invite host resolver consul containers-door completion"},
	{"OPERATE THE CLUSTER", "operator snapshot join leave force-leave"},
	{"SECURITY", "acl login logout tls keygen keyring"},
	{"DNS", "query dns dnssec"},
	{"KEYS AND AUTOMATION", "kv lock watch event exec"},
	{"INSPECT AN AGENT", "monitor info ready rtt debug version"},
}

// helpTemplate returns the library's template of the top-level help, with the commands in groups.
func helpTemplate() string {
	var groups strings.Builder
	for _, g := range helpGroups {
		groups.WriteString(g.title + ":\n")
		for name := range strings.FieldsSeq(g.commands) {
			fmt.Fprintf(&groups, "{{with .Command %q}}   %-16s {{.Usage}}\n{{end}}", name, name)
		}
		groups.WriteString("\n")
	}
	return `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{.UsageText}}

   {{.Description}}
   Every agent serves the manual, by default at http://127.0.0.1:8500/ui/docs/

` + groups.String() + `GLOBAL OPTIONS:{{template "visibleFlagTemplate" .}}
`
}

// completions holds one script per shell. Each script calls "completion words" to get the candidates.
//
//go:embed completion
var completions embed.FS

func (s *commandSet) completionCommand() *cli.Command {
	out := &cli.Command{
		Name:  "completion",
		Usage: "print the shell completion script",
		Subcommands: []*cli.Command{{
			Name: "words", Usage: "print the completions of the last word", ArgsUsage: "-- WORD...", Hidden: true,
			Action: s.completeWords,
		}},
	}
	for _, name := range []string{"bash", "fish", "zsh"} {
		out.Subcommands = append(out.Subcommands, &cli.Command{
			Name: name, Usage: "print the script for " + name,
			Action: func(c *cli.Context) error {
				if err := console.CheckArgs(c, 0, 0); err != nil {
					return err
				}
				script, err := fs.ReadFile(completions, "completion/"+name)
				if err != nil {
					return fmt.Errorf("read the script: %w", err)
				}
				_, err = s.Stdout.Write(script)
				return err
			},
		})
	}
	return out
}

func (s *commandSet) completeWords(c *cli.Context) error {
	for _, w := range complete(c.App.Commands, c.Args().Slice()) {
		fmt.Fprintf(s.Stdout, "%s\t%s\n", w.text, w.description)
	}
	return nil
}

// candidate is one possible completion.
type candidate struct{ text, description string }

// complete returns the candidates for the last of words: commands, flags, or the values of a flag with a fixed choice.
// It returns none where a file name or a name from the catalog is expected.
func complete(commands []*cli.Command, words []string) []candidate {
	if len(words) == 0 {
		return nil
	}
	last, before := words[len(words)-1], words[:len(words)-1]
	if len(before) > 0 && before[0] == "help" {
		before = before[1:]
	}
	var command *cli.Command // nil at the top level
	valueOf, inCommands := "", true
	for _, w := range before {
		switch {
		case valueOf != "":
			valueOf = ""
		case w == "--":
			return nil
		case len(w) > 1 && w[0] == '-':
			if command != nil && console.TakesValue(command, w) {
				valueOf = strings.TrimLeft(w, "-")
			}
		case inCommands:
			i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(w) })
			if i < 0 {
				return nil
			}
			command, commands = commands[i], commands[i].Subcommands
			inCommands = len(commands) > 0
		}
	}
	var all []candidate
	switch {
	case valueOf == "format":
		all = []candidate{{"json", "for programs"}, {"pretty", "for people"}}
	case valueOf != "":
	case strings.HasPrefix(last, "-"):
		all = flagCandidates(command, strings.HasPrefix(last, "--"))
	case inCommands:
		for _, c := range commands {
			if !c.Hidden {
				all = append(all, candidate{c.Name, c.Usage})
			}
		}
	}
	return slices.DeleteFunc(all, func(w candidate) bool { return !strings.HasPrefix(w.text, last) })
}

// flagCandidates lists the flags of a command, with one dash or two.
func flagCandidates(c *cli.Command, twoDashes bool) []candidate {
	flags := []cli.Flag{console.HelpFlag()}
	if c != nil {
		flags = c.VisibleFlags()
	}
	dash := "-"
	if twoDashes {
		dash = "--"
	}
	var out []candidate
	for _, f := range flags {
		description := ""
		if doc, ok := f.(cli.DocGenerationFlag); ok {
			description = strings.ReplaceAll(doc.GetUsage(), "`", "")
		}
		for _, name := range f.Names() {
			if len(name) > 1 {
				out = append(out, candidate{dash + name, description})
			}
		}
	}
	return out
}

// manCommand prints the muster(1) page that packages ship. The page is generated from the commands, so it is never out
// of date.
func (s *commandSet) manCommand() *cli.Command {
	return &cli.Command{
		Name: "man", Usage: "print the manual page, muster(1), in roff", Hidden: true,
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 0); err != nil {
				return err
			}
			writeMan(s.Stdout, c.App)
			return nil
		},
	}
}

func writeMan(w io.Writer, app *cli.App) {
	fmt.Fprintf(w, ".TH MUSTER 1 \"\" \"muster %s\" \"muster\"\n", readBuildInfo().Version)
	fmt.Fprintf(w, ".SH NAME\nmuster \\- %s\n", escapeRoff(app.Usage))
	fmt.Fprint(w, ".SH SYNOPSIS\n.B muster\n.I COMMAND\n[options] [arguments]\n")
	fmt.Fprintf(w, ".SH DESCRIPTION\n%s\n.PP\nCommands talk to the agent at 127.0.0.1:8500, or to the one that\n.B \\-http\\-addr\nor the environment names.\n", escapeRoff(app.Description))
	fmt.Fprint(w, ".SH COMMANDS\n")
	for _, c := range app.Commands {
		writeManCommand(w, c, "muster")
	}
	fmt.Fprint(w, ".SH EXIT STATUS\n0 for success, 1 if the agent refuses, cannot be reached, or does not have what was requested, 2 for a wrong command line.\n")
	fmt.Fprint(w, ".SH ENVIRONMENT\n")
	for _, e := range [][2]string{
		{"MUSTER_HTTP_ADDR, CONSUL_HTTP_ADDR", "the agent to talk to"},
		{"MUSTER_HTTP_TOKEN, CONSUL_HTTP_TOKEN", "the token to send"},
		{"MUSTER_CONTROL_SOCKET", "the socket for reloading an agent and for asking whether it is ready, independent of HTTP"},
		{"MUSTER_HTTP_TOKEN_FILE, CONSUL_HTTP_TOKEN_FILE", "the file with the token to send"},
		{"NO_COLOR", "no colours"},
	} {
		fmt.Fprintf(w, ".TP\n.B %s\n%s\n", e[0], escapeRoff(e[1]))
	}
	fmt.Fprint(w, ".SH FILES\n.TP\n.I /etc/muster.d/*.json\nthe configuration of the service\n.TP\n.I /var/lib/muster\nits state\n.TP\n.I /usr/share/doc/muster\nthe documentation: index.md lists its pages, and start.md is the first to read\n")
}

// writeManCommand writes the section of a command, or those of its subcommands.
func writeManCommand(w io.Writer, c *cli.Command, parent string) {
	if c.Hidden {
		return
	}
	name := parent + " " + c.Name
	if len(c.Subcommands) > 0 {
		for _, sub := range c.Subcommands {
			writeManCommand(w, sub, name)
		}
		return
	}
	fmt.Fprintf(w, ".SS %s\n", escapeRoff(strings.Join(strings.Fields(name+" [options] "+c.ArgsUsage), " ")))
	fmt.Fprintf(w, "%s.\n", escapeRoff(capitalize(c.Usage)))
	if c.Description != "" {
		fmt.Fprintf(w, ".PP\n%s\n", escapeRoff(c.Description))
	}

	lines := examplesOf(strings.TrimPrefix(name, "muster "))
	if len(lines) > 0 {
		fmt.Fprintf(w, ".PP\n.EX\n%s\n.EE\n", escapeRoff(strings.Join(lines, "\n")))
	}

	for _, f := range c.VisibleFlags() {
		doc, ok := f.(cli.DocGenerationFlag)
		if !ok || f.Names()[0] == "help" {
			continue
		}
		usage, value := doc.GetUsage(), ""
		if parts := strings.Split(usage, "`"); len(parts) == 3 && doc.TakesValue() {
			value, usage = " \\fI"+escapeRoff(parts[1])+"\\fR", strings.Join(parts, "")
		}
		fmt.Fprintf(w, ".TP\n\\fB%s\\fR%s\n%s", escapeRoff("-"+strings.Join(f.Names(), ", -")), value, escapeRoff(usage))
		if d := doc.GetDefaultText(); d != "" && doc.TakesValue() {
			fmt.Fprintf(w, " (default: %s)", escapeRoff(strings.Trim(d, `"`)))
		}
		fmt.Fprintln(w)
	}
}

func capitalize(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// escapeRoff escapes text so that roff prints it literally.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, ".") {
			lines[i] = `\&` + l
		}
	}
	return strings.Join(lines, "\n")
}
