package config

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"text/template/parse"
)

// listenTemplate is the value of a key for addresses to listen on, if it contains a template. The result changes with
// the host's interfaces, so the agent evaluates it again while it runs.
type listenTemplate struct {
	text     string
	evaluate func(string) (string, error)
	// empty lists the parts of the text that gave no address.
	empty []string
}

// EmptyTemplate is a template for addresses to listen on, or a part of one, that gives no address on this host now.
type EmptyTemplate struct{ Key, Text string }

// HasListenTemplates reports whether the result of [Config.WithCurrentAddrs] can differ from c.
func (c *Config) HasListenTemplates() bool { return len(c.listenTemplates) > 0 }

// EmptyTemplates returns the templates that a listener waits for, in the order of their keys.
func (c *Config) EmptyTemplates() []EmptyTemplate {
	var all []EmptyTemplate
	for _, key := range sortedKeys(c.listenTemplates) {
		if !c.listensAt(key) {
			continue
		}

		for _, text := range c.listenTemplates[key].empty {
			all = append(all, EmptyTemplate{key, text})
		}
	}

	return all
}

// WithCurrentAddrs returns a copy of c in which the templates for addresses to listen on are evaluated again. The new
// addresses pass the same rules as at a start: a refusal is the error, and warnings are added to the copy's.
func (c *Config) WithCurrentAddrs() (Config, error) {
	b := &builder{cfg: *c}
	b.reader = newReader(keysOf(&b.cfg), nil)
	b.cfg.listenTemplates = nil // the map is c's

	for _, key := range sortedKeys(c.listenTemplates) {
		t := c.listenTemplates[key]
		b.evaluate = t.evaluate

		var err error
		if key == httpKey {
			err = readListeners(b, key, &b.cfg.HTTPAddrs, t.text)
		} else {
			err = readAddrs(b, key, b.cfg.addrLists()[key], t.text)
		}
		if err != nil {
			return Config{}, err
		}
	}

	b.portClashes()
	if fatal, _ := b.problems.Split(); len(fatal) > 0 {
		return Config{}, errors.New(fatal.Join("; "))
	}

	b.warnExposure()
	for _, w := range b.warnings {
		if !slices.Contains(b.cfg.Warnings, w) {
			b.cfg.Warnings = append(slices.Clip(b.cfg.Warnings), w)
		}
	}

	return b.cfg, nil
}

const (
	clientKey     = "client_addr"
	httpKey       = "addresses.http"
	httpsKey      = "addresses.https"
	dnsKey        = "addresses.dns"
	dnsTLSKey     = "addresses.dns_tls"
	dnsHTTPSKey   = "addresses.dns_https"
	dnsQUICKey    = "addresses.dns_quic"
	containersKey = "addresses.dns_containers"
)

// addrLists returns the settings for addresses to listen on, by key. It lacks httpKey, which has another type.
func (c *Config) addrLists() map[string]*[]netip.Addr {
	return map[string]*[]netip.Addr{
		clientKey:     &c.ClientAddrs,
		httpsKey:      &c.HTTPSAddrs,
		dnsKey:        &c.DNSAddrs,
		dnsTLSKey:     &c.DNSTLSAddrs,
		dnsHTTPSKey:   &c.DNSHTTPSAddrs,
		dnsQUICKey:    &c.DNSQUICAddrs,
		containersKey: &c.DNSContainerAddrs,
	}
}

// keyFor returns the key whose addresses a listener uses: its own if that is set, or else the one that it defaults to.
//
// A template that gives nothing counts as set. Otherwise an API that is meant for a late interface would open on
// client_addr in the meantime.
func (c *Config) keyFor(own string) string {
	_, isTemplate := c.listenTemplates[own]
	switch {
	case isTemplate, own == clientKey, own == containersKey:
		return own
	case own == httpKey && len(c.HTTPAddrs) > 0:
		return own
	case own != httpKey && len(*c.addrLists()[own]) > 0:
		return own
	case own == dnsTLSKey, own == dnsHTTPSKey, own == dnsQUICKey:
		return c.keyFor(dnsKey)
	}

	return clientKey
}

// addrsFor returns the addresses of the listener with that key. It is not for httpKey.
func (c *Config) addrsFor(own string) []netip.Addr { return *c.addrLists()[c.keyFor(own)] }

// httpHosts is addrsFor for httpKey.
func (c *Config) httpHosts() []string {
	if c.keyFor(httpKey) == httpKey {
		return c.HTTPAddrs
	}

	return toStrings(c.ClientAddrs)
}

// listensAt reports whether a port that is on uses the addresses of a key.
func (c *Config) listensAt(key string) bool {
	for own, port := range map[string]int{
		httpKey: c.Ports.HTTP, httpsKey: c.Ports.HTTPS, dnsKey: c.Ports.DNS, containersKey: c.Ports.DNS,
		dnsTLSKey: c.Ports.DNSTLS, dnsHTTPSKey: c.Ports.DNSHTTPS, dnsQUICKey: c.Ports.DNSQUIC,
	} {
		if port >= 0 && c.keyFor(own) == key {
			return true
		}
	}

	return false
}

// expandList is expand for a list of addresses to listen on. It remembers a template, and returns the words of the result.
func (b *builder) expandList(key, value string) (words []string, known bool) {
	expanded, known := b.expand(key, value)
	if !known || !strings.Contains(value, "{{") {
		return strings.Fields(expanded), known
	}

	// What the host's interfaces make of a template is no mistake of the file: neither an empty pair of brackets, nor an
	// address that two parts give.
	for word := range strings.FieldsSeq(expanded) {
		if word != "[]" && !slices.Contains(words, word) {
			words = append(words, word)
		}
	}

	t := listenTemplate{text: value, evaluate: b.evaluate, empty: emptyParts(value, b.evaluate)}
	if len(words) == 0 && len(t.empty) == 0 {
		t.empty = []string{value}
	}

	b.cfg.listenTemplates = withTemplate(b.cfg.listenTemplates, key, t)
	return words, true
}

// emptyParts returns the actions of a template that give nothing, such as the second half of
// `127.0.0.1 {{ GetInterfaceIP "docker0" }}`. It leaves out those that cannot stand alone, because they use a variable.
func emptyParts(template string, evaluate func(string) (string, error)) []string {
	tree := parse.New("address")
	tree.Mode = parse.SkipFuncCheck
	if _, err := tree.Parse(template, "", "", map[string]*parse.Tree{}); err != nil || tree.Root == nil {
		return nil // the whole template was evaluated, so it has no mistake to report
	}

	var empty []string
	for _, node := range tree.Root.Nodes {
		action, isAction := node.(*parse.ActionNode)
		if !isAction || len(action.Pipe.Decl) > 0 {
			continue
		}

		part := fmt.Sprintf("{{ %s }}", action.Pipe)
		if result, err := evaluate(part); err == nil && strings.TrimSpace(result) == "" {
			empty = append(empty, part)
		}
	}

	return empty
}

// keepListenTemplates is the part of [KeepFixed] for templates. Another result of the same template is no change of the
// configuration, so next gets the running result. It returns the keys whose templates differ.
func keepListenTemplates(running, next *Config) (differing []string) {
	kept := maps.Clone(running.listenTemplates)
	for _, key := range append(sortedKeys(next.addrLists()), httpKey) {
		was, isTemplate := running.listenTemplates[key]
		now, staysTemplate := next.listenTemplates[key]

		switch {
		case key == containersKey: // a reload applies it
			delete(kept, key)
			if staysTemplate {
				kept = withTemplate(kept, key, now)
			}
		case was.text != now.text:
			differing = append(differing, key)
		case isTemplate && key == httpKey:
			next.HTTPAddrs = running.HTTPAddrs
		case isTemplate:
			*next.addrLists()[key] = *running.addrLists()[key]
		}
	}

	next.listenTemplates = kept
	return differing
}

func withTemplate(all map[string]listenTemplate, key string, t listenTemplate) map[string]listenTemplate {
	if all == nil {
		all = map[string]listenTemplate{}
	}
	all[key] = t

	return all
}
