// Package reach counts what runs of the generated cluster test have reached, and what exists that they have not.
package reach

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Counts holds how often each thing was reached, by group and name. A count of 0 says that the thing exists.
type Counts map[string]map[string]int

// Add counts a thing n times.
func (c Counts) Add(group, name string, n int) {
	if c[group] == nil {
		c[group] = map[string]int{}
	}
	c[group][name] += n
}

// Merge adds other counts.
func (c Counts) Merge(other Counts) {
	for group, names := range other {
		for name, n := range names {
			c.Add(group, name, n)
		}
	}
}

// Save writes the counts to a file.
func (c Counts) Save(file string) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o600)
}

// Load returns the sum of saved counts.
func Load(files []string) (Counts, error) {
	sum := Counts{}
	for _, file := range files {
		var part Counts
		text, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(text, &part)
		}
		if err != nil {
			return nil, fmt.Errorf("read counts from %s: %w", file, err)
		}
		sum.Merge(part)
	}
	return sum, nil
}

// Line returns the counts of one group in a line.
func (c Counts) Line(group string) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(c[group])) {
		parts = append(parts, fmt.Sprint(c[group][name], " ", name))
	}
	return strings.Join(parts, ", ")
}

// String returns a report with one line for each thing.
func (c Counts) String() string {
	var text strings.Builder
	for _, group := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(&text, "%s\n", group)
		for _, name := range slices.Sorted(maps.Keys(c[group])) {
			fmt.Fprintf(&text, "%9d  %s\n", c[group][name], name)
		}
	}
	return text.String()
}

// Gaps describes the things in the groups that were neither reached nor excused, and the excuses for things that do not exist.
func (c Counts) Gaps(excused []string, groups ...string) (gaps []string) {
	unused := slices.Clone(excused)
	for _, group := range groups {
		if len(c[group]) == 0 {
			gaps = append(gaps, "no "+group+" is known")
		}
		for _, name := range slices.Sorted(maps.Keys(c[group])) {
			if c[group][name] == 0 && !slices.Contains(excused, name) {
				gaps = append(gaps, "no run reaches the "+group+" "+name)
			}
			unused = slices.DeleteFunc(unused, func(e string) bool { return e == name })
		}
	}
	for _, name := range unused {
		gaps = append(gaps, name+" is excused, but does not exist")
	}
	return gaps
}

// Router finds the route of a path. Its templates have the longest fixed text first.
type Router []route

type route struct {
	template string
	fixed    int
	pattern  *regexp.Regexp
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// NewRouter takes templates such as /v1/kv/{key}.
func NewRouter(templates []string) (r Router) {
	for _, t := range templates {
		r = append(r, route{t, len(placeholder.ReplaceAllString(t, "")), regexp.MustCompile("^" + placeholder.ReplaceAllString(t, ".*") + "$")})
	}
	slices.SortFunc(r, func(a, b route) int { return b.fixed - a.fixed })
	return r
}

// Template returns that of a path, or "".
func (r Router) Template(path string) string {
	if at := slices.IndexFunc(r, func(r route) bool { return r.pattern.MatchString(path) }); at >= 0 {
		return r[at].template
	}
	return ""
}
