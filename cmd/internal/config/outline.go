package config

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// outline holds the keys of a file, as folded paths such as "acl.enabled".
type outline struct {
	keys   []string
	top    []string // those of the file itself
	parses bool
}

func outlineOf(path string, text []byte) outline {
	var o outline
	o.keys, o.parses = decode.KeysIn(path, text, maxConfigBytes)
	for _, key := range o.keys {
		if !strings.Contains(key, ".") {
			o.top = append(o.top, key)
		}
	}
	return o
}

// registrationKeys are the top-level keys of a service file.
var registrationKeys = []string{"service", "services", "check", "checks"}

func isRegistration(key string) bool { return slices.Contains(registrationKeys, key) }

// hasDefinitions reports whether a valid file has services or checks.
func (o outline) hasDefinitions() bool { return slices.ContainsFunc(o.top, isRegistration) }

// hasSettings reports whether a valid file has settings.
func (o outline) hasSettings() bool {
	return slices.ContainsFunc(o.top, func(key string) bool { return !isRegistration(key) })
}

// HasOnlyDefinitions reports whether a config file has services or checks, and no setting.
func HasOnlyDefinitions(path string, text []byte) bool {
	o := outlineOf(path, text)
	return o.parses && o.hasDefinitions() && !o.hasSettings()
}

// settingKeys and apiKeys are the top-level keys of settings, and of one service or check.
var (
	settingKeys = sync.OnceValue(func() []string {
		return slices.DeleteFunc(topNames(allKeys()), isRegistration)
	})
	apiKeys = sync.OnceValue(func() []string {
		service := decode.Keys(reflect.TypeFor[catalog.ServiceDefinition]())
		check := decode.Keys(reflect.TypeFor[catalog.CheckDefinition]())
		return topNames(slices.Concat(service, check))
	})
)

func topNames(keys []decode.Key) []string {
	var names []string
	for _, k := range keys {
		top, _, _ := strings.Cut(decode.Fold(k.Name), ".")
		names = append(names, top)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// meansRegistration reports whether a key is one of registrationKeys, or a misspelling of one.
func meansRegistration(key string) bool {
	if isRegistration(key) || slices.Contains(settingKeys(), key) {
		return isRegistration(key)
	}
	return isRegistration(decode.Suggest(key, slices.Concat(settingKeys(), registrationKeys))) // a tie goes to settings
}

// isServiceFile reports whether the top-level keys of a file are those of services and checks. The form of the HTTP API,
// which lacks the key "service", counts too.
func (o outline) isServiceFile() bool {
	apiForm := slices.Contains(o.top, "name") || slices.Contains(o.top, "id")
	for _, key := range o.top {
		onlyOfSettings := slices.Contains(settingKeys(), key) && !slices.Contains(apiKeys(), key)
		if onlyOfSettings || (!apiForm && !meansRegistration(key)) {
			return false
		}
	}
	return len(o.top) > 0
}

// keyText returns a file without its values and its meta. It has a line such as "acl{enabled=;" for each key.
func (o outline) keyText() []byte {
	var lines []byte
	for _, key := range o.keys {
		if names := strings.Split(key, "."); !slices.Contains(names, "meta") {
			lines = append(lines, strings.Join(names, "{")+"=;\n"...)
		}
	}
	return lines
}

// The functions below look at text that may not parse. They only guess; see [start.isServiceFile].

// foldText returns a text in the form in which keys are compared, with all quotes as in JSON. NUL is from UTF-16.
func foldText(text []byte) string {
	plain := strings.NewReplacer("\x00", "", "'", `"`, "‘", `"`, "’", `"`, "“", `"`, "”", `"`, "„", `"`)
	return decode.Fold(plain.Replace(string(text)))
}

// firstWord skips comments and Markdown's fences.
var firstWord = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile("^(?:(?:```|//|#).*|(?s:/\\*.*?\\*/)|\\W)*(\\w*)")
})

// beginsAsServiceFile reports whether the first key of a text is one of a service file.
func beginsAsServiceFile(text []byte) bool {
	key := firstWord().FindStringSubmatch(foldText(text))[1]
	return key != "" && outline{top: []string{key}}.isServiceFile()
}

var namePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\b(?:(name|id|serviceid)"?\s*[:=]|service)\s*"([^"\s,]+)`)
})

// namesIn returns the folded names and IDs that a text shows. The value is false for one that is only a service_id.
func namesIn(text []byte) map[string]bool {
	names := map[string]bool{}
	for _, match := range namePattern().FindAllStringSubmatch(foldText(text), -1) {
		names[match[2]] = names[match[2]] || match[1] != "serviceid"
	}
	return names
}

var guardPattern = sync.OnceValue(func() *regexp.Regexp {
	const (
		sections = `acl|tls|httpconfig`
		keys     = `acl\W+enabled|defaultpolicy|encrypt|verifyincoming\w*|certfile|clientaddr`
	)
	return regexp.MustCompile(`\b(?:(?:` + sections + `)"?\s*[:=]?\s*\{|(?:` + keys + `)"?\s*[:=])`)
})

// showsGuard reports whether a text shows a setting that restricts access to the agent.
func showsGuard(text []byte) bool { return guardPattern().MatchString(foldText(text)) }

var keyPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(\w+)"?\s*[:={]`) })

// showsNewSetting reports whether a text shows the key of a setting, at any depth, that its former version lacks.
func showsNewSetting(text, former []byte) bool {
	had := keyPattern().FindAllString(foldText(former), -1)
	return slices.ContainsFunc(keyPattern().FindAllStringSubmatch(foldText(text), -1), func(match []string) bool {
		return slices.Contains(settingKeys(), match[1]) && !slices.Contains(had, match[0])
	})
}

// showsLooseChecks reports whether a text shows checks outside a service.
func showsLooseChecks(text []byte) bool {
	folded := foldText(text)
	first := firstWord().FindStringSubmatch(folded)[1]
	return strings.HasPrefix(first, "ch") || strings.Contains(folded, "serviceid")
}
