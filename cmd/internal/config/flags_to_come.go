package config

import (
	"slices"

	"muster/catalog/pkg/decode"
)

// unless refuses what the settings do not allow and a flag may. Validate, which does not know the flags of the agent
// that the files are for, warns instead.
func (b *builder) unless(flag string, p decode.Problem) {
	if !b.flagsToCome {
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

// scripts refuses to run programs where that is off: they never would run.
func (b *builder) scripts(p decode.Problem) {
	if !b.cfg.EnableScriptChecks && !b.cfg.EnableLocalScriptChecks {
		b.unless("enable-local-script-checks", p)
	}
}
