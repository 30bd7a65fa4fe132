package terminal

import (
	"regexp"
	"strings"
)

// The web UI has the same rules, in catalog/httpapi/ui/static/health.js. probes/testdata/outputs.json tests both.
var (
	flappingNote = regexp.MustCompile(`^(flapping: \d+ changes in \S+), held critical `)
	successNote  = regexp.MustCompile(`\n\(\w+: (success \d+ of \d+ in a row)\)$`)
	failureNote  = regexp.MustCompile(`\n\(\w+: failure \d+ of \d+ in a row\)$`)
	agentsReason = regexp.MustCompile(`^((?:killed:|exit status|signal:|TTL expired:) .*?)\. (?:Output|Last output):`)
)

const (
	// An agent starts the output of a flaky check with flakyHeader and a line break.
	flakyHeader = "relapse: it fails some of its probes. The last error:"
	flaky       = "flaky: it fails some of its probes"
	lastFailure = "flaky, last failure: "
)

// ShortCause says in one line why a check with this output fails. It returns "" for several lines that are not from a
// probe: a script's first line may well be "OK: connected".
func ShortCause(output string) string {
	if failure, isFlaky := strings.CutPrefix(output, flakyHeader+"\n"); isFlaky {
		return flakyCause(failure)
	}

	// With these two notes, the latest probe may have succeeded. Its line would then give "200 OK" as the cause.
	if found := flappingNote.FindStringSubmatch(output); found != nil {
		return Printable(found[1])
	}
	if found := successNote.FindStringSubmatch(output); found != nil {
		return "recovering: " + found[1]
	}

	text := Printable(failureNote.ReplaceAllString(output, ""))
	line, _, hasMore := strings.Cut(strings.TrimSpace(text), "\n")
	if found := agentsReason.FindStringSubmatch(line); found != nil {
		return found[1]
	}

	gist := Gist(line)
	if hasMore && gist == line {
		return ""
	}
	return gist
}

func flakyCause(failure string) string {
	if cause := ShortCause(failure); cause != "" {
		return lastFailure + cause
	}
	return flaky
}

// RewordFlaky replaces the first line of a flaky check's output. text may also quote that line alone, as an event of
// the history does.
func RewordFlaky(text string) string {
	text = strings.Replace(text, flakyHeader+"\n", lastFailure, 1)
	return strings.Replace(text, flakyHeader, flaky, 1)
}
