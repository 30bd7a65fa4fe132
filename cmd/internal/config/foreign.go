package config

import (
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
)

// foreignKeys recognizes the Consul keys that muster lacks, and collects the ones that files use.
type foreignKeys struct {
	known       map[string]foreignKey // by folded name
	ignored     []string              // keys without effect and without advice
	autoEncrypt bool                  // a file sets auto_encrypt.tls
	explained   []foreignKey          // keys without effect that have advice, in file order
}

type foreignKey struct {
	name string // as in foreignGroups
	*foreignGroup
}

func newForeignKeys() *foreignKeys {
	f := &foreignKeys{known: map[string]foreignKey{}}
	for i := range foreignGroups {
		for _, name := range strings.Fields(foreignGroups[i].keys) {
			f.known[decode.Fold(name)] = foreignKey{name, &foreignGroups[i]}
		}
	}
	return f
}

// lookup implements decode.Options.Known. A key with an empty value is accepted silently.
func (f *foreignKeys) lookup(key decode.ForeignKey) (refusal string, known bool) {
	folded, within := genericPath(key.Path)
	k, ok := f.known[folded]
	switch {
	case !ok:
		return "", false
	case key.Idle:
		return "", true
	case k.refused:
		return k.advice, true
	case k.name == autoEncryptKey:
		f.autoEncrypt = true
		return "", true
	}
	if _, leaf, placed := strings.Cut(k.name, "."); within != "" && placed {
		k.name = within + "." + leaf
	}
	if k.advice == "" || k.refused {
		f.ignored = append(f.ignored, k.name)
	} else {
		f.explained = append(f.explained, k)
	}
	return "", true
}

// genericPath rewrites a path inside a service, check or watch to the form "service.KEY", "check.KEY" or "watch.KEY".
// within is the original parent path, or "" for other keys.
func genericPath(path string) (folded, within string) {
	at := strings.LastIndexByte(path, '.')
	if at < 0 {
		return path, ""
	}
	within = path[:at]
	switch within[strings.LastIndexByte(within, '.')+1:] {
	case "service", "services":
		return "service." + path[at+1:], within
	case "check", "checks":
		return "check." + path[at+1:], within
	case "watches":
		return "watch." + path[at+1:], within
	}
	return path, ""
}

// warnings lists the keys without effect that files set, grouped by advice.
func (f *foreignKeys) warnings() []string {
	var out []string
	if len(f.ignored) > 0 {
		out = append(out, "Consul's keys without effect in muster: "+listKeys(f.ignored))
	}
	for i, k := range f.explained {
		if slices.ContainsFunc(f.explained[:i], func(before foreignKey) bool { return before.advice == k.advice }) {
			continue
		}
		var names []string
		for _, other := range f.explained[i:] {
			if other.advice == k.advice {
				names = append(names, other.name)
			}
		}
		out = append(out, listKeys(names)+": without effect here: "+k.advice)
	}
	return out
}

func listKeys(names []string) string {
	names = slices.Clone(names)
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// autoEncryptKey is Consul's key for TLS to servers with certificates that the servers issue.
const autoEncryptKey = "auto_encrypt.tls"

// autoEncrypt reports a config that asks for TLS but would get plaintext. The agent still starts, as earlier releases
// did.
func (b *builder) autoEncrypt() {
	if rpc := &b.cfg.TLS.RPC; b.foreign.autoEncrypt && !rpc.VerifyOutgoing && !rpc.VerifyServerHostname {
		p := b.problemAt("auto_encrypt", "%s", b.foreign.known[decode.Fold(autoEncryptKey)].advice)
		p.Tolerated = true
		b.problems = append(b.problems, p)
	}
}
