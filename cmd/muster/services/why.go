package services

import (
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
)

func (s *commandSet) whyCommand() *cli.Command {
	return &cli.Command{
		Name:      "why",
		Usage:     "explain what DNS answers for a name, and why",
		UsageText: s.Name + " why [options] NAME [TYPE]",
		Description: "NAME without a dot is short for a service: \"web\" is \"web.service.consul\". TYPE is A unless given.\n" +
			"For a name outside the zones, it shows the recursors that get it, and what is cached.\n" +
			"The exit code is 0 if there is an answer, and 1 if not.\n" + timeHelp,
		Flags: console.AgentFlags(
			console.SwitchFlag("tcp", "explain the answer over TCP"),
			console.SwitchFlag("verbose", "show all checks and their status changes"),
			&cli.StringFlag{Name: "at", Usage: "explain which instances of a service were healthy at `TIME`"},
			console.FormatFlag(),
		),
		Action: s.why,
	}
}

func (s *commandSet) why(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 2, "NAME", "TYPE"); err != nil {
		return err
	}
	now := time.Now()
	at, err := timeFlag(c, "at", now)
	if err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	e, err := agent.Explain(c.Context, c.Args().Get(0), c.Args().Get(1), c.Bool("tcp"))
	if err != nil {
		return withSimilarService(c.Context, agent, c.Args().Get(0), err)
	}
	if c.IsSet("at") {
		start, _ := parseTime(c.String("at"), now, false) // timeFlag has accepted it
		return s.whyAt(c, agent, e, at, at.Sub(start))
	}
	addTimes(c.Context, agent, e)

	asText := func(w io.Writer) { printExplanation(w, e, similarRows(c.Context, agent, e), c.Bool("verbose")) }
	if err := s.Show(c, e, asText); err != nil {
		return err
	}
	if !hasAnswer(e) {
		return console.ErrReported
	}
	return nil
}

// printExplanation prints an explanation as text: the answer, how it was built, and the instances considered. With
// verbose it also prints checks that do not affect the answer. hints are further rows for its last table.
func printExplanation(w io.Writer, e *api.Explanation, hints [][]string, verbose bool) {
	fmt.Fprintf(w, "%s %s: %s\n", e.Name, e.Type, answerSummary(e))
	for _, record := range e.Answer {
		fmt.Fprintf(w, "    %s\n", record)
	}
	for i := range e.Names {
		fmt.Fprintln(w)
		printName(w, &e.Names[i], i > 0, verbose)
	}
	fmt.Fprintln(w)

	rows := slices.Concat(hints, deliveryRows(e), bareAliasRows(e), biasRows(e), recoveryRows(e), fileRows(e))
	console.Table(w, append(rows, []string{"Agent:", answeredBy(e)}))
}

// fileRows says that the agent does not run with what its config files say.
func fileRows(e *api.Explanation) [][]string {
	if e.Agent.Files == "" {
		return nil
	}
	return [][]string{{"Config files:", e.Agent.Files}}
}

// biasRows says which address of a service glibc on this host prefers.
func biasRows(e *api.Explanation) [][]string {
	if len(e.Names) == 0 || e.Names[len(e.Names)-1].Service == "" {
		return nil
	}

	leftOutByLimit := func(c api.ExplainedInstance) bool { return c.Verdict == "not-drawn" }
	if slices.ContainsFunc(e.Names[len(e.Names)-1].Considered, leftOutByLimit) {
		return nil // the load is spread already
	}

	var addrs []netip.Addr
	for _, record := range e.Answer { // NAME TTL CLASS TYPE DATA
		if a, err := netip.ParseAddr(record[strings.LastIndexByte(record, ' ')+1:]); err == nil {
			addrs = append(addrs, a)
		}
	}
	if text := hostdns.Bias(addrs); text != "" {
		return [][]string{{"Programs:", text}}
	}
	return nil
}

// recoveryRows says that a stale copy cannot show the end of a failure that it has.
func recoveryRows(e *api.Explanation) [][]string {
	committed := func(c api.ExplainedCheck) bool { return c.Against && !c.Uncommitted }
	for _, n := range e.Names {
		for _, c := range n.Considered {
			if e.Stale && !c.In && slices.ContainsFunc(c.Checks, committed) {
				return [][]string{{"Recovery:", "needs a server. An instance that failed in the catalog stays out until then, even if its checks pass again"}}
			}
		}
	}
	return nil
}

// answerSummary returns the rcode, the number of records and the reason.
func answerSummary(e *api.Explanation) string {
	if forwarded(e) {
		return "forwarded, because it is not in a zone of this server"
	}
	text := e.Rcode
	switch n := len(e.Answer); {
	case n == 1:
		text += ", 1 record"
	case n > 1:
		text += fmt.Sprintf(", %d records", n)
	}
	if e.Reason != "" {
		text += ": " + e.Reason
	}
	return text
}

// answeredBy names the agent that answered, and gives the index and age of its catalog.
func answeredBy(e *api.Explanation) string {
	a := &e.Agent
	text, which := fmt.Sprintf("%s in %s, ", a.Node, a.Datacenter), "the catalog"
	if a.CopyOf != "" {
		which = "its copy of the catalog of " + a.CopyOf
	}
	if !a.Ready {
		return text + which + " is not loaded yet"
	}
	text += fmt.Sprintf("from index %d of %s, ", a.Index, which)
	age := a.Age
	switch d, err := time.ParseDuration(age); {
	case err != nil: // print it unchanged
	case d == 0:
		return text + "current"
	default:
		age = d.Round(time.Millisecond).String()
	}
	text += "last known to be current " + age + " ago"
	if e.Stale {
		text += ": stale"
	}
	return text
}

// deliveryRows describes what happens after the lookup: forwarding to recursors, and truncation.
func deliveryRows(e *api.Explanation) [][]string {
	var rows [][]string
	if e.Forwarding != nil {
		rows = forwardingRows(e.Forwarding)
	} else if len(e.Recursors) > 0 { // from an older agent
		rows = append(rows, []string{"Recursors:", strings.Join(e.Recursors, ", ") + " get all other queries; muster why does not ask them"})
	}
	if sent := e.Message.Sent; sent < len(e.Answer) {
		text := fmt.Sprintf("%d of %d records fit into %d octets", sent, len(e.Answer), e.Message.Limit)
		if e.Message.Truncated {
			text += "; TC is set, so clients ask again over TCP"
		}
		rows = append(rows, []string{"Message:", text})
	}
	return rows
}

func printName(w io.Writer, n *api.ExplainedName, alias, verbose bool) {
	var rows [][]string
	if alias {
		rows = append(rows, []string{"Alias to:", n.Name})
	}
	rows = append(rows, []string{"Zone:", n.Zone}, []string{"Read as:", n.ReadAs})
	for _, ttl := range n.TTL {
		rows = append(rows, []string{"TTL:", fmt.Sprintf("%d s (%s)", ttl.Seconds, ttl.From)})
	}
	if n.Of > 0 {
		how := "chosen again by weight for every answer"
		if n.Near != "" {
			how = "the nearest"
		}
		rows = append(rows, []string{"Limit:", fmt.Sprintf("%d of %d records, %s", n.Kept, n.Of, how)})
	}
	if n.Withheld != "" {
		rows = append(rows, []string{"Held back:", "some instances, because " + n.Withheld})
	}
	for _, refusal := range n.Refused {
		rows = append(rows, []string{"Refused:", refusal})
	}
	for _, warning := range n.Outdated {
		rows = append(rows, []string{"Outdated:", terminal.Printable(warning)})
	}
	for _, conflict := range n.Conflicts {
		rows = append(rows, []string{"Conflict:", conflict})
	}
	if n.LocalOf > 0 {
		rows = append(rows, []string{"Local:", fmt.Sprintf("%d of %d healthy instances, those in the %s", n.LocalKept, n.LocalOf, n.LocalWithin)})
	}
	if n.Near != "" {
		rows = append(rows, []string{"Order:", "by the estimated round trip from " + n.Near})
	}
	rows = append(rows, datacenterRows(n)...)
	rows = append(rows, urlRows(n)...)
	rows = append(rows, loopbackRows(n)...)
	rows = append(rows, writtenRows(n)...)
	if b := n.Brake; b != nil {
		rows = append(rows, []string{"Brake:", brakeText(b)})
	}
	console.Table(w, rows)
	if len(n.Considered) == 0 {
		return
	}
	fmt.Fprintln(w)
	console.Table(w, consideredRows(n))
	for i := range n.Considered {
		printChecks(w, &n.Considered[i], verbose)
		printTagChecks(w, &n.Considered[i], verbose)
	}
}

// datacenterRows lists the other datacenters of a name that covers several.
func datacenterRows(n *api.ExplainedName) [][]string {
	var all []string
	for _, dc := range n.Datacenters {
		all = append(all, dc.Name+" ("+dc.Status+")")
	}
	if len(all) == 0 {
		return nil
	}
	return [][]string{{"Others:", strings.Join(all, ", ")}}
}

// urlRows reports that DNS leaves out addresses that are URLs, and names the first.
func urlRows(n *api.ExplainedName) [][]string {
	var all []string
	for _, c := range n.Considered {
		for _, u := range c.URLs {
			all = append(all, terminal.Printable(u+" of "+c.ID))
		}
	}
	if len(all) == 0 {
		return nil
	}
	text := "DNS cannot return an address that is a URL: " + all[0]
	if len(all) > 1 {
		text += fmt.Sprintf(", and %d more", len(all)-1)
	}
	return [][]string{{"Left out:", text}}
}

// loopbackRows names the instances of the agent's host that other hosts cannot reach.
func loopbackRows(n *api.ExplainedName) (rows [][]string) {
	for _, c := range n.Considered {
		if c.LoopbackOnly != "" {
			text := fmt.Sprintf("%s listens on loopback, but not on %s, which DNS gives out", c.ID, c.LoopbackOnly)
			rows = append(rows, []string{"Hint:", terminal.Printable(text)})
		}
	}
	return rows
}

// writtenRows lists the records from dynamic updates, with the key that wrote each and the time.
func writtenRows(n *api.ExplainedName) [][]string {
	var rows [][]string
	for _, r := range n.Written {
		text := fmt.Sprintf("%s %s, by key %s at %s", r.Type, r.Data, r.Key, r.Written.UTC().Format(time.RFC3339))
		if r.Ends != nil {
			text += ", removed at " + r.Ends.UTC().Format(time.RFC3339) + " unless it is written again"
		}
		rows = append(rows, []string{"Written:", text})
	}
	if n.HiddenBy != "" {
		rows = append(rows, []string{"Hidden:", "the catalog has the name: " + n.HiddenBy + " is answered, the written records stay until it is gone"})
	}
	return rows
}

// brakeText explains why a brake is active and how to lift it.
func brakeText(b *api.Brake) string {
	text := fmt.Sprintf("since index %d: %d of %d healthy instances failed together, more than %d %%", b.Index, b.Failed, b.Of, b.Percent)
	if b.Lifted {
		return text + "; lifted by an operator, so that failing ones are left out"
	}
	return text + `; "muster operator brake lift ` + b.Service + `" removes the failing ones from answers`
}

func consideredRows(n *api.ExplainedName) [][]string {
	rows := [][]string{{"", "Instance", "Node", "Datacenter", "Address", "Port", "Weight", "Zone", "RTT", "Status", "Source", "Tags", "Why"}}
	for _, c := range n.Considered {
		port, weight := "", ""
		if c.Port > 0 {
			port = strconv.Itoa(c.Port)
		}
		if c.Weight != nil {
			weight = strconv.Itoa(*c.Weight)
		}
		row := []string{"out", c.ID, c.Node, c.Datacenter, strings.Join(c.Addresses, ","), port, weight, zoneText(&c), c.RTT, c.Status, c.Source, strings.Join(c.Tags, ","), c.Why}
		if c.In {
			row[0], row[len(row)-1] = "in", c.GuardWhy
		}
		if c.In && c.Late {
			row[len(row)-1] = c.Why
		}
		rows = append(rows, row)
	}
	return dropEmptyColumns(rows)
}

// zoneText returns an instance's locality as REGION/ZONE.
func zoneText(c *api.ExplainedInstance) string {
	if c.Zone == "" {
		return c.Region
	}
	return c.Region + "/" + c.Zone
}

// dropEmptyColumns removes the columns that have nothing below their heading.
func dropEmptyColumns(rows [][]string) [][]string {
	out := make([][]string, len(rows))
	for column := range rows[0] {
		if !slices.ContainsFunc(rows[1:], func(r []string) bool { return r[column] != "" }) {
			continue
		}
		for i, r := range rows {
			out[i] = append(out[i], r[column])
		}
	}
	return out
}

// printChecks prints an instance's failing and disputed checks with their output. For an instance that is left out for
// a reason other than health, it prints only uncommitted evidence. With verbose it prints all checks.
func printChecks(w io.Writer, c *api.ExplainedInstance, verbose bool) {
	forHealth := c.In || slices.Contains([]string{"critical", "maintenance", "not-passing"}, c.Verdict)
	who := c.Node
	if c.ID != "" {
		who = c.ID + " on " + c.Node
	}
	for _, check := range c.Checks {
		if check.Uncommitted {
			fmt.Fprintf(w, "\n%s: a change that the catalog here does not have yet\n    %s\n", who, terminal.Printable(check.Output))
			continue
		}
		if c.Late && check.Late {
			fmt.Fprintf(w, "\n%s: %s, but late\n", who, describeCheck(&check))
			fmt.Fprintln(w, "    A recent probe has taken much longer than usual. The check fails only at its timeout.")
		}
		if !verbose && (!forHealth || !check.Against && !disputed(&check)) {
			continue
		}
		state, output := describeCheck(&check), check.Output
		if c.Status == "maintenance" && check.Against {
			state, output = "in maintenance", check.Notes
			if check.OfNode {
				state = "the node is in maintenance"
			}
		}
		fmt.Fprintf(w, "\n%s: %s%s, last changed at index %d\n", who, state, sinceText(&check), check.ModifyIndex)
		for _, line := range firstLines(output) {
			fmt.Fprintf(w, "    %s\n", line)
		}
		if check.ListenerWhy != "" {
			fmt.Fprintf(w, "    %s\n", terminal.Printable(check.ListenerWhy))
		}
		printObservers(w, &check, verbose)
		printTransitions(w, check.Transitions, verbose)
	}
}

// printTagChecks prints what the checks of the name's tags say on this host. With verbose it prints those of all tags.
func printTagChecks(w io.Writer, c *api.ExplainedInstance, verbose bool) {
	for _, t := range c.TagChecks {
		if !t.Asked && !verbose {
			continue
		}

		fmt.Fprintf(w, "\n%s on %s: the check of the tag %q is %s%s\n", c.ID, c.Node, t.Tag, t.Check.Status, sinceText(&t.Check))
		for _, line := range firstLines(t.Check.Output) {
			fmt.Fprintf(w, "    %s\n", line)
		}
		printTransitions(w, t.Check.Transitions, verbose)
	}
}

// disputed reports whether the observers of a check disagree.
func disputed(c *api.ExplainedCheck) bool {
	return slices.ContainsFunc(c.Observers, func(o api.CheckObserver) bool { return o.Dissents })
}

// printObservers prints the observers of a check. Those that agree with its status share one line, and each other one
// gets a line with its result. With verbose every observer gets a line.
func printObservers(w io.Writer, c *api.ExplainedCheck, verbose bool) {
	var agree []string
	for _, o := range c.Observers {
		if o.Status == c.Status {
			agree = append(agree, o.Node)
		}
	}
	if len(c.Observers) > 0 {
		text := fmt.Sprintf("%d of %d observers see it %s", len(agree), len(c.Observers), c.Status)
		if len(agree) > 0 && !verbose {
			text += ": " + strings.Join(agree, ", ")
		}
		fmt.Fprintf(w, "    %s\n", text)
	}
	for _, o := range c.Observers {
		if o.Status == c.Status && !verbose {
			continue
		}
		text := o.Node + " sees it " + o.Status
		if o.Status == "" {
			text = o.Node + " cannot tell"
		}
		if output := firstLines(o.Output); output != nil {
			text += ": " + output[0]
		}
		fmt.Fprintf(w, "      %s\n", text)
	}
}

// shownTransitions is how many recent status changes are printed without -verbose.
const shownTransitions = 3

// printTransitions prints a check's recent status changes. Without verbose it skips a single change, which would only
// repeat the current status.
func printTransitions(w io.Writer, transitions []api.CheckTransition, verbose bool) {
	if !verbose {
		if len(transitions) < 2 {
			return
		}
		transitions = transitions[max(0, len(transitions)-shownTransitions):]
	}
	if len(transitions) > 0 {
		fmt.Fprintln(w, "    Last changes of its status:")
	}
	for _, t := range transitions {
		text := fmt.Sprintf("%s  %s to %s", t.At.Format("2006-01-02T15:04:05.000Z07:00"), t.From, t.To)
		if output := firstLines(t.Reason); output != nil {
			text += ": " + output[0]
		}
		fmt.Fprintf(w, "      %s\n", text)
	}
}

// describeCheck returns text such as `node check "disk" (script) is critical`.
func describeCheck(c *api.ExplainedCheck) string {
	text := fmt.Sprintf("check %q", c.CheckID)
	if c.OfNode {
		text = "node " + text
	}
	if c.Type != "" {
		text += " (" + c.Type + ")"
	}
	return text + " is " + c.Status
}

func sinceText(c *api.ExplainedCheck) string {
	if c.Since == nil {
		return ""
	}
	text := " since " + c.Since.Format(time.RFC3339)
	if c.OrBefore {
		text += " or before"
	}
	return text
}

// Limits on how much of a check's output is printed as text. JSON has all of it.
const (
	shownLines = 5
	shownWidth = 160
)

// firstLines returns the first lines of a probe's output, made printable and shortened.
func firstLines(text string) []string {
	clean := terminal.Printable(strings.TrimSpace(text))
	if clean == "" {
		return nil
	}
	lines := strings.Split(clean, "\n")
	if len(lines) > shownLines {
		lines = append(lines[:shownLines], "...")
	}
	for i, line := range lines {
		if r := []rune(line); len(r) > shownWidth {
			lines[i] = string(r[:shownWidth]) + "..."
		}
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return lines
}
