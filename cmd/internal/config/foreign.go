package config

import (
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
)

// foreignKeys knows the keys that are Consul's but not muster's, and collects those that have no effect.
type foreignKeys struct {
	known map[string]foreignKey // by folded name
	met   []string              // keys without effect that files ask for
	auto  bool                  // auto_encrypt.tls is among them
	told  []foreignKey          // those of them that the operator finds elsewhere, in the order they were met
}

type foreignKey struct {
	name string // as listed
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

// judge is a document.Options.Known. A key that asks for nothing is neither refused nor told of.
func (f *foreignKeys) judge(key decode.ForeignKey) (refusal string, known bool) {
	folded, within := generic(key.Path)
	k, ok := f.known[folded]
	switch {
	case !ok:
		return "", false
	case key.Idle:
		return "", true
	case k.refused:
		return k.say, true
	case k.name == autoEncryptKey:
		f.auto = true
		return "", true
	}
	if _, leaf, placed := strings.Cut(k.name, "."); within != "" && placed {
		k.name = within + "." + leaf
	}
	if k.say == "" || k.refused {
		f.met = append(f.met, k.name)
	} else {
		f.told = append(f.told, k)
	}
	return "", true
}

// generic replaces the place of a definition by what the lists call it. within
// is that place, empty for keys that are not a definition's.
func generic(path string) (folded, within string) {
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

// warnings name all keys that were met and have no effect, together where the same is to be said of them.
func (f *foreignKeys) warnings() []string {
	var out []string
	if len(f.met) > 0 {
		out = append(out, "Consul's keys without effect in muster: "+listKeys(f.met))
	}
	for i, k := range f.told {
		if slices.ContainsFunc(f.told[:i], func(before foreignKey) bool { return before.say == k.say }) {
			continue
		}
		var names []string
		for _, other := range f.told[i:] {
			if other.say == k.say {
				names = append(names, other.name)
			}
		}
		out = append(out, listKeys(names)+": without effect here: "+k.say)
	}
	return out
}

func listKeys(names []string) string {
	names = slices.Clone(names)
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// autoEncryptKey asks in Consul for TLS to servers, with a certificate that they hand out.
const autoEncryptKey = "auto_encrypt.tls"

// autoEncrypt refuses to speak plain text for someone who asked for TLS. Former releases did not see it.
func (b *builder) autoEncrypt() {
	if rpc := &b.cfg.TLS.RPC; b.foreign.auto && !rpc.VerifyOutgoing && !rpc.VerifyServerHostname {
		p := b.place("auto_encrypt", "%s", b.foreign.known[decode.Fold(autoEncryptKey)].say)
		p.Tolerated = true
		b.problems = append(b.problems, p)
	}
}
