package config

import (
	"net/netip"
	"strings"
	text "text/template"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/go-sockaddr/template"
)

// expand evaluates a go-sockaddr template such as {{ GetPrivateIP }}, and returns other text unchanged. known is false
// if the template is invalid, which it reports, or if templates are only parsed.
func (b *builder) expand(key, value string) (expanded string, known bool) {
	if !strings.Contains(value, "{{") {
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
func evaluator(host func() ([]netip.Addr, error)) func(string) (string, error) {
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
func familyFuncs(host func() ([]netip.Addr, error)) text.FuncMap {
	first := func(fits, family func(netip.Addr) bool) func() (string, error) {
		return func() (string, error) {
			all, err := host()
			if err != nil {
				return "", err
			}
			for _, a := range ofFamily(all, fits, family) {
				return a.String(), nil
			}
			return "", nil
		}
	}
	return text.FuncMap{
		"GetPrivateIPv4": first(isPrivate, netip.Addr.Is4), "GetPrivateIPv6": first(isPrivate, netip.Addr.Is6),
		"GetPublicIPv4": first(isPublic, netip.Addr.Is4), "GetPublicIPv6": first(isPublic, netip.Addr.Is6),
	}
}

// oneLine returns an error's text on one line, because problems are listed one per line.
func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
