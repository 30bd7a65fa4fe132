package services

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// printChecks prints an instance's failing and disputed checks with their output. It prints nothing for an instance
// that is left out for a reason other than health. With verbose it prints all checks.
func printChecks(w io.Writer, c *api.ExplainedInstance, verbose bool) {
	if !verbose && !c.In && !slices.Contains([]string{"critical", "maintenance", "not-passing"}, c.Verdict) {
		return
	}
	who := c.Node
	if c.ID != "" {
		who = c.ID + " on " + c.Node
	}
	for _, check := range c.Checks {
		if !check.Against && !verbose && !disputed(&check) {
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
func printTransitions(w io.Writer, history []api.CheckTransition, verbose bool) {
	if !verbose {
		if len(history) < 2 {
			return
		}
		history = history[max(0, len(history)-shownTransitions):]
	}
	if len(history) > 0 {
		fmt.Fprintln(w, "    Last changes of its status:")
	}
	for _, t := range history {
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
