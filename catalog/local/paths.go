package local

import (
	"slices"

	"muster/catalog"
)

// A check with only a path takes its address and port from its service; see [catalog.CheckDefinition.HasOnlyPath]. Each
// change of a service publishes its checks again, so they follow it. The node's address is fixed for the life of a store,
// because an agent that moves starts anew.
//
// A registration or a file that brings such a check is refused unless the service has an address and a port. But a
// service can lose them while a check from elsewhere stays: a file drops the port, and the check came over HTTP. To
// refuse that file would let a program stop the agent's start. To drop the check would put the service into DNS
// unchecked. So the check stays, is critical, and says why.

// target is where a check with only a path probes. It is zero for other checks.
type target struct {
	url     string
	lacking string // why there is no URL
}

// targetOf returns the target of a registered check. The caller holds mu.
func (s *Store) targetOf(c *check, node *catalog.Node) target {
	if !c.def.HasOnlyPath() {
		return target{}
	}

	owner := s.table.services[c.def.ServiceID]
	if owner == nil {
		return target{lacking: "the check has only a path, and no service"}
	}
	if problems := owner.def.ValidateCheck(&c.def); len(problems) > 0 {
		return target{lacking: problems[0].Message}
	}

	return target{url: owner.def.URLOf(c.def.HTTP, node)}
}

// probe returns the definition that the prober gets.
func (st *trackedCheck) probe() catalog.CheckDefinition {
	def := st.check.def
	if st.target.url != "" {
		def.HTTP = st.target.url
	}
	return def
}

// requireTarget refuses a check with only a path whose service does not say where it listens.
func (v *service) requireTarget(c *catalog.CheckDefinition) error {
	if err := v.def.ValidateCheck(c).Err(); err != nil {
		return catalog.Errorf(catalog.Invalid, "check %q: %w", c.ID, err)
	}
	return nil
}

// requirePaths refuses checks with only a path while the agent must be able to go back. The older release would find such
// a saved check critical, and take its instance out of DNS. Files need no such guard: that release refuses them, and says
// why.
func (s *Store) requirePaths(checks ...catalog.CheckDefinition) error {
	hasPath := slices.ContainsFunc(checks, func(c catalog.CheckDefinition) bool { return c.HasOnlyPath() })
	if !hasPath || s.cfg.RequirePaths == nil {
		return nil
	}

	return s.cfg.RequirePaths()
}
