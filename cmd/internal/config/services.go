package config

import (
	"fmt"
	"reflect"
	"strings"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// checks judges what holds for all checks, and the guard of services that state none.
func (b *builder) checks() {
	if t := b.cfg.CheckUpdateInterval; t < 0 {
		b.problem("check_update_interval", "%v is negative", t)
	}
	g := &b.cfg.Guard
	if g.WhenAllCritical == catalog.AnswerNone {
		g.WhenAllCritical = "" // the same, so that services without a guard have none
	}
	for _, p := range g.Validate() {
		b.problem("guard."+p.Field, "%s", p.Message)
	}
}

// DefaultGuard is the guard of services that state none, nil when it asks for nothing.
func (c *Config) DefaultGuard() *catalog.Guard {
	if c.Guard == (catalog.Guard{}) {
		return nil
	}
	g := c.Guard
	return &g
}

// registrations gathers the services and checks of all files. Each is judged by
// itself, then they are held against one another.
func (b *builder) registrations() {
	services, checks := claims{}, claims{}
	firstServices, firstChecks := originals[catalog.ServiceDefinition]{}, originals[catalog.CheckDefinition]{}
	for _, s := range b.sources {
		for _, p := range s.services() {
			if n := p.def.Normalize(); !firstServices.repeats(b, s, p.at, n.ID, n) {
				b.service(s, p, services, checks)
			}
		}
		for _, p := range s.checks() {
			if n := p.def.Normalize(); !firstChecks.repeats(b, s, p.at, n.ID, n) {
				b.check(s, p, checks)
			}
		}
	}
}

// originals are the first definitions of each id, with their file:line:column.
type originals[T any] map[string]placed[T]

// repeats warns and returns true if a normalised definition is the same as the first one with its id.
func (o originals[T]) repeats(b *builder, s *source, at, id string, def T) bool {
	if id == "" || s.broken(at) {
		return false
	}
	p := s.pos.Problem(idPath(s, at), "")
	first, known := o[id]
	if !known {
		o[id] = placed[T]{fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column), def}
	}
	if !known || !reflect.DeepEqual(first.def, def) {
		return false
	}
	p.Message = fmt.Sprintf("%q has the same definition at %s; remove one of them", id, first.at)
	b.warn(p.Error())
	return true
}

// placed is a definition with its place.
type placed[T any] struct {
	at  string
	def T
}

func (s *source) services() []placed[catalog.ServiceDefinition] {
	return gather("service", s.keys.Service, "services", s.keys.Services)
}

func (s *source) checks() []placed[catalog.CheckDefinition] {
	return gather("check", s.keys.Check, "checks", s.keys.Checks)
}

// gather lists a definition that stands alone and those of a list.
func gather[T any](one string, alone *T, many string, list []T) []placed[T] {
	var out []placed[T]
	if alone != nil {
		out = append(out, placed[T]{one, *alone})
	}
	for i, def := range list {
		out = append(out, placed[T]{fmt.Sprintf("%s[%d]", many, i), def})
	}
	return out
}

func (b *builder) service(s *source, p placed[catalog.ServiceDefinition], services, checks claims) {
	def := p.def
	b.cfg.Services = append(b.cfg.Services, def)
	whole := !s.broken(p.at)
	b.definition(s, p.at, whole, def.Validate())
	b.mistyped(s, p.at+".address", def.Address)
	for _, name := range sortedKeys(def.TaggedAddresses) {
		b.mistyped(s, p.at+".tagged_addresses."+name+".address", def.TaggedAddresses[name].Address)
	}
	if err := catalog.ValidServiceName(def.Name); err != nil && def.Name != "" && s.pos.Has(p.at+".name") {
		b.warn(s.pos.Problem(p.at+".name", err.Error()+"; the service can be found only over HTTP").Error())
	}
	normal := def.Normalize()
	mine := b.claim(services, "service id", normal.ID, s, idPath(s, p.at))
	if !whole {
		return
	}
	for i, c := range normal.Checks {
		at := p.at + checkPath(&def, i)
		b.script(s, at, &c)
		if mine && !clashesWithin(&def, i) { // which Validate tells of
			b.claim(checks, "check id", c.ID, s, at+".id")
		}
	}
}

// checkPath returns where the i-th check of a normalised definition stood in it.
func checkPath(def *catalog.ServiceDefinition, i int) string {
	if def.Check != nil {
		if i == 0 {
			return ".check"
		}
		i--
	}
	return fmt.Sprintf(".checks[%d]", i)
}

// clashesWithin reports whether the i-th check of a normalised definition has
// the id of an earlier one of its list.
func clashesWithin(def *catalog.ServiceDefinition, i int) bool {
	if def.Check != nil {
		i--
	}
	for j := range max(i, 0) {
		if id := def.Checks[i].ID; id != "" && def.Checks[j].ID == id {
			return true
		}
	}
	return false
}

func (b *builder) check(s *source, p placed[catalog.CheckDefinition], checks claims) {
	def := p.def
	b.cfg.Checks = append(b.cfg.Checks, def)
	whole := !s.broken(p.at)
	b.definition(s, p.at, whole, def.Validate(false))
	if whole {
		b.script(s, p.at, &def)
	}
	b.claim(checks, "check id", def.Normalize().ID, s, idPath(s, p.at))
}

// mistyped refuses what can only be a mistyped IP address. Former releases took it for the name of a host.
func (b *builder) mistyped(s *source, at, address string) {
	if catalog.MistypedIP(address) {
		p := s.problem(at, fmt.Sprintf("%q is not an IP address, and DNS leaves it out", address))
		p.Tolerated = true
		b.problems = append(b.problems, p)
	}
}

// definition places the problems of a definition that stands at a path. One that
// was not decoded whole is judged by the keys that were: what could not be
// decoded, or was misspelt, would be called missing.
func (b *builder) definition(s *source, at string, whole bool, found catalog.Problems) {
	for _, p := range found {
		key := strings.TrimSuffix(at+"."+p.Field, ".")
		if whole || s.pos.Has(key) && !s.broken(key) {
			b.problems = append(b.problems, s.pos.Problem(key, p.Message))
		}
	}
}

// script refuses a script check where they are off: it would never run.
func (b *builder) script(s *source, at string, c *catalog.CheckDefinition) {
	if c.Kind() == catalog.KindScript {
		b.scripts(s.pos.Problem(at+".args", "script checks are off; set enable_local_script_checks to true to run them"))
	}
}

// idPath returns where a definition says its id: the id, or the name that stands for it.
func idPath(s *source, at string) string {
	if !s.pos.Has(at+".id") && s.pos.Has(at+".name") {
		return at + ".name"
	}
	return at + ".id"
}

// claims are the ids that are taken, with the places where.
type claims map[string]decode.Problem

// claim takes an id for what stands at a path, or reports who has it and returns false.
func (b *builder) claim(c claims, what, id string, s *source, at string) bool {
	if id == "" {
		return false
	}
	p := s.pos.Problem(at, "")
	if first, taken := c[id]; taken {
		p.Message = fmt.Sprintf("%s %q is already used at %s:%d:%d", what, id, first.File, first.Line, first.Column)
		b.problems = append(b.problems, p)
		return false
	}
	c[id] = p
	return true
}
