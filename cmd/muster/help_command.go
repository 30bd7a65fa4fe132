package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// example is a use of a command, for its help and the man page.
type example struct{ purpose, arguments string }

// examples has the usual uses of the commands that people run most.
var examples = map[string][]example{
	"why": {
		{"Which instances of web are in DNS, and why are the others out?", "web"},
		{"Which were healthy at 03:12?", "-at 03:12 web"},
	},
	"history": {
		{"What has happened to web in the last two hours?", "-since 2h web"},
		{"Who has changed these keys?", "-key config/web/"},
	},
	"members":          {{"Which hosts are down?", "-status failed"}},
	"catalog services": {{"What runs on web1?", "-node web1 -tags"}},
	"checks":           {{"Which checks fail on this host?", "-status critical"}},
	"doctor":           {{"Check this host, its agent and the cluster.", ""}},
	"maint": {
		{"Take this host's instance web out of DNS for an hour.", "-enable -service web -for 1h -reason deploy"},
		{"Put it back sooner.", "-disable -service web"},
	},
	"drain":    {{"Take web out of DNS, and wait until it is safe to stop.", "-service web"}},
	"validate": {{"Check the files before a reload.", "/etc/muster.d"}},
	"reload":   {{"Apply a new or changed file in /etc/muster.d.", ""}},
	"kv get": {
		{"Print one value.", "config/web/workers"},
		{"Print all keys of a folder, with their values.", "-recurse config/web/"},
	},
	"kv put": {
		{"Write a value.", "config/web/workers 8"},
		{"Write it only if the key does not exist.", "-cas -modify-index 0 config/web/workers 8"},
	},
	"snapshot save":    {{"Back up the cluster.", "backup.snap"}},
	"invite create":    {{"Invite five clients that may register only web.", "-uses 5 -service web"}},
	"acl token create": {{"Make a token for the service web.", "-service-identity web -description web"}},
}

// examplesOf returns the examples of a command, such as "kv get", as lines for a shell.
func examplesOf(command string) []string {
	var lines []string
	for _, e := range examples[command] {
		lines = append(lines, "# "+e.purpose, strings.TrimSpace("muster "+command+" "+e.arguments))
	}
	return lines
}

// layOutHelp sets the help of all commands below parent, which is "" at the top.
func layOutHelp(parent string, commands []*cli.Command) {
	for _, c := range commands {
		name := strings.TrimSpace(parent + " " + c.Name)
		if len(c.Subcommands) > 0 {
			layOutHelp(name, c.Subcommands)
			continue
		}
		c.CustomHelpTemplate = commandHelpHead + examplesHelp(name) + optionsHelp(c)
	}
}

const commandHelpHead = `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{template "usageTemplate" .}}
{{if .Description}}
DESCRIPTION:
   {{template "descriptionTemplate" .}}
{{end}}`

func examplesHelp(command string) string {
	lines := examplesOf(command)
	if len(lines) == 0 {
		return ""
	}
	return "\nEXAMPLES:\n   " + strings.Join(lines, "\n   ") + "\n"
}

// optionsHelp returns a template that lists a command's own flags, and then those that say how to reach the agent.
// The library's categories cannot do this, because they sort the flags by name.
func optionsHelp(c *cli.Command) string {
	asksAgent := slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return f.Names()[0] == "http-addr" })
	if !asksAgent {
		return flagsHelp("OPTIONS", "true")
	}

	connects := "eq (index .Names 0)"
	for _, f := range console.AgentFlags() {
		connects += fmt.Sprintf(" %q", f.Names()[0])
	}
	return flagsHelp("OPTIONS", "not ("+connects+")") + flagsHelp("CONNECTION OPTIONS", connects)
}

// flagsHelp returns a template that lists the flags for which the template expression condition holds.
func flagsHelp(title, condition string) string {
	return fmt.Sprintf("\n%s:\n{{range .VisibleFlags}}{{if %s}}   {{wrap .String 6}}\n{{end}}{{end}}", title, condition)
}
