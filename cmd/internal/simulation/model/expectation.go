package model

import (
	"fmt"
	"slices"
	"strings"
)

// Expectation describes the right answers, as sets of records or rows. A record is its data in the notation of zone files.
// An SRV record has the target's address in place of the target, and a PTR record of browsing only the first label.
type Expectation struct {
	Must, May []string // sorted; May includes Must
	Limit     int      // if positive, an answer has a subset of this size
	TTLs      []int    // the possible TTLs; nil: any
	AnyWeight bool     // the weights of SRV records are not known
	Drawn     bool     // two answers in a row may differ in their light addresses
	// Exists and Absent say that NXDOMAIN is wrong, or the only right answer.
	Exists, Absent bool
}

// Exact reports whether only one answer is right, and it is not empty.
func (e Expectation) Exact() bool { return len(e.Must) > 0 && slices.Equal(e.Must, e.May) }

// Check returns an error if the records are not a right answer.
func (e Expectation) Check(got []string, ttl int) error {
	if e.AnyWeight {
		got, e.Must, e.May = withoutWeights(got), withoutWeights(e.Must), withoutWeights(e.May)
	}
	for n, r := range got {
		if !slices.Contains(e.May, r) {
			return fmt.Errorf("has %q, but at most %q are right", r, e.May)
		}
		if slices.Contains(got[:n], r) {
			return fmt.Errorf("has %q twice", r)
		}
	}
	if e.Limit > 0 && len(got) > e.Limit {
		return fmt.Errorf("has %q, but the limit is %d", got, e.Limit)
	}
	for _, r := range e.Must {
		if !slices.Contains(got, r) && (e.Limit == 0 || len(got) < e.Limit) {
			return fmt.Errorf("lacks %q, and has %q", r, got)
		}
	}
	if len(got) > 0 && e.TTLs != nil && !slices.Contains(e.TTLs, ttl) {
		return fmt.Errorf("has the TTL %d, want one of %d", ttl, e.TTLs)
	}
	return nil
}

func withoutWeights(records []string) (out []string) {
	for _, r := range records {
		if fields := strings.Fields(r); len(fields) == 4 {
			r = strings.Join(slices.Delete(fields, 1, 2), " ")
		}
		out = append(out, r)
	}
	return out
}

// add takes the ways in which one thing may show in an answer. The empty string stands for not at all.
func (e *Expectation) add(ways ...string) {
	for _, r := range ways {
		if r != "" {
			e.May = insert(e.May, r)
		}
	}
	if len(ways) > 0 && ways[0] != "" && !slices.ContainsFunc(ways, func(r string) bool { return r != ways[0] }) {
		e.Must = insert(e.Must, ways[0])
	}
}

func insert(sorted []string, s string) []string {
	at, found := slices.BinarySearch(sorted, s)
	if found {
		return sorted
	}
	return slices.Insert(sorted, at, s)
}

// each returns what a function makes of each value.
func each[T any](values []T, f func(T) string) []string {
	out := make([]string, len(values))
	for n, v := range values {
		out[n] = f(v)
	}
	return out
}

// when returns a record if a condition holds, otherwise "".
func when(holds bool, record string) string {
	if holds {
		return record
	}
	return ""
}

// either expects what any of the cases expects.
func either(cases []Expectation) Expectation {
	e := cases[0]
	for _, c := range cases[1:] {
		e.Must = slices.DeleteFunc(e.Must, func(r string) bool { return !slices.Contains(c.Must, r) })
		for _, r := range c.May {
			e.May = insert(e.May, r)
		}
		e.TTLs, e.Limit, e.AnyWeight = append(e.TTLs, c.TTLs...), max(e.Limit, c.Limit), e.AnyWeight || c.AnyWeight
		e.Drawn = e.Drawn || c.Drawn
		e.Exists, e.Absent = e.Exists && c.Exists, e.Absent && c.Absent
	}
	return e
}
