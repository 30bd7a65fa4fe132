package adoption

import (
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/config"
)

// consulDefaults is what Consul 1.7.3 shows for a client that sets only its address.
const consulDefaults = `{
	"Datacenter": "dc1", "AdvertiseAddrLAN": "127.0.0.1", "NodeMeta": {}, "Watches": [],
	"DNSAddrs": ["tcp://127.0.0.1:8600", "udp://127.0.0.1:8600"], "HTTPAddrs": ["tcp://127.0.0.1:8500"], "HTTPSAddrs": [],
	"DNSPort": 8600, "HTTPPort": 8500, "DNSDomain": "consul.", "DNSAltDomain": "", "DNSRecursors": [],
	"DNSOnlyPassing": false, "DNSARecordLimit": 0, "DNSNodeTTL": "0s", "DNSServiceTTL": {},
	"HTTPBlockEndpoints": [], "AllowWriteHTTPFrom": [], "HTTPResponseHeaders": {}
}`

func TestLostSettings(t *testing.T) {
	for _, c := range []struct {
		consul  string // its DebugConfig
		warning string // if muster has its defaults; empty for none
		remedy  string // the setting with which muster gets no warning
	}{
		{consul: consulDefaults},
		{consul: `{"NodeMeta": {"consul-version": "1.22.0"}}`},
		{consul: ``, warning: "does not show its settings"},
		{consul: `{"Watches": 3}`, warning: "cannot be read"},

		{`{"DNSAddrs": ["tcp://0.0.0.0:8600", "udp://0.0.0.0:8600"]}`, "DNS on 0.0.0.0, but", `client_addr = "0.0.0.0"`},
		{`{"HTTPAddrs": ["tcp://127.0.0.1:8500", "tcp://10.0.0.1:8500"]}`, "HTTP on 10.0.0.1, but", `client_addr = "0.0.0.0"`},
		{`{"HTTPAddrs": ["tcp://[::1]:8500"]}`, "HTTP on ::1, but", `client_addr = "::"`},
		{`{"HTTPAddrs": ["unix:///run/c.sock"]}`, "HTTP on unix:///run/c.sock", `addresses { http = "unix:///run/c.sock" }`},
		{consul: `{"HTTPSAddrs": ["tcp://127.0.0.1:8501"]}`, warning: "set ports.https to a spare port"},
		{`{"DNSPort": 53}`, "ports.dns is 53", `ports { dns = 53 }`},
		{`{"HTTPPort": 80}`, "ports.http is 80", `ports { http = 80 }`},

		{`{"Datacenter": "east"}`, `datacenter is "east"`, `datacenter = "east"`},
		{`{"AdvertiseAddrLAN": "127.0.0.2"}`, `advertise_addr is "127.0.0.2"`, `advertise_addr = "127.0.0.2"`},
		{`{"DNSDomain": "corp."}`, `domain is "corp"`, `domain = "corp"`},
		{`{"DNSAltDomain": "corp"}`, `alt_domain is "corp"`, `alt_domain = "corp."`},
		{`{"NodeMeta": {"rack": "a"}}`, `node_meta has rack = "a"`, `node_meta { rack = "a" }`},
		{`{"Watches": [{}]}`, "watches is 1", `enable_local_script_checks = true, watches = [{type = "nodes", args = ["true"]}]`},

		{consul: `{"Watches": [{}]}`, warning: "until you set enable_local_script_checks"},

		{`{"DNSRecursors": ["10.0.0.2"]}`, "recursors", `recursors = ["10.0.0.3"]`},
		{`{"DNSOnlyPassing": true}`, "only_passing", `dns_config { only_passing = true }`},
		{`{"DNSARecordLimit": 2}`, "a_record_limit", `dns_config { a_record_limit = 2 }`},
		{`{"DNSNodeTTL": "3s"}`, "node_ttl", `dns_config { node_ttl = "3s" }`},
		{`{"DNSServiceTTL": {"*": "5s"}}`, "service_ttl", `dns_config { service_ttl { "*" = "5s" } }`},
		{`{"TranslateWANAddrs": true}`, "translate_wan_addrs", `translate_wan_addrs = true`},
		{`{"HTTPBlockEndpoints": ["/v1/kv"]}`, "block_endpoints", `http_config { block_endpoints = ["/v1/kv"] }`},
		{`{"AllowWriteHTTPFrom": ["10.0.0.0/8"]}`, "allow_write_http_from", `http_config { allow_write_http_from = ["10.0.0.0/8"] }`},
		{`{"HTTPResponseHeaders": {"X-A": "b"}}`, "response_headers", `http_config { response_headers { X-A = "b" } }`},
		{`{"ACLsEnabled": true}`, "acl.enabled", `acl { enabled = true }`},
		{consul: `{"VerifyIncoming": true}`},
		{`{"EnableRemoteScriptChecks": true}`, "enable_script_checks", `enable_script_checks = true`},
	} {
		got := lostSettings(onSparePorts(t, ""), []byte(c.consul))
		switch {
		case c.warning == "" && len(got) > 0:
			t.Errorf("%s: got %q, want no warning", c.consul, got)
		case c.warning != "" && (len(got) != 1 || !strings.Contains(got[0].Text, c.warning)):
			t.Errorf("%s: got %q, want one warning with %q", c.consul, got, c.warning)
		}

		if c.remedy == "" {
			continue
		}
		if got := lostSettings(onSparePorts(t, c.remedy), []byte(c.consul)); len(got) > 0 {
			t.Errorf("%s: got %q, want no warning after %s", c.consul, got, c.remedy)
		}
	}
}

func TestLostGuardsOfTheAPI(t *testing.T) {
	const https = `"HTTPSAddrs": ["tcp://127.0.0.1:8501"]`
	for _, c := range []struct {
		consul, muster, subject string
		lost                    bool
	}{
		{`{"ACLsEnabled": true, "ACLDefaultPolicy": "deny"}`, `acl { enabled = true, default_policy = "allow" }`, "acl.default_policy", true},
		{`{"ACLsEnabled": true, "ACLResolverSettings": {"ACLDefaultPolicy": "deny"}}`, `acl { enabled = true, default_policy = "allow" }`, "acl.default_policy", true},
		{`{"ACLsEnabled": true, "ACLDefaultPolicy": "deny"}`, `acl { enabled = true, default_policy = "deny" }`, "acl.default_policy", false},
		{`{"ACLsEnabled": true, "ACLDefaultPolicy": "allow"}`, `acl { enabled = true, default_policy = "allow" }`, "acl.default_policy", false},
		{`{"VerifyIncoming": true, ` + https + `}`, "", "tls.https.verify_incoming", true},
		{`{"VerifyIncomingHTTPS": true, ` + https + `}`, "", "tls.https.verify_incoming", true},
		{`{"TLS": {"HTTPS": {"VerifyIncoming": true}}, ` + https + `}`, "", "tls.https.verify_incoming", true},
		{`{` + https + `}`, "", "tls.https.verify_incoming", false},
	} {
		got := lostSettings(onSparePorts(t, c.muster), []byte(c.consul))
		if slices.ContainsFunc(got, func(f Finding) bool { return f.Subject == c.subject }) != c.lost {
			t.Errorf("%s and %s: got %q, want that the loss of %s is %t", c.consul, c.muster, got, c.subject, c.lost)
		}
	}
}

func onSparePorts(t *testing.T, settings string) *config.Config {
	t.Helper()
	texts := []string{`node_name = "h1", bind_addr = "127.0.0.1", ports { dns = 8610, http = 8510 }`}
	if settings != "" {
		texts = append(texts, settings)
	}

	cfg, err := config.Load(config.LoadOptions{Texts: texts, Flags: map[string]any{"data_dir": t.TempDir()}})
	if err != nil {
		t.Fatalf("%s: %v", settings, err)
	}
	return &cfg
}
