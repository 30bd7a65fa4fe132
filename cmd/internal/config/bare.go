package config

import (
	"fmt"
	"reflect"
	"slices"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// explainBareDefinitions replaces the problems of a file such as {"name": "web", "port": 80} by their one cause. The
// HTTP API takes that form. In a file each of its keys is unknown, and the nearest setting, "ports", is bad advice.
func (b *builder) explainBareDefinitions() {
	for _, s := range b.sources {
		if len(s.problems) == 0 {
			continue
		}

		file := s.pos.File()
		outer := outlineOf(file, s.text).missingOuterKey()
		if outer == "" {
			continue
		}

		message := fmt.Sprintf(`the outer %q is missing: write {%[1]q: {...}}, or in HCL %[1]s {...}`, outer)
		b.problems = slices.DeleteFunc(b.problems, func(p decode.Problem) bool { return p.File == file })
		b.problems = append(b.problems, s.pos.Problem("", message))
	}
}

// missingOuterKey returns "service" or "check" if a file has the keys of one at its top. Otherwise it returns "".
func (o outline) missingOuterKey() string {
	has := func(key string) bool { return slices.Contains(o.top, key) }
	named := has("name") || has("id")
	if !named || has("service") || has("services") || !o.isServiceFile() {
		return ""
	}

	if o.countKeysOf(reflect.TypeFor[catalog.CheckDefinition]()) > o.countKeysOf(reflect.TypeFor[catalog.ServiceDefinition]()) {
		return "check"
	}
	return "service"
}

// countKeysOf counts the top-level keys that a type of definition has.
func (o outline) countKeysOf(definition reflect.Type) int {
	n := 0
	for _, key := range topNames(decode.Keys(definition)) {
		if slices.Contains(o.top, key) {
			n++
		}
	}
	return n
}
