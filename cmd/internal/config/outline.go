package config

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"muster/catalog/pkg/decode"
)

// outline holds the keys that a reader sees in a file. Any text has one, so it also describes a file that cannot be
// parsed. Where the syntax leaves doubt, a word counts as a key.
type outline struct {
	keys     []seenKey
	names    []string // the names and IDs of services and checks
	unsure   []string // the folded words of lines in which strings and comments cannot be told from the rest
	unclosed int      // brackets that are open at the end
	surplus  int      // closing brackets that close nothing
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

func tokensOf(text string) []string {
	return slices.DeleteFunc(tokenPattern().FindAllString(text, -1), func(t string) bool {
		return strings.ContainsAny(t[:1], "`/#") || t == "://"
	})
}

func inWord(r rune) bool { return r == '_' || r == '-' || unicode.IsLetter(r) || unicode.IsDigit(r) }

// lacksQuote reports whether a line has a quote outside its strings, or a word that touches a string's end or a comment.
func lacksQuote(line string) bool {
	end := 0
	for _, at := range tokenPattern().FindAllStringIndex(line, -1) {
		switch first := line[at[0]]; {
		case strings.Contains(line[end:at[0]], `"`),
			first == '"' && at[1] < len(line) && inWord(rune(line[at[1]])),
			(first == '#' || first == '/') && at[0] > 0 && (inWord(rune(line[at[0]-1])) || line[at[0]-1] == '/'):
			return true
		}
		end = at[1]
	}
	return strings.Contains(line[end:], `"`)
}

// unsureWords returns the words that a missing quote may hide in what looks like a string or a comment.
func unsureWords(text string) (words []string) {
	inComment := false
	for line := range strings.Lines(text) {
		if inComment || lacksQuote(line) {
			words = append(words, strings.FieldsFunc(decode.Fold(line), func(r rune) bool { return !inWord(r) })...)
			inComment = inComment || strings.Contains(line, "/*")
		}
	}
	return words
}

func outlineOf(data []byte) (o outline) {
	text := strings.NewReplacer("\x00", "", "\r", "\n").Replace(string(data)) // NUL is from UTF-16
	o.unsure = unsureWords(text)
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
			if len(open) == 0 {
				o.surplus++
			}
			open = open[:max(len(open)-1, 0)]
		case ":", "=", ",":
		default:
			hasValue := i+1 < len(tokens) && slices.Contains([]string{":", "=", "{"}, tokens[i+1])
			isValue := i > 0 && (tokens[i-1] == ":" || tokens[i-1] == "=") || in.list && t[0] == '"'
			isLabel := i > 0 && t[0] == '"' && slices.Contains(registrationKeys, tokens[i-1]) // service "web" {
			if isLabel || isValue && (last == "name" || last == "id") {
				o.names = append(o.names, strings.Trim(t, `"`))
			}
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

// serviceChecks counts the checks that name their service.
func (o outline) serviceChecks() (n int) {
	for _, k := range o.keys {
		if k.name == "serviceid" {
			n++
		}
	}
	return n
}

// namesBeyond returns the names that another outline lacks.
func (o outline) namesBeyond(other outline) []string {
	others := slices.Sorted(slices.Values(other.names))
	return slices.DeleteFunc(slices.Clone(o.names), func(name string) bool {
		_, found := slices.BinarySearch(others, name)
		return found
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
	for _, word := range o.unsure {
		_, isSetting := slices.BinarySearch(names.settings, word)
		_, ofDefinition := names.definitions[word]
		if isSetting && !(ofDefinition && slices.ContainsFunc(harmless.keys, func(k seenKey) bool { return k.name == word })) {
			return true
		}
	}
	return slices.ContainsFunc(o.keys, func(k seenKey) bool {
		top, _, _ := strings.Cut(k.name, ".")
		_, isSetting := slices.BinarySearch(names.settings, top)
		_, ofDefinition := names.definitions[k.name]
		cutOff := o.unclosed > 0 && !k.hasValue && k == o.keys[len(o.keys)-1]
		k.hasValue = k.hasValue || cutOff // as it stands in the whole file
		switch {
		case known[k] > 0:
			return false
		case !isSetting: // a misspelt setting is one too
			fellOut := o.surplus > 0 && ofDefinition // of a service that was closed too early
			return k.depth == 0 && k.registrationKey() == "" && !fellOut && !cutOff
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
