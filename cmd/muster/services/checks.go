package services

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/health"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *commandSet) checksCommand() *cli.Command {
	return &cli.Command{
		Name:  "checks",
		Usage: "list the agent's checks and their status, worst first",
		Description: "Age says how long the check has had its status, and a \"+\" means that it may be longer. Next says when the check runs\n" +
			"again, or when a ttl check expires. Changes counts the changes of status in the last hour that the agent remembers.\n" +
			"If Listener is \"watched\" or \"closed\", the agent probes as soon as the target's listening socket closes or opens.\n" +
			"If it is \"remote\", \"hidden\" (for example behind NAT), \"unavailable\" or \"off\", the agent waits for the interval.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "service", Usage: "list only checks of service `NAME`, or of the instance with that id"},
			&cli.StringFlag{Name: "status", Usage: "list only checks with `STATUS`: passing, warning, critical"},
			console.SwitchFlag("all", "list the checks of all hosts, as the catalog has them"),
			console.FilterFlag(), console.FormatFlag(),
		),
		Action: s.checks,
	}
}

// severities lists the check statuses, worst first.
var severities = [...]string{"critical", "warning", "passing"}

func (s *commandSet) checks(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	service, status := c.String("service"), c.String("status")
	if status != "" && !slices.Contains(severities[:], status) {
		return console.Usagef(c, "-status %q is not one of passing, warning, critical", status)
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	if c.Bool("all") {
		return s.checksOfAllHosts(c, agent)
	}

	all, err := agent.AgentStandings(c.Context, c.String("filter"))
	if err != nil {
		return err
	}
	checks := slices.DeleteFunc(all, func(k api.CheckStanding) bool {
		return (status != "" && k.Status != status) || !selectsService(service, k.ServiceName, k.ServiceID)
	})
	slices.SortStableFunc(checks, func(a, b api.CheckStanding) int { return worstFirst(a.Status, b.Status) })

	return s.ShowWithAdvice(c, checks, func(w, advice io.Writer) {
		if len(checks) == 0 {
			fmt.Fprintln(advice, s.NoResults("No checks match."))
		} else {
			console.Table(w, dropEmptyColumns(checkRows(checks)))
		}
		console.Linef(advice, "This covers only %s. For all hosts: muster checks -all", hostOf(c, agent))
	})
}

// selectsService reports whether the value of -service selects an instance.
func selectsService(wanted, name, id string) bool {
	return wanted == "" || strings.EqualFold(name, wanted) || id == wanted
}

func worstFirst(a, b string) int {
	return cmp.Compare(slices.Index(severities[:], a), slices.Index(severities[:], b))
}

func checkRows(checks []api.CheckStanding) [][]string {
	rows := [][]string{{"Check", "Service", "Kind", "Interval", "Listener", "Status", "Age", "Next", "Changes", "Output"}}
	for _, k := range checks {
		age := k.Age
		if k.OrBefore {
			age += "+"
		}
		next := k.NextIn
		if next == "0s" {
			next = "now"
		}
		rows = append(rows, []string{
			k.CheckID, k.ServiceID, k.Type, k.Interval, k.Listener, k.Status, age, next, strconv.Itoa(k.LastHour), outputSummary(&k),
		})
	}
	return rows
}

// outputSummary returns the first line of a check's output or, if it has none, of its notes. A probe's line that is
// too long keeps its cause. A slow, flaky or unprobed check says so instead, because its status looks healthy.
func outputSummary(k *api.CheckStanding) string {
	const width = 100

	if k.Unprobed != nil {
		return describeUnprobed(k.Unprobed)
	}
	if health.PlainOutput(k.Output) != k.Output { // with -all, nothing else shows that a check is flaky
		return shorten(terminal.ShortCause(k.Output), width)
	}
	if k.Late {
		return catalog.LateCause(k.LateCause).Describe()
	}
	if catalog.Strain(k.Strain) == catalog.StrainRateLimited {
		return "429 Too Many Requests: exempt the path from the rate limit, or set an interval"
	}

	text := cmp.Or(strings.TrimSpace(k.Output), strings.TrimSpace(k.Notes))
	line, _, _ := strings.Cut(terminal.Printable(text), "\n")
	line = strings.TrimRight(line, " ")

	if len([]rune(line)) > width {
		line = terminal.Gist(line)
	}
	if runes := []rune(line); len(runes) > width {
		return string(runes[:width]) + "..."
	}
	return line
}

// describeUnprobed returns one line. It is not shortened, because an error ends with its cause.
func describeUnprobed(u *api.Unprobed) string {
	why, _, _ := strings.Cut(terminal.Printable(u.Why), "\n")
	if u.TurnedAway {
		return fmt.Sprintf("turned away since %s: %s", u.Since.Format(time.RFC3339), why)
	}
	return fmt.Sprintf("not probed since %s: %s", u.Since.Format(time.RFC3339), why)
}
