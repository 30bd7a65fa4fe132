package source

import (
	"cmp"
	"slices"
	"time"
)

// Copy is what the catalog says about the instances of one external system. Any agent may have written them.
type Copy struct {
	Kind, Name string // as in [Status]
	Node       string // holds the instances

	Error string    // why the copy is outdated or incomplete; empty if it is neither
	Since time.Time // when that began; zero if it is unknown

	Outdated string        // a warning for answers that depend on the copy; empty while an agent keeps it current
	Age      time.Duration // for how long it may have been outdated
	Refused  []Refusal
	Notes    []Note // problems that leave the copy current
}

// Refusal tells an operator why the catalog lacks instances of a service.
type Refusal struct{ Service, Text string }

// Amend adds the state of the copy to this agent's status of the same source. The agent's own error comes first.
func (c Copy) Amend(s *Status) {
	s.Notes = slices.Concat(s.Notes, c.Notes)
	if c.Error == "" {
		return
	}
	if s.Current || s.Error == "" {
		s.Error = c.Error
	}
	if s.Current || c.Outdated != "" {
		s.Since = cmp.Or(c.Since, s.Since)
	}
	s.Current = false
}
