package hostdns

import (
	"path/filepath"
	"slices"
	"strings"
)

// unboundOption is one "key: value" line of unbound's configuration. A line that opens a clause has no value.
type unboundOption struct{ file, key, value string }

// unboundOptions returns the options in a file of unbound's, each "include" followed by those of its files.
func (h *Host) unboundOptions(file string, includedBy ...string) []unboundOption {
	if slices.Contains(includedBy, file) {
		return nil
	}
	var options []unboundOption
	for line := range strings.Lines(h.text(file)) {
		line, _, _ = strings.Cut(line, "#")
		key, value, found := strings.Cut(strings.TrimSpace(line), ":")
		if !found {
			continue
		}
		o := unboundOption{file, key, strings.Trim(strings.TrimSpace(value), `"'`)}
		options = append(options, o)
		if o.includes() {
			for _, included := range h.glob(h.unboundPath(o.value)) {
				options = append(options, h.unboundOptions(included, append(includedBy, file)...)...)
			}
		}
	}
	return options
}

func (o unboundOption) includes() bool { return o.key == "include" || o.key == "include-toplevel" }

// unboundPath returns the path on the host for one in unbound's configuration.
func (h *Host) unboundPath(name string) string {
	if !filepath.IsAbs(name) {
		return filepath.Join(filepath.Dir(unboundMain), name)
	}
	return h.hostPath(name)
}

// unboundDir returns the drop-in directory that unbound reads, or "".
func (h *Host) unboundDir() string {
	options := h.unboundOptions(unboundMain)
	for _, dir := range unboundDirs() {
		for _, o := range options {
			if ok, err := filepath.Match(h.unboundPath(o.value), filepath.Join(dir, dropIn)); o.includes() && ok && err == nil {
				return dir
			}
		}
	}
	return ""
}

// unboundZone is a stub-zone or forward-zone clause.
type unboundZone struct {
	file, name string
	kind       string // "stub" or "forward"
	noCache    bool
}

// unboundDeniable returns the clauses of those zones that unbound validates and also looks up in its cache. The cache
// can hold the root's proof that the zone does not exist, which unbound then prefers to asking muster (RFC 8198).
//
// It reads the configuration, because a query that shows the fault also causes it.
func (h *Host) unboundDeniable(zones []string) []unboundZone {
	var clauses []unboundZone
	var anchored []string
	aggressive := true // the default since unbound 1.15
	for _, o := range h.unboundOptions(unboundMain) {
		switch o.key {
		case "aggressive-nsec":
			aggressive = o.value == "yes"
		case "trust-anchor":
			anchored = append(anchored, firstName(o.value))
		case "trust-anchor-file", "auto-trust-anchor-file":
			for line := range strings.Lines(h.text(h.unboundPath(o.value))) {
				anchored = append(anchored, firstName(line))
			}
		case "stub-zone", "forward-zone":
			clauses = append(clauses, unboundZone{file: o.file, kind: strings.TrimSuffix(o.key, "-zone")})
		case "name":
			// Other clauses have names too, but a zone's own comes first.
			if last := len(clauses) - 1; last >= 0 && clauses[last].name == "" {
				clauses[last].name = firstName(o.value)
			}
		case "stub-no-cache", "forward-no-cache":
			if last := len(clauses) - 1; last >= 0 {
				clauses[last].noCache = o.value == "yes"
			}
		}
	}
	return slices.DeleteFunc(clauses, func(z unboundZone) bool {
		return !aggressive || z.noCache || !slices.Contains(zones, z.name) || !slices.Contains(anchored, z.name)
	})
}

// firstName returns the first word of a text, spelled as the zones of a Target are. The root is ".".
func firstName(text string) string {
	for word := range strings.FieldsSeq(text) {
		if word == "." {
			return word
		}
		return strings.ToLower(strings.TrimSuffix(word, "."))
	}
	return ""
}
