package health

import "strings"

// flakyHeader starts the output of a flaky check. No answer depends on it.
const flakyHeader = "relapse: it fails some of its probes. The last error:\n"

// FlakyOutput returns the output of a flaky check. lastFailure is the output of its last failed probe.
func FlakyOutput(lastFailure string) string { return flakyHeader + lastFailure }

// PlainOutput returns a check's output without the start that [FlakyOutput] adds.
func PlainOutput(output string) string { return strings.TrimPrefix(output, flakyHeader) }
