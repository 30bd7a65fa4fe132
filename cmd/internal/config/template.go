package config

import (
	"net/netip"
	"strings"
	text "text/template"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/go-sockaddr/template"
)

// expand evaluates a go-sockaddr template such as {{ GetPrivateIP }}; text that is
// none comes back as it is. known is false when there is nothing to go on with:
// the template is wrong, which has been told, or the machine is not to be asked.
func (b *builder) expand(key, value string) (expanded string, known bool) {
	if !strings.Contains(value, "{{") {
		return value, true
	}
	var err error
	if b.evaluate == nil {
		_, err = text.New("address").Funcs(template.SourceFuncs).Funcs(template.SortFuncs).
			Funcs(template.FilterFuncs).Funcs(template.HelperFuncs).Funcs(ofFamilies(nil)).Parse(value)
	} else {
		expanded, err = b.evaluate(value)
	}
	if err != nil {
		b.problem(key, "%q cannot be evaluated: %s", value, oneLine(err))
		return "", false
	}
	return expanded, b.evaluate != nil
}

// evaluator evaluates templates over the host's interfaces.
func evaluator(host func() ([]netip.Addr, error)) func(string) (string, error) {
	return func(value string) (string, error) {
		interfaces, err := sockaddr.GetAllInterfaces()
		if err != nil {
			return "", err
		}
		return template.ParseIfAddrsTemplate(value, interfaces, text.New("address").Funcs(ofFamilies(host)))
	}
}

// ofFamilies are the functions that the library lacks: its GetPrivateIP and GetPublicIP look at the IPv4 routes, and
// return an address of either family. These return the first address of theirs, or nothing.
func ofFamilies(host func() ([]netip.Addr, error)) text.FuncMap {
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

// oneLine returns an error's text without breaks, which would break up the list of problems.
func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
