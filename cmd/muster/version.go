package main

import (
	"cmp"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
)

// protocol is the version of the protocol between agents, as "muster members" shows it.
const protocol = 1

// buildInfo is the output of "version -format json". It has Consul's keys, for tools that run "consul version
// -format=json".
type buildInfo struct {
	Version    string
	Revision   string // commit hash; empty if unknown
	Prerelease string
	BuildDate  string // time of the commit, RFC 3339
	RPC        struct{ Default, Min, Max int }
}

func readBuildInfo() buildInfo {
	info, _ := debug.ReadBuildInfo() // nil if the binary has none
	b := describeBuild(release, cmp.Or(source, archiveSource), info)
	b.RPC.Default, b.RPC.Min, b.RPC.Max = protocol, protocol, protocol
	return b
}

func (s *commandSet) versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "print the version",
		Flags: []cli.Flag{console.FormatFlag()},
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 0); err != nil {
				return err
			}
			return printVersion(s.Console, c)
		},
	}
}

func printVersion(s *console.Console, c *cli.Context) error {
	b := readBuildInfo()
	return s.Show(c, b, func(w io.Writer) {
		fmt.Fprintf(w, "muster v%s\n", b.Version)
		if b.Revision != "" {
			fmt.Fprintf(w, "Revision %s\nBuild Date %s\n", b.Revision, b.BuildDate)
		}
		fmt.Fprintf(w, "Protocol %d\n", b.RPC.Default)
	})
}
