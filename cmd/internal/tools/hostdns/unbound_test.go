package hostdns

import (
	"strings"
	"testing"
)

func TestUnboundConfig(t *testing.T) {
	const (
		dir     = "/etc/unbound/unbound.conf.d/"
		anchor  = "server:\n  trust-anchor: \"consul. DS 1 13 2 ab\"\n"
		stub    = "stub-zone:\n  name: \"consul\"\n  stub-addr: 127.0.0.1@8600\n"
		denies  = "one mistyped name can make unbound deny all of consul: "
		byHand  = denies + `add "stub-no-cache: yes" to its stub-zone in ` + dir + "a.conf, and reload unbound"
		byApply = denies + `run "muster resolver apply", which updates ` + dir + "muster.conf"
	)
	target := signedTarget(t)
	for name, tc := range map[string]struct {
		files map[string]string // below dir
		want  string
	}{
		"as muster writes it":    {map[string]string{"muster.conf": withHeader(unboundText(&target))}, ""},
		"as muster wrote it":     {map[string]string{"muster.conf": withHeader(anchor + stub)}, byApply},
		"by hand":                {map[string]string{"a.conf": anchor + stub}, byHand},
		"by hand, cured":         {map[string]string{"a.conf": anchor + stub + "  stub-no-cache: yes # why\n"}, ""},
		"the cure in a comment":  {map[string]string{"a.conf": anchor + stub + "# stub-no-cache: yes\n"}, byHand},
		"the cure of a neighbor": {map[string]string{"a.conf": anchor + stub + "stub-zone:\n  stub-no-cache: yes\n  name: corp\n"}, byHand},
		"cured for all names":    {map[string]string{"a.conf": anchor + stub, "b.conf": "server:\n  aggressive-nsec: no\n"}, ""},
		"unsigned":               {map[string]string{"a.conf": "server:\n  domain-insecure: consul\n" + stub}, ""},
		"not muster's zone":      {map[string]string{"a.conf": strings.ReplaceAll(anchor+stub, "consul", "corp")}, ""},
		"a name of a view":       {map[string]string{"a.conf": anchor + stub + "view:\n  name: inner\n"}, byHand},
		"includes itself":        {map[string]string{"a.conf": anchor + stub + "include: " + dir + "a.conf\n"}, byHand},
		"an anchor in a file": {map[string]string{
			"a.conf": "server:\n  auto-trust-anchor-file: unbound.conf.d/consul.key\n" + stub, "consul.key": "; state\nconsul.\t60\tIN\tDNSKEY\t257 3 13 ab\n",
		}, byHand},
		"forwarded": {map[string]string{"a.conf": anchor + "forward-zone:\n  name: Consul.\n"}, strings.ReplaceAll(byHand, "stub", "forward")},
	} {
		files := map[string]string{unboundMain: debianUnbound}
		for file, text := range tc.files {
			files[dir+file] = text
		}
		var r Report
		(&Checker{Host: newHost(t, files)}).unboundConfig(&r, &target)
		var got []string
		for _, hop := range r.Hops {
			got = append(got, hop.Text)
		}
		if strings.Join(got, "\n") != tc.want || r.OK {
			t.Errorf("%s: %+v, want the failure %q", name, r, tc.want)
		}
	}
}
