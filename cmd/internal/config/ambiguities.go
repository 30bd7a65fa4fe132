package config

import (
	"slices"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// ambiguity is a [catalog.Ambiguity] with its place in the files.
type ambiguity struct {
	subject string
	problem decode.Problem
	warning string // for an agent that accepts it
}

// noteAmbiguity remembers an ambiguity. place is its problem with the position.
func (b *builder) noteAmbiguity(a catalog.Ambiguity, place decode.Problem) {
	warning := place
	warning.Message = a.Warning().Message

	place.Tolerated = true
	b.ambiguities = append(b.ambiguities, ambiguity{subject: a.Subject, problem: place, warning: warning.Error()})
}

// noteAmbiguities remembers the ambiguities of the definition at a path.
func (b *builder) noteAmbiguities(s *source, at string, found []catalog.Ambiguity) {
	for _, a := range found {
		b.noteAmbiguity(a, s.pos.Problem(at+"."+a.Field, a.Message))
	}
}

// noteAmbiguousRecords remembers the ambiguities of dns_records.
func (b *builder) noteAmbiguousRecords() {
	for _, a := range b.cfg.DNS.AmbiguousRecords() {
		b.noteAmbiguity(a, b.problemAt(a.Field, "%s", a.Message))
	}
}

// AmbiguityWarnings returns those of the Warnings that say how the agent reads ambiguous input.
func (c *Config) AmbiguityWarnings() (warnings []string) {
	for _, a := range c.Origin.ambiguities {
		warnings = append(warnings, a.warning)
	}
	return warnings
}

// RefuseNewAmbiguities returns an error if a reload brings ambiguous input that the running agent does not have.
func RefuseNewAmbiguities(running, next *Config) error {
	if next.Origin == nil || len(next.Origin.ambiguities) == 0 {
		return nil
	}

	known := running.ambiguousSubjects()
	var problems decode.Problems
	for _, a := range next.Origin.ambiguities {
		if !known[a.subject] {
			problems = append(problems, a.problem)
		}
	}

	if len(problems) == 0 {
		return nil
	}
	return next.refuse(problems)
}

// ambiguousSubjects returns the ambiguous input that a configuration has. It looks at the values and not at the Origin,
// because some services may be the last accepted versions of wrong files.
func (c *Config) ambiguousSubjects() map[string]bool {
	found := c.DNS.AmbiguousRecords()
	checks := slices.Clone(c.Checks)
	for _, service := range c.Services {
		found = append(found, service.AmbiguousRules()...)
		checks = append(checks, service.Normalize().Checks...)
	}
	for _, check := range checks {
		found = append(found, check.AmbiguousTLS()...)
	}

	subjects := map[string]bool{}
	for _, a := range found {
		subjects[a.Subject] = true
	}
	return subjects
}
