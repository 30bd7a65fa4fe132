package config

import (
	"fmt"
	"slices"

	"muster/catalog"
)

// Consul starts with any first status in a file, so generated files have values such as "failing". Refusing one would keep
// the agent down, for a key that counts only until the first probe. Critical is the default, and puts nothing into DNS.

// withKnownStatus returns a copy of the check at a path in which an unknown status is critical. It warns of that.
func (b *builder) withKnownStatus(s *source, at string, c *catalog.CheckDefinition) *catalog.CheckDefinition {
	if c == nil || c.Status == "" || c.Status.Valid() {
		return c
	}

	message := fmt.Sprintf("%.40q is unknown, so the check starts as critical; write passing, warning or critical", string(c.Status))
	b.warn(s.pos.Problem(at+".status", message).Error())

	known := *c
	known.Status = catalog.Critical
	return &known
}

// withKnownStatuses applies withKnownStatus to the health checks of a service. It does not modify the source.
func (b *builder) withKnownStatuses(s *source, at string, def catalog.ServiceDefinition) catalog.ServiceDefinition {
	def.Check = b.withKnownStatus(s, at+".check", def.Check)

	def.Checks = slices.Clone(def.Checks)
	for i := range def.Checks {
		def.Checks[i] = *b.withKnownStatus(s, fmt.Sprintf("%s.checks[%d]", at, i), &def.Checks[i])
	}
	return def
}
