package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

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
	fmt.Fprint(w, ".SH FILES\n.TP\n.I /etc/muster.d/*.json\nthe configuration of the service\n.TP\n.I /var/lib/muster\nits state\n.TP\n.I /usr/share/doc/muster\nthe documentation: configuration.md lists every key, operations.md is for those who run a cluster\n")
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
