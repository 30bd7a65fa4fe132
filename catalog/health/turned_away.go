package health

import (
	"slices"
	"strings"

	"muster/catalog"
)

// A fast check counts as slow while its database refuses the login. No rule treats that differently from an overdue probe,
// so the catalog has no field for it. People need to know the real cause, and read it from this line of the output.
const turnedAwayLine = "\n(the database refuses the login, so the check keeps its status)"

// TurnedAwayOutput returns the output of a check whose login was refused with a message.
func TurnedAwayOutput(message string) string { return message + turnedAwayLine }

// RefusalIn is the inverse of [TurnedAwayOutput]. ok is false for any other output.
func RefusalIn(output string) (message string, ok bool) {
	return strings.CutSuffix(output, turnedAwayLine)
}

// DescribeLateness says why an instance with these checks is late.
func DescribeLateness(checks []*catalog.Check) string {
	isTurnedAway := func(c *catalog.Check) bool {
		_, refused := RefusalIn(c.Output)
		return refused && IsLate(c)
	}

	if slices.ContainsFunc(checks, isTurnedAway) {
		return "the database refuses the check's login, which counts as slow"
	}
	return WorstCause(checks).Describe()
}
