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
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

const timeHelp = "TIME is a duration before now (90m, 12h, 7d), a local time (03:12, 03:12:30, \"2026-01-02 03:12\"), or RFC 3339."

func (s *commandSet) historyCommand() *cli.Command {
	return &cli.Command{
		Name:      "history",
		Usage:     "show what happened to services, nodes and keys, and who did it",
		UsageText: s.Name + " history [options] [SERVICE]",
		Description: "Without SERVICE, -node or -key, it shows everything that the token may read, including changes of the leader, ACLs and settings.\n" +
			timeHelp,
		Flags: console.ReadFlags(
			&cli.StringFlag{Name: "node", Usage: "only the node `NAME` and its instances"},
			&cli.StringFlag{Name: "key", Usage: "only keys that start with `PREFIX`"},
			&cli.StringFlag{Name: "since", Usage: "start at `TIME`", DefaultText: "all that is kept"},
			&cli.StringFlag{Name: "until", Usage: "end at `TIME`", DefaultText: "now"},
			&cli.IntFlag{Name: "limit", Usage: "show about `N` events. If there are more, the oldest events of the busiest instances and keys are left out", Value: 200},
		),
		Action: s.history,
	}
}

func (s *commandSet) history(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 1, "SERVICE"); err != nil {
		return err
	}
	which := client.HistoryFilter{Service: c.Args().First(), Node: c.String("node"), Limit: c.Int("limit")}
	if c.IsSet("key") {
		if which.Key = new(strings.TrimPrefix(c.String("key"), "/")); which.Service+which.Node != "" {
			return console.Usagef(c, "-key cannot be combined with a service or -node")
		}
	}
	if which.Limit < 1 {
		return console.Usagef(c, "-limit must be at least 1")
	}
	now := time.Now()
	var err error
	if which.Since, err = timeFlag(c, "since", now); err != nil {
		return err
	}
	if which.Until, err = timeFlag(c, "until", now); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	h, err := agent.History(c.Context, which, console.Query(c))
	if err != nil {
		return err
	}
	return s.ShowWithAdvice(c, h, func(w, advice io.Writer) {
		printHistory(w, advice, h, which, now)
		if len(h.Events) == 0 {
			fmt.Fprintln(advice, s.NoResults("No events match."+serviceHint(which.Service)))
		}
	})
}

func serviceHint(service string) string {
	if before, _, is := strings.Cut(service, ".service."); is {
		return fmt.Sprintf(" Name the service, not its DNS name: %s.", before[strings.LastIndexByte(before, '.')+1:])
	}
	if service != "" {
		return fmt.Sprintf(" `why %s` shows the service as it is. For a node, use -node; for an instance, name its service.", service)
	}
	return ""
}

// timeFlag parses a flag as timeHelp says. It returns zero if the flag is not set.
func timeFlag(c *cli.Context, name string, now time.Time) (time.Time, error) {
	if !c.IsSet(name) {
		return time.Time{}, nil
	}
	when, ok := parseTime(c.String(name), now, name != "since")
	if !ok {
		return when, console.Usagef(c, "-%s: %.40q is no time. %s", name, c.String(name), timeHelp)
	}
	return when, nil
}

// parseTime reads a time in the zone of now. A time of day is the latest one that has begun. With endOfSecond, a whole
// second includes the events that are listed with it.
func parseTime(text string, now time.Time, endOfSecond bool) (when time.Time, ok bool) {
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && strings.HasSuffix(text, "d") {
		return now.Add(-time.Duration(days) * 24 * time.Hour), true
	}
	if ago, err := time.ParseDuration(text); err == nil {
		return now.Add(-ago.Abs()), true
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly, time.TimeOnly, "15:04"} {
		when, err := time.ParseInLocation(layout, text, now.Location())
		if err != nil {
			continue
		}
		for back, clock := 0, when; when.Year() == 0 || clock.Year() == 0 && when.After(now); back++ {
			when = time.Date(now.Year(), now.Month(), now.Day()-back, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), now.Location())
		}
		if endOfSecond && !strings.Contains(text, ".") {
			when = when.Add(time.Second - time.Millisecond)
		}
		return when, true
	}
	return when, false
}

// clock formats a time in the zone of now, with the date unless that is today's.
func clock(t, now time.Time) string {
	if t = t.In(now.Location()); t.Format(time.DateOnly) == now.Format(time.DateOnly) {
		return t.Format(time.TimeOnly)
	}
	return t.Format(time.DateTime)
}

// onlyPassingNote follows output with an instance in warning. The servers judge by their own setting, so they list that
// instance as in DNS even if an agent with only_passing left it out.
const onlyPassingNote = "An agent whose dns_config.only_passing differs from the servers' may have answered differently."

// lateAfter is how far behind a server may be before the output says so.
const lateAfter = 3 * time.Second

func printHistory(w, advice io.Writer, h *api.History, which client.HistoryFilter, now time.Time) {
	var rows [][]string
	for i := range h.Events {
		e := &h.Events[i]
		action, detail := describeEvent(e, now)
		rows = append(rows, []string{clock(e.Time, now), terminal.Printable(subjectOf(e)), action, terminal.Printable(withAuthor(detail, e.By))})
	}
	console.Table(w, rows)

	if which.Since.Before(h.Begins) {
		console.Linef(advice, "The history of %s begins at %s.", h.Server, clock(h.Begins, now))
	}
	if slices.ContainsFunc(h.Events, showsWarning) {
		fmt.Fprintln(advice, onlyPassingNote)
	}
	if cmp.Or(which.Until, now).Sub(h.Ends) > lateAfter && now.Sub(h.Ends) > lateAfter {
		console.Linef(advice, "The history ends at %s: %s has not heard from a leader since then.", clock(h.Ends, now), h.Server)
	}
}

// showsWarning reports whether an instance was in warning before or after an event. A node's check can cause that too.
func showsWarning(e api.HistoryEvent) bool {
	const warning = string(catalog.Warning)

	return e.Status == warning || (e.Was != nil && e.Was.Status == warning)
}

func subjectOf(e *api.HistoryEvent) string {
	switch {
	case e.Kind == api.HistoryInstance && e.Name != "" && !strings.Contains(catalog.Fold(e.Name), catalog.Fold(e.Service)):
		return fmt.Sprintf("%s (%s) on %s", e.Name, e.Service, e.Node)
	case e.Kind == api.HistoryInstance && e.Name != "":
		return e.Name + " on " + e.Node
	case e.Kind == api.HistoryBrake:
		return strings.TrimSuffix("brake of "+e.Service, " of ")
	case e.Kind == api.HistoryHold && e.Action != api.ActionGap:
		return "hold on " + e.Name
	case e.Service != "":
		return e.Service
	case e.Prefix:
		return "keys " + e.Name + "*"
	case e.Kind == api.HistorySetting || e.Kind == api.HistoryEnrolment:
		return cmp.Or(e.Name, string(e.Kind))
	}
	return strings.TrimSpace(string(e.Kind) + " " + e.Node + e.Name)
}

// describeEvent returns the columns for what happened, and why.
func describeEvent(e *api.HistoryEvent, now time.Time) (action, detail string) {
	action = string(e.Action)
	detail = terminal.RewordFlaky(e.Detail)

	before := func(text string) string { return strings.TrimSuffix(text+", "+detail, ", ") }
	switch {
	case e.Action == api.ActionOutage && e.Until.IsZero():
		return "outage", before("no healthy instance since then")
	case e.Action == api.ActionOutage:
		return "outage", before("no healthy instance for " + lasted(e.Until.Sub(e.Time)))
	case e.Action == api.ActionGap && !e.From.IsZero():
		detail = "since " + clock(e.From, now) + ": " + detail
	case e.Action == api.ActionGap && e.Count > 0:
		detail += fmt.Sprintf(" (%d)", e.Count)
	case e.Count > 0 && e.Action == api.ActionDeleted && e.Prefix:
		detail = before(terminal.Count(e.Count, "key"))
	case e.Count > 0:
		detail = before(terminal.Count(e.Count, "write"))
	}
	return action, detail
}

func lasted(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return d.Round(time.Second).String()
}

// withAuthor appends who made a change to its description.
func withAuthor(detail string, by *api.HistoryAuthor) string {
	if by == nil {
		return detail
	}
	var who []string
	switch {
	case by.Key != "":
		who = append(who, "by DNS key "+by.Key)
	case by.Address == "" && by.Agent != "":
		who = append(who, "by the agent on "+by.Agent)
	case by.Accessor != "":
		who = append(who, "by token "+cmp.Or(by.Token, by.Accessor))
	}
	switch {
	case by.Address != "":
		who = append(who, "from "+by.Address)
		if by.Agent != "" {
			who = append(who, "at "+by.Agent)
		}
	case by.Agent == "" && len(by.Via) > 0:
		who = append(who, "through "+by.Via[0])
	}
	return strings.Trim(detail+", "+strings.Join(who, " "), ", ")
}
