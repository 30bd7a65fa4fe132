package config

import (
	"strings"
	"testing"
)

func TestWildcardNeedsPrivateMachine(t *testing.T) {
	for _, c := range []struct {
		name, host, text string
		want             string // in the error; empty: it starts
	}{
		{"a container", "172.17.0.2", `"bind_addr": "0.0.0.0", "serf_wan": "0.0.0.0"`, ""},
		{"a container with IPv6", "fd00::2", `"bind_addr": "::"`, ""},
		{"a public machine", "8.8.8.8", `"bind_addr": "0.0.0.0", "advertise_addr": "10.0.0.5"`, "0.0.0.0 would open gossip to everyone"},
		{"a public address by itself", "172.17.0.2", `"bind_addr": "8.8.8.8"`, "8.8.8.8 would open gossip to everyone"},
	} {
		t.Run(c.name, func(t *testing.T) {
			opts := onHost(c.host)
			opts.Texts = []string{`{"data_dir": "d", "server": true, "bootstrap": true, ` + c.text + `}`}
			_, err := Load(opts)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

func TestValidateWarnsOfWildcard(t *testing.T) {
	warnings, problems := Validate([]string{write(t, file{"a.json", `{"data_dir": "d", "server": true, "bootstrap": true, "bind_addr": "0.0.0.0"}`})})
	if len(problems) > 0 || !strings.Contains(strings.Join(warnings, "\n"), "allowed where all addresses are private") {
		t.Errorf("warnings %q, problems %v", warnings, problems)
	}
}

func TestOpenHTTPIsAWarningUnlessACLsDeny(t *testing.T) {
	for acl, want := range map[string]bool{
		`"enabled": false, "default_policy": "deny"`:                            true,
		`"enabled": true, "default_policy": "allow"`:                            true,
		`"enabled": true, "default_policy": "deny", "report_only": true`:        true,
		`"enabled": true, "default_policy": "deny", "tokens": {"default": "x"}`: true,
		`"enabled": true, "default_policy": "deny"`:                             false,
	} {
		warnings, problems := Validate([]string{write(t, file{"a.json", `{"addresses": {"http": "0.0.0.0"}, "acl": {` + acl + `}}`})})
		if got := strings.Contains(strings.Join(warnings, "\n"), "HTTP listens on"); got != want || len(problems) > 0 {
			t.Errorf("%s: warnings %q, problems %v", acl, warnings, problems)
		}
	}
}

func TestUnguardedAddressForContainersIsAWarning(t *testing.T) {
	for _, c := range []struct {
		dns   string
		port  string
		warns bool
	}{
		{"127.0.0.1", "53", false},
		{"127.0.0.1 172.17.0.1", "53", true},
		{"0.0.0.0", "53", true},
		{"0.0.0.0", "8600", false},
	} {
		text := `{"addresses": {"dns_containers": "172.17.0.1", "dns": "` + c.dns + `"}, "ports": {"dns": ` + c.port + `}}`

		warnings, _ := Validate([]string{write(t, file{"a.json", text})})

		if strings.Contains(strings.Join(warnings, "\n"), "dns_containers has no effect") != c.warns {
			t.Errorf("%s: got the warnings %q, want one about containers: %v", text, warnings, c.warns)
		}
	}
}
