package bundle

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// hidden replaces each secret.
const hidden = "(hidden)"

// A JSON key is secret if it equals one of secretKeys or contains one of secretWords. Keys are compared in lower case,
// without "-", "_" and ".".
var (
	secretKeys  = []string{"authorization", "cookie", "encrypt", "header", "headers", "notes", "tokens"}
	secretWords = []string{"password", "passwd", "passphrase", "secret", "token", "credential", "apikey", "accesskey", "privatekey"}
)

func secretKey(name string) bool {
	name = strings.NewReplacer("-", "", "_", "", ".", "").Replace(strings.ToLower(name))
	return slices.Contains(secretKeys, name) || slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(name, word) })
}

// redactJSON removes secrets from a JSON document and keeps its structure.
func redactJSON(document []byte) ([]byte, error) {
	dec := json.NewDecoder(bytes.NewReader(document))
	dec.UseNumber()
	var v any
	if err := dec.Decode(&v); err != nil {
		return nil, fmt.Errorf("left out: it is not valid JSON, so secrets cannot be removed: %w", err)
	}
	return encode(redactValue(v))
}

func redactValue(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for name, inner := range v {
			if _, flag := inner.(bool); secretKey(name) && inner != nil && inner != "" && !flag {
				v[name] = hidden
			} else {
				v[name] = redactValue(inner)
			}
		}
	case []any:
		for i := range v {
			v[i] = redactValue(v[i])
		}
	case string:
		return redactText(v)
	}
	return v
}

// rules finds secrets in free text: check output, log lines and errors. Logs are long, so a rule runs only on lines
// that contain one of its lower-case words.
var rules = sync.OnceValue(func() []rule {
	return append([]rule{
		// user:password@ in a URL, up to the last "@": a password may contain "@" and quotes
		{[]string{"://"}, regexp.MustCompile(`://[^/\s"]*@`), "://" + hidden + "@"},
		// values in the query of a URL
		{[]string{"?", "&"}, regexp.MustCompile(`([?&][\w.~%\[\]-]+=)[^&\s"'\\#<>)]+`), "${1}" + hidden},
		// header lines, whose values may have several words
		{[]string{"authorization", "cookie"}, regexp.MustCompile(`(?i)\b((?:proxy-)?authorization|(?:set-)?cookie)(\\?["']?\s*[:=]\s*)[^\r\n"'\\]+`), "${1}${2}" + hidden},
		{[]string{"bearer", "basic"}, regexp.MustCompile(`(?i)\b(bearer|basic)\s+[A-Za-z0-9+/._~=-]{8,}`), "${1} " + hidden},
	}, slices.Concat(
		valueRules(secretHints, secretName+`\\?["']?\s*[:=]\s*`),      // name=value and name: value
		valueRules(secretHints, `--?[\w-]*`+secretName+`\\?["']?\s+`), // arguments of commands
		valueRules([]string{"-p"}, argumentStart+`-p\\?["']?\s+`),     // as in "sshpass -p PASSWORD"; this also hides ports
		[]rule{
			{[]string{"mysql", "mariadb"}, regexp.MustCompile(`(` + argumentStart + `-p)[^\s"'\\(][^\s"'\\]*`), "${1}" + hidden},
			{[]string{"-u", "--user"}, regexp.MustCompile(`(` + argumentStart + `(?:-u|--user)\\?["']?[\s=]+\\?["']?[^\s"'\\:]+:)[^\s"'\\(][^\s"'\\]*`), "${1}" + hidden},
		},
	)...)
})

// argumentStart matches what precedes an argument of a command.
const argumentStart = `(?:^|[\s"'\[])`

// rule replaces the matches of a pattern.
type rule struct {
	words       []string
	pattern     *regexp.Regexp
	replacement string
}

// secretName matches the name of a secret, or the end of such a name.
const secretName = `(?i:password|passwd|passphrase|secret|token|credentials?|(?:api|access|private|secret)[_-]?key|encrypt)[\w-]*`

// secretHints has at least one word for every match of secretName.
var secretHints = []string{"passw", "passphrase", "secret", "token", "key", "credential", "encrypt"}

// valueRules returns the rules for the value after a name. The value is quoted, possibly with escaped quotes, or runs
// to the next space.
func valueRules(hints []string, name string) (out []rule) {
	for _, value := range []string{`\\")[^"\\]*`, `")[^"]*`, `')[^']*`, `)[^\s"'\\(][^\s"'\\]*`} {
		out = append(out, rule{hints, regexp.MustCompile(`(` + name + value), "${1}" + hidden})
	}
	return out
}

// privateKey matches a PEM private key, even a truncated one.
var privateKey = regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`)

// redactText removes the secrets that it can recognize from free text.
func redactText(s string) string {
	var out strings.Builder
	for line := range strings.Lines(privateKey.ReplaceAllString(s, hidden)) {
		lower := strings.ToLower(line)
		for _, r := range rules() {
			if slices.ContainsFunc(r.words, func(word string) bool { return strings.Contains(lower, word) }) {
				line = r.pattern.ReplaceAllString(line, r.replacement)
			}
		}
		out.WriteString(line)
	}
	return out.String()
}
