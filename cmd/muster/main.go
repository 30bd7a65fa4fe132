// Command muster is a service discovery daemon built around DNS, and its command-line client. Its commands do the same
// under any name it is installed as.
package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/logging"
	"muster/cmd/muster/acl"
	"muster/cmd/muster/cluster"
	"muster/cmd/muster/console"
	"muster/cmd/muster/dns"
	"muster/cmd/muster/enroll"
	"muster/cmd/muster/kv"
	"muster/cmd/muster/operator"
	"muster/cmd/muster/resolver"
	"muster/cmd/muster/run"
	"muster/cmd/muster/services"
	"muster/cmd/muster/snapshot"
	"muster/cmd/muster/tls"
	"muster/probes/child"
)

func main() {
	logging.ResetStandard()

	if child.IsSupervisor(os.Args) {
		os.Exit(child.Supervise(os.Args))
	}

	status := program.Run(context.Background(), os.Args, os.Stdin, os.Stdout, os.Stderr, os.Getenv)
	if status != 0 {
		if err := turnAwayUnclaimed(os.Getenv("NOTIFY_SOCKET")); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
	os.Exit(status)
}

// hostRoot is a variable, so that the tests can link a program that ignores an installed agent.
var hostRoot = "/"

// program is the command tree of this binary.
var program = console.Program{
	Usage:    "service discovery with DNS in front",
	Help:     helpTemplate(),
	Version:  printVersion,
	Commands: commands,
	HostRoot: hostRoot,
}

// commandSet implements the top-level commands.
type commandSet struct{ *console.Console }

func commands(c *console.Console) []*cli.Command {
	s := &commandSet{c}
	all := slices.Concat(
		[]*cli.Command{
			s.agentCommand(), s.completionCommand(), s.consulCommand(), s.containerProxyCommand(), s.debugCommand(), s.doctorCommand(),
			s.manCommand(), s.monitorCommand(), s.queryCommand(), s.statusCommand(), s.topCommand(), s.validateCommand(), s.versionCommand(),
			acl.Command(c), dns.Command(c), dns.DNSSECCommand(c), kv.Command(c), operator.Command(c), resolver.Command(c), snapshot.Command(c),
			tls.Command(c), acl.LoginCommand(c), acl.LogoutCommand(c),
		},
		cluster.Commands(c), enroll.Commands(c, commitTime()), run.Commands(c), services.Commands(c),
	)
	slices.SortFunc(all, func(a, b *cli.Command) int { return strings.Compare(a.Name, b.Name) })
	layOutHelp("", all)
	return all
}
