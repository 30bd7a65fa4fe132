package main

import (
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// completions holds one script per shell. Each script calls "completion words" to get the candidates.
//
//go:embed completion
var completions embed.FS

func (s *commandSet) completionCommand() *cli.Command {
	out := &cli.Command{
		Name:  "completion",
		Usage: "print the shell completion script",
		Subcommands: []*cli.Command{{
			Name: "words", Usage: "print what fits the last of some words", ArgsUsage: "-- WORD...", Hidden: true,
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
