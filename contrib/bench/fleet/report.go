//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
)

// phase is the condition under which a value was measured.
type phase int

const (
	quiet    phase = iota
	among          // there are many more members
	writing        // others write keys
	followed       // the servers have many followers
)

// rows are the lines of the table, in its order.
var rows = []struct {
	what   string
	unit   string
	target float64
	of     func(results) float64
	phase  phase
}{
	{"idle client, CPU", "% of a core", 0.4, func(f results) float64 { return f.Client.CPU }, quiet},
	{"client among many members, CPU", "% of a core", 0, func(f results) float64 { return f.Among.CPU }, among},
	{"client while others write keys, CPU", "% of a core", 0, func(f results) float64 { return f.Written.CPU }, writing},
	{"idle server, CPU", "% of a core", 1.5, func(f results) float64 { return f.Server.CPU }, quiet},
	{"idle leader, CPU", "% of a core", 1.5, func(f results) float64 { return f.Leader.CPU }, quiet},
	{"idle client, RssAnon", "MiB", 16, func(f results) float64 { return f.Client.Anon }, quiet},
	{"idle server, RssAnon", "MiB", 0, func(f results) float64 { return f.Server.Anon }, quiet},
	{"idle client, wake-ups", "a second", 0, func(f results) float64 { return f.Client.Wakeups }, quiet},
	{"idle server, wake-ups", "a second", 0, func(f results) float64 { return f.Server.Wakeups }, quiet},
	{"idle leader, wake-ups", "a second", 0, func(f results) float64 { return f.Leader.Wakeups }, quiet},
	{"a change reaches all followers, p50", "ms", 0, func(f results) float64 { return f.Following.P50 }, followed},
	{"  p99", "ms", 100, func(f results) float64 { return f.Following.P99 }, followed},
	{"  CPU of the servers for each follower", "us", 0, func(f results) float64 { return f.Following.CPU }, followed},
	{"a server is killed: all follow another after", "s", 2, func(f results) float64 { return f.Following.Moved }, followed},
	{"  RssAnon of the others then", "times", 2, func(f results) float64 { return f.Following.Grown }, followed},
}

// report prints the table and writes the JSON file.
func report(out io.Writer, o options, all []*subject) error {
	t := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprint(t, "\tunit\twanted")
	for _, s := range all {
		fmt.Fprintf(t, "\t%s", s.label)
	}
	fmt.Fprintln(t)
	for _, r := range rows {
		if r.phase == among && o.members == 0 || r.phase == writing && o.writes == 0 || r.phase == followed && o.followers == 0 {
			continue
		}
		wanted := ""
		if r.target > 0 {
			wanted = fmt.Sprintf("<= %.4g", r.target)
		}
		fmt.Fprintf(t, "%s\t%s\t%s", r.what, r.unit, wanted)
		for _, s := range all {
			fmt.Fprintf(t, "\t%.4g", r.of(s.results))
		}
		fmt.Fprintln(t)
	}
	if err := t.Flush(); err != nil || o.json == "" {
		return err
	}
	named := map[string]results{}
	for _, s := range all {
		named[s.label] = s.results
	}
	text, err := json.MarshalIndent(named, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(o.json, append(text, '\n'), 0o644)
}
