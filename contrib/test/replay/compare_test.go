//go:build linux

package replay

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unstable lists the patterns that differ between runs, and their placeholders.
var unstable = []struct {
	what *regexp.Regexp
	as   string
}{
	{regexp.MustCompile(`\b20\d\d-\d\d-\d\dT[\d:.]+Z`), "TIME"},
	{regexp.MustCompile(`\b20\d\d-\d\d-\d\d\b`), "DATE"},
	{regexp.MustCompile(`(^|at )(DATE )?\d\d:\d\d:\d\d\b`), "${1}CLOCK"},
	{regexp.MustCompile(`from 127\.[\d.]+ at`), "from LOOPBACK at"},
	{regexp.MustCompile(`\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b`), "UUID"},
	{regexp.MustCompile(`("Lineage":")[0-9a-f]+`), "${1}LINEAGE"},
	{regexp.MustCompile(`\b\d+-\d+-\d{13}\b`), "SNAPSHOT"},
	{regexp.MustCompile(`[A-Za-z0-9+/]{43}=`), "KEY"},
	{regexp.MustCompile(`\b0\.\d+\.0(-dev\S*)?`), "VERSION"},
	{regexp.MustCompile(`\b(\d+(\.\d+)?(ns|µs|ms|h|m|s))+\b\+?`), "AGE"},
	{regexp.MustCompile(`\b\d+(\.\d+)? (B|KiB)`), "SIZE"},
	{regexp.MustCompile(`(?i)(index\w*"?[ :=]+|\bterm[ =]+|\bid[ :]+|\bresyncs[ =]+)\d+`), "${1}N"},
	// The server that feeds a client, and the one that made a snapshot.
	{regexp.MustCompile(`^( *server += ).*`), "${1}SERVER"},
	{regexp.MustCompile(`^(Node +)server\d$`), "${1}SERVER"},
	// The leader, in the lists of raft peers and of server health.
	{regexp.MustCompile(`(leader|follower) +(true|false) +(\d) +\d+ +(-|\d+ commits)`), "ROLE $2 $3 N N"},
	{regexp.MustCompile(`(alive|failed) +(true|false) +(true|false) +(true|false) +AGE`), "$1 ROLE $3 $4 AGE"},
	{regexp.MustCompile(`[ \t]+`), " "},
}

// normalize replaces the parts of a line that differ between runs.
func normalize(line string) string {
	for _, u := range unstable {
		line = u.what.ReplaceAllString(line, u.as)
	}
	return strings.TrimRight(line, " ")
}

// unordered matches the commands whose output lines have no fixed order.
var unordered = regexp.MustCompile(`^(dig|muster (why|operator))\b`)

// outputMatches reports whether a command's output matches the transcript. There, "..." matches any text, or any lines
// if it is alone on its line.
func outputMatches(c command, got string) bool {
	var have []string
	for line := range strings.Lines(strings.TrimRight(got, "\n ")) {
		have = append(have, normalize(strings.TrimRight(line, "\n")))
	}
	var want []string
	for _, line := range c.want {
		want = append(want, normalize(line))
	}
	if unordered.MatchString(c.text) && !slices.Contains(want, "...") {
		slices.Sort(have)
		slices.Sort(want)
	}
	pattern := "^"
	for _, line := range want {
		if line == "..." {
			pattern += `(.*\n)*?`
			continue
		}
		pattern += strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, `.*`) + `\n`
	}
	text := strings.Join(have, "\n")
	if text != "" {
		text += "\n"
	}
	return regexp.MustCompile(pattern + "$").MatchString(text)
}

func TestOutputMatches(t *testing.T) {
	for _, c := range []struct {
		command, want, got string
		agrees             bool
	}{
		{"true", "", "", true},
		{"true", "", "x\n", false},
		{"true", "x", "", false},
		{"true", "a\nb", "a\nb\n", true},
		{"true", "a\nb", "b\na\n", false},
		{"dig x", "a\nb", "b\na\n", true},
		{"dig x", "192.0.2.1", "192.0.2.2\n", false},
		{"true", "a\n...\nd", "a\nb\nc\nd\n", true},
		{"true", "a\n...\nd", "a\nb\nc\n", false},
		{"true", "a ... d", "a b d\n", true},
		{"true", "a.b", "axb\n", false},
		{"true", "at 2026-11-23T08:54:39Z, 2.5s ago, 1m30s", "at 2027-01-01T00:00:00.5Z, 300ms ago, 4s+\n", true},
		{"true", "to index 12", "to index 7\n", true},
		{"true", "to 12", "to 7\n", false},
		{"true", "id 1tE7hbnJdDUr5L3eWNaQkroqN8AlhBiesCxAf2ny1BA=", "id fW3WYVb7MoYh7EP29ecgY3BCetd+KY/SiTmRHtK5TQo=\n", true},
		{"true", "s1  leader    true   3  9  -", "s1 follower true 3 11 2 commits\n", true},
		{"true", "s1  leader    true   3  9  -", "s1 follower false 3 11 2 commits\n", false},
		{"true", "s1  alive  true  true  true  0s", "s1 alive false true true 3ms\n", true},
		{"true", "s1  alive  true  true  true  0s", "s1 alive false true false 3ms\n", false},
	} {
		want := strings.Split(c.want, "\n")
		if c.want == "" {
			want = nil
		}
		if outputMatches(command{text: c.command, want: want}, c.got) != c.agrees {
			t.Errorf("%s: match of %q and %q is not %v", c.command, c.want, c.got, c.agrees)
		}
	}
}

func TestAnyVersionMatchesThatOfTheManual(t *testing.T) {
	for _, version := range []string{"0.9.0", "0.10.0", "0.11.0-dev", "0.11.0-dev.202612231941+8425c85"} {
		if got := normalize("server  " + version + "  dc1"); got != "server VERSION dc1" {
			t.Errorf("%s becomes %q", version, got)
		}
	}
}
