package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	text "text/template"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/go-sockaddr/template"

	"muster/cmd/internal/hostaddr"
)

func isTemplate(value string) bool { return strings.Contains(value, "{{") }

// readAddr parses one address, or a template that yields one.
func readAddr(b *builder, key string, to any, from string) error {
	if from == "" || b.waitsForTemplate(key, from) {
		return nil
	}
	value, known := b.expand(key, from)
	if !known {
		return nil
	}
	if found := strings.Fields(value); value != from && len(found) != 1 {
		return fmt.Errorf("%q gives %d addresses, one is needed: %.200q", from, len(found), value)
	}

	a, err := b.parseAddr(key, strings.TrimSpace(value))
	if err != nil {
		return err
	}
	*to.(*netip.Addr) = a
	if isTemplate(from) {
		b.templates = append(b.templates, from)
	}
	return nil
}

// waitsForTemplate makes the agent wait if a template fails that has given an address before. One that never has is a
// mistake, and stops the start.
func (b *builder) waitsForTemplate(key, from string) bool {
	if !isTemplate(from) || b.evaluate == nil || !slices.Contains(b.record().Templates, from) {
		return false
	}

	value, err := b.evaluate(from)
	found := len(strings.Fields(value))
	switch {
	case err != nil:
		b.cfg.NoAddress = fmt.Sprintf("the template of %s fails: %s", key, oneLine(err))
	case found != 1:
		b.cfg.NoAddress = fmt.Sprintf("the template of %s gives %d addresses, and one is needed", key, found)
	default:
		return false
	}
	return true
}

// expand evaluates a go-sockaddr template such as {{ GetPrivateIP }}, and returns other text unchanged. known is false
// if the template is invalid, which it reports, or if templates are only parsed.
func (b *builder) expand(key, value string) (expanded string, known bool) {
	if !isTemplate(value) {
		return value, true
	}
	var err error
	if b.evaluate == nil {
		_, err = text.New("address").Funcs(template.SourceFuncs).Funcs(template.SortFuncs).
			Funcs(template.FilterFuncs).Funcs(template.HelperFuncs).Funcs(familyFuncs(nil)).Parse(value)
	} else {
		expanded, err = b.evaluate(value)
	}
	if err != nil {
		b.problem(key, "%q cannot be evaluated: %s", value, oneLine(err))
		return "", false
	}
	return expanded, b.evaluate != nil
}

// evaluator returns a function that evaluates templates with the host's interfaces.
func evaluator(host hostaddr.Host) func(string) (string, error) {
	return func(value string) (string, error) {
		interfaces, err := sockaddr.GetAllInterfaces()
		if err != nil {
			return "", err
		}
		return template.ParseIfAddrsTemplate(value, interfaces, text.New("address").Funcs(familyFuncs(host)))
	}
}

// familyFuncs returns template functions for the first private or public address of one IP family, or "" if there is
// none. The library's GetPrivateIP and GetPublicIP use the IPv4 routes and may return either family.
func familyFuncs(host hostaddr.Host) text.FuncMap {
	first := func(match, family func(netip.Addr) bool) func() (string, error) {
		return func() (string, error) {
			all, err := host.Addrs()
			if err != nil {
				return "", err
			}
			for _, a := range all.IPs() {
				if match(a) && family(a) {
					return a.String(), nil
				}
			}
			return "", nil
		}
	}
	return text.FuncMap{
		"GetPrivateIPv4": first(hostaddr.IsPrivate, netip.Addr.Is4), "GetPrivateIPv6": first(hostaddr.IsPrivate, netip.Addr.Is6),
		"GetPublicIPv4": first(isPublic, netip.Addr.Is4), "GetPublicIPv6": first(isPublic, netip.Addr.Is6),
	}
}

// oneLine returns an error's text on one line, because problems are listed one per line.
func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
