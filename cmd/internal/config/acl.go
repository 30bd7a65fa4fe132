package config

import (
	"cmp"
	"fmt"
	"strings"

	"muster/catalog/acl"
)

// acl settles whether ACLs are on. Who asks for a policy of deny and forgets to turn them on would be open to everybody.
func (b *builder) acl() {
	c := &b.cfg.ACL
	stated := b.given("acl.enabled")
	if !stated && b.others.ACLDatacenter != "" {
		c.Enabled = true
	}
	c.PrimaryDatacenter = cmp.Or(c.PrimaryDatacenter, b.others.ACLDatacenter)
	if c.Enabled && c.Secondary(b.cfg.Datacenter) {
		b.warn(fmt.Sprintf("primary_datacenter: tokens, policies and roles are not replicated from %q, so this datacenter needs its own. "+
			"For the first token, set acl.tokens.initial_management on its servers", c.PrimaryDatacenter))
	}
	if defaults := acl.DefaultConfig(); !c.Enabled { // with ACLs on, an empty policy is an error and never means "allow"
		c.DefaultPolicy, c.DownPolicy = cmp.Or(c.DefaultPolicy, defaults.DefaultPolicy), cmp.Or(c.DownPolicy, defaults.DownPolicy)
	}
	if err := c.Validate(); err != nil {
		key, message, _ := strings.Cut(err.Error(), ": ")
		b.problem(key, "%s", message)
		return
	}
	switch {
	case c.Enabled && c.ReportOnly:
		b.warn("acl.report_only: only changes of ACLs are refused; the log and muster_acl_refusals_total show what else would be")
	case !c.Enabled && c.DefaultPolicy == "deny" && !stated:
		p := b.place("acl.default_policy", `"deny" has no effect while ACLs are off: set acl.enabled to true, or to false if that is what you want`)
		p.Tolerated = true // former releases ignored it
		b.problems = append(b.problems, p)
	}
}
