package config

import (
	"bytes"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"muster/catalog/pkg/decode"
)

// outline holds the keys that a reader sees in a file. Any text has one, so it also describes a file that cannot be
// parsed. Where the syntax leaves doubt, a word counts as a key.
type outline struct {
	keys     []seenKey
	unclosed int // brackets that are open at the end
}

// seenKey is a word in the place of a key. Its names are folded.
type seenKey struct {
	name     string
	parent   string // the nearest enclosing key
	depth    int    // 0 for a key of the file itself
	hasValue bool
}

// tokenPattern matches comments, Markdown's fences, strings, words and punctuation. A comment does not follow a colon,
// because that is a URL without its quote.
var tokenPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile("```.*|" + `://|(?s:/\*.*?\*/)|//.*|#.*|"(?:[^"\\\n]|\\.)*"|[\w.-]+|[][{}:=,]`)
})

func tokensOf(text []byte) []string {
	text = bytes.ReplaceAll(text, []byte{0}, nil) // UTF-16
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	return slices.DeleteFunc(tokenPattern().FindAllString(string(text), -1), func(t string) bool {
		return strings.ContainsAny(t[:1], "`/#") || t == "://"
	})
}

func outlineOf(text []byte) (o outline) {
	type bracket struct {
		key  string
		list bool
	}
	var open []bracket
	tokens, last, root := tokensOf(text), "", 0
	for root < len(tokens) && (tokens[root] == "{" || tokens[root] == "[") { // JSON has brackets around the file's keys
		root++
	}
	for i, t := range tokens {
		var in bracket
		if len(open) > 0 {
			in = open[len(open)-1]
		}
		switch t {
		case "{", "[":
			if in.list {
				last = in.key
			}
			open = append(open, bracket{last, t == "["})
		case "}", "]":
			open = open[:max(len(open)-1, 0)]
		case ":", "=", ",":
		default:
			hasValue := i+1 < len(tokens) && slices.Contains([]string{":", "=", "{"}, tokens[i+1])
			isValue := i > 0 && (tokens[i-1] == ":" || tokens[i-1] == "=") || in.list && t[0] == '"'
			isLabel := i > 0 && t[0] == '"' && slices.Contains(registrationKeys, tokens[i-1]) // service "web" {
			if !isLabel && (hasValue || !isValue) {
				last = decode.Fold(strings.Trim(t, `"`))
				o.keys = append(o.keys, seenKey{name: last, parent: in.key, depth: max(len(open)-root, 0), hasValue: hasValue})
			}
		}
	}
	o.unclosed = len(open)
	return o
}

// vocabulary holds folded key names.
type vocabulary struct {
	settings    []string        // the top-level keys other than those of registrations, sorted
	definitions map[string]bool // all keys in services and checks; true if the value is a map with names of the user
}

// registrationKeys are the top-level keys of a service file.
var registrationKeys = []string{"service", "services", "check", "checks"}

var keyNames = sync.OnceValue(func() *vocabulary {
	v := &vocabulary{definitions: map[string]bool{}}
	v.addDefinition(reflect.TypeFor[registrations]())
	names := sortedKeys(formerKeys)
	for _, k := range allKeys() {
		names = append(names, k.Name)
	}
	for _, name := range names {
		if top, _, _ := strings.Cut(decode.Fold(name), "."); !slices.Contains(registrationKeys, top) {
			v.settings = append(v.settings, top)
		}
	}
	slices.Sort(v.settings)
	v.settings = slices.Compact(v.settings)
	return v
})

func (v *vocabulary) addDefinition(t reflect.Type) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		v.addDefinition(t.Elem())
	case reflect.Struct:
		for _, k := range decode.Keys(t) {
			for _, name := range append(strings.Split(k.Name, "."), k.Aliases...) {
				v.definitions[decode.Fold(name)] = k.Type.Kind() == reflect.Map
			}
			v.addDefinition(k.Type)
		}
	}
}

// registrationKey returns the one of registrationKeys that a key is or resembles most, or "".
func (k seenKey) registrationKey() string {
	if k.depth > 0 {
		return ""
	}
	if slices.Contains(registrationKeys, k.name) {
		return k.name
	}
	near := decode.Suggest(k.name, slices.Concat(keyNames().settings, registrationKeys)) // a tie goes to settings
	if slices.Contains(registrationKeys, near) {
		return near
	}
	return ""
}

// hasDefinitions reports whether a file shows services or checks.
func (o outline) hasDefinitions() bool {
	return slices.ContainsFunc(o.keys, func(k seenKey) bool { return k.registrationKey() != "" })
}

// hasLooseChecks reports whether a file shows checks outside its services. They may be for those of other files.
func (o outline) hasLooseChecks() bool {
	return slices.ContainsFunc(o.keys, func(k seenKey) bool {
		return strings.HasPrefix(k.registrationKey(), "check") || k.name == "serviceid"
	})
}

// hasSettings reports whether a valid file has settings.
func (o outline) hasSettings() bool {
	return slices.ContainsFunc(o.keys, func(k seenKey) bool { return k.depth == 0 && !slices.Contains(registrationKeys, k.name) })
}

// mayHaveSettings reports whether a file that may be wrong shows a key of settings, or one that could be. The keys of
// harmless, a valid service file, do not count.
func (o outline) mayHaveSettings(harmless outline) bool {
	names, known := keyNames(), harmless.counts()
	return slices.ContainsFunc(o.keys, func(k seenKey) bool {
		_, isSetting := slices.BinarySearch(names.settings, k.name)
		_, ofDefinition := names.definitions[k.name]
		switch {
		case known[k] > 0:
			return false
		case !isSetting: // a misspelt setting is one too
			return k.depth == 0 && k.hasValue && !ofDefinition && k.registrationKey() == ""
		case k.depth <= o.unclosed: // with the missing brackets, it may be a key of the file itself
			return true
		}
		return !ofDefinition && !names.definitions[k.parent]
	})
}

// counts says how often each key occurs.
func (o outline) counts() map[seenKey]int {
	n := map[seenKey]int{}
	for _, k := range o.keys {
		n[k]++
	}
	return n
}
