package resolve

import (
	"math"

	"muster/catalog"
	"muster/catalog/health"
)

// Package health says when late instances yield to prompt ones. This file has the exceptions that only a lookup knows.

// surveyHealth is [health.Survey] for the entries of a name. facts has a group for each entry.
func (l *lookup) surveyHealth(entries []catalog.Entry, facts []health.Group, settings health.Settings) health.Service {
	braked := l.braked(entries)

	// An old copy would not hear that an instance is prompt again, and would leave it out for a whole outage.
	settings.KeepLate = settings.KeepLate || l.withLate || l.readsStaleCopy()

	service := health.Survey(facts, braked, settings)
	if !l.needsLate(entries, facts, service) {
		return service
	}

	settings.KeepLate = true
	return health.Survey(facts, braked, settings)
}

// withLateCandidates returns the candidates of a whole service, and its late instances too. Those may still be in the
// answer for a tag.
func (l *lookup) withLateCandidates(entries []catalog.Entry) []candidate {
	all := l.tagFilter(entries, "")
	all.KeepLate = true
	return l.candidates(entries, all, new(Tally))
}

func (l *lookup) readsStaleCopy() bool {
	if l.copy.Datacenter != "" {
		return l.copy.Age > l.cfg.StaleAfter
	}
	return l.view.Age > l.cfg.StaleAfter
}

// needsLate reports whether a late instance has a kind of address that no prompt one replaces. For example, the only
// instance with IPv4 is late. Without it, the name would have no A record.
func (l *lookup) needsLate(entries []catalog.Entry, facts []health.Group, service health.Service) bool {
	if !service.MayDropLate() {
		return false
	}

	bestOf := func(verdict health.Verdict) bestPriorities {
		best := noAddresses
		for n := range facts {
			if service.Decide(facts[n].Instance) == verdict {
				best.add(instanceAddresses(&entries[n], l.name), facts[n].Priority)
			}
		}
		return best
	}

	late := bestOf(health.Overdue)
	prompt := bestOf(health.Healthy)
	return late.v4 < prompt.v4 || late.v6 < prompt.v6 || late.anyKind < prompt.anyKind
}

// bestPriorities has the lowest priority at which some instances have each kind of address.
type bestPriorities struct{ v4, v6, anyKind int }

var noAddresses = bestPriorities{math.MaxInt, math.MaxInt, math.MaxInt}

func (b *bestPriorities) add(at addresses, priority int) {
	if at.v4.IsValid() {
		b.v4 = min(b.v4, priority)
	}
	if at.v6.IsValid() {
		b.v6 = min(b.v6, priority)
	}
	if !at.none() {
		b.anyKind = min(b.anyKind, priority)
	}
}
