package health

import (
	"strings"

	"muster/catalog"
)

// Agents and commands of 0.5.0 tell a flaky check from a slow one by flakyPrefix at the start of its output. So that stays,
// and no answer depends on it.
const (
	flakyPrefix = "relapse: "
	flakyHeader = flakyPrefix + "it fails some of its probes. The last error:\n"
)

// FlakyOutput returns the output of a flaky check. lastFailure is the output of its last failed probe.
func FlakyOutput(lastFailure string) string { return flakyHeader + lastFailure }

// PlainOutput returns a check's output without the start that [FlakyOutput] adds.
func PlainOutput(output string) string { return strings.TrimPrefix(output, flakyHeader) }

// causeFromOutput returns the cause of a late check that lacks the field. It is empty if the agent keeps no output.
func causeFromOutput(output string) catalog.LateCause {
	switch {
	case len(output) < len(flakyPrefix):
		return ""
	case strings.HasPrefix(output, flakyPrefix):
		return catalog.Flaky
	}
	return catalog.Slow
}

// fromTexts translates a check serfHealth that was written below [catalog.LevelHealth], or relayed by an older agent.
// No other function interprets its texts.
func fromTexts(c *catalog.Check) catalog.Condition {
	switch noServer := c.Output == noServerOutput; {
	case noServer && c.Notes == "":
		return Unheard
	case noServer && c.Notes == nodeChecks[LostLock].Notes:
		return LostLock
	case noServer:
		return Announcing
	case c.Status != catalog.Critical:
		return Alive
	case c.Output == nodeChecks[Unsynced].Output:
		return Unsynced
	}
	return Dead
}
