package config

import (
	"slices"

	"muster/catalog/pkg/decode"
)

// problemUnlessFlag reports a problem that a flag can solve. Validate does not know the agent's flags, so it only
// warns.
func (b *builder) problemUnlessFlag(flag string, p decode.Problem) {
	if !b.validateOnly {
		if !slices.Contains(b.problems, p) {
			b.problems = append(b.problems, p)
		}
		return
	}
	p.Message += ", or start the agent with -" + flag
	if w := p.Error(); !slices.Contains(b.warnings, w) {
		b.warn(w)
	}
}

// requireScripts reports p if script checks are off, because the program would never run.
func (b *builder) requireScripts(p decode.Problem) {
	if !b.cfg.EnableScriptChecks && !b.cfg.EnableLocalScriptChecks {
		b.problemUnlessFlag("enable-local-script-checks", p)
	}
}
