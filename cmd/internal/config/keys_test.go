package config

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"muster/catalog/pkg/decode"
)

// validatedOnly are keys that accept only one value, and so change nothing.
var validatedOnly = map[string]bool{
	"limits.kv_max_value_size": true, "raft_protocol": true,
}

// prerequisites returns a file with the other settings that a key needs.
func prerequisites(t *testing.T, key string) []byte {
	t.Helper()
	table, setting := "", key
	if i := strings.LastIndexByte(key, '.'); i >= 0 {
		table, setting = key[:i+1], key[i+1:]
	}
	switch setting {
	case "cert_file":
		return fileWith(t, table+"key_file", "k")
	case "key_file":
		return fileWith(t, table+"cert_file", "c")
	case "default_policy":
		return fileWith(t, "acl.enabled", true)
	case "renew":
		return []byte(`{"ca_file": "a", "cert_file": "c", "key_file": "k", "verify_incoming": true, "verify_server_hostname": true}`)
	case "cluster":
		return fileWith(t, table+"namespaces", samples[table+"namespaces"])
	case "zone":
		return fileWith(t, table+"region", "r")
	case "encrypt_verify_outgoing":
		return fileWith(t, "encrypt_verify_incoming", false)
	case "https", "dns_tls", "dns_https", "dns_quic", "verify_incoming", "verify_incoming_rpc", "verify_incoming_https", "verify_outgoing", "verify_server_hostname":
		return []byte(`{"tls": {"defaults": {"ca_file": "a", "cert_file": "c", "key_file": "k"}}}`)
	}
	return nil
}

// samples are values for keys that do not accept arbitrary text or numbers.
var samples = map[string]any{
	"node_id": "11111111-2222-3333-4444-555555555555", "bind_addr": "10.0.0.9", "advertise_addr": "10.0.0.9",
	"advertise_addr_ipv4": "10.0.0.9", "advertise_addr_ipv6": "fd00::9", "advertise_addr_wan_ipv4": "10.0.0.9", "advertise_addr_wan_ipv6": "fd00::9",
	"client_addr": "10.0.0.9", "addresses.http": "10.0.0.9", "addresses.dns": "10.0.0.9", "log_level": "debug",
	"recursors": []string{"10.0.0.9"}, "dns_config.recursor_strategy": "random", "bootstrap_expect": 3, "enrolment.step": 1,
	"serf_lan": "10.0.0.9", "serf_wan": "10.0.0.9", "advertise_addr_wan": "10.0.0.9", "addresses.https": "10.0.0.9", "addresses.dns_tls": "10.0.0.9", "addresses.dns_https": "10.0.0.9", "addresses.dns_quic": "10.0.0.9",
	"addresses.dns_containers": "10.0.0.9",
	"encrypt":                  "MDEyMzQ1Njc4OWFiY2RlZg==", "reconnect_timeout": "77h", "reconnect_timeout_wan": "77h",
	"gossip_lan.probe_timeout": "7ms", "gossip_wan.probe_timeout": "7ms", "performance.raft_multiplier": 7, "raft_protocol": 3, "limits.kv_max_value_size": 524288,
	"tls_min_version": "tls13", "tls.defaults.tls_min_version": "TLSv1_3", "tls.internal_rpc.tls_min_version": "TLSv1_3",
	"tls.https.tls_min_version": "TLSv1_3", "tls.dns.tls_min_version": "TLSv1_3",
	"dns_config.hosts_file": "/etc/hosts", "dns_config.recursor_alias_domains": []string{"corp.example"},
	"dns_config.reverse_networks": []string{"10.0.0.0/8"}, "dns_config.rate_limit_exempt": []string{"10.0.0.0/8"},
	"dns_config.explain_networks":      []string{"10.0.0.0/8"},
	"dns_config.transfer.networks":     []string{"10.0.0.0/8"},
	"dns_config.transfer.signers":      []string{"10.0.0.0/8"},
	"dns_config.transfer.secondaries":  []string{"10.0.0.9"},
	"dns_config.transfer.name_servers": []string{"ns1.example.org"},
	"dns_config.recursor_file":         "/etc/resolv.conf",
	"dns_config.recursor_domains":      map[string]any{"corp.example": []string{"10.0.0.9"}},
	"dns_config.recursor_networks":     []string{"10.0.0.0/8"},
	"dns_config.unfragmented_networks": []string{"10.0.0.0/8"},
	"history.max_bytes":                1 << 20, "history.max_age": "77h",
	"limits.request_limits.mode": "enforcing",
	"guard.when_all_critical":    "all",
	"containers.meta_variables":  []string{"SERVICE_X"},
	"kubernetes.namespaces":      map[string]any{"shop": []string{"web"}},
	"containers.socket":          "/run/docker.sock",
	"dns_records":                []string{"www A 10.0.0.9"},
	"service":                    map[string]any{"name": "a"}, "services": []any{map[string]any{"name": "a"}},
	"external_probes.allow_networks": []string{"10.0.0.0/8"}, "http_config.allow_write_http_from": []string{"10.0.0.0/8"},
	"http_config.block_endpoints": []string{"/v1/kv"}, "http_config.consul_version": "1.21.0", "unix_sockets.mode": "0660",
	"watches":            []any{map[string]any{"type": "nodes", "handler_type": "http", "http_handler_config": map[string]any{"path": "http://127.0.0.1:1/"}}},
	"acl.default_policy": "deny", "acl.down_policy": "deny", "acl.tokens.initial_management": "root",
	"check": map[string]any{"name": "a", "ttl": "1m"}, "checks": []any{map[string]any{"name": "a", "ttl": "1m"}},
}

// Every accepted key changes the resulting Config.
func TestEveryKeyReachesTheConfig(t *testing.T) {
	seen := 0
	eachKey(reflect.TypeFor[fileKeys](), "", func(key string, kind reflect.Type) {
		seen++
		plain, _ := built(prerequisites(t, key))
		var tried []string
		for _, value := range sampleValues(key, kind) {
			text := fileWith(t, key, value)
			got, problems := built(prerequisites(t, key), text)
			if len(problems) > 0 {
				t.Errorf("%s: %v", text, problems)
			}
			if len(differences(got, plain)) > 0 {
				return
			}
			tried = append(tried, string(text))
		}
		if !validatedOnly[key] {
			t.Errorf("%s changes nothing: tried %v", key, tried)
		}
	})
	if seen < 120 {
		t.Errorf("only %d keys were found", seen)
	}
}

// eachKey calls each for every key below t that holds a value, with its comma-separated names and its type in files.
func eachKey(t reflect.Type, prefix string, each func(names string, kind reflect.Type)) {
	for _, k := range decode.Keys(t) {
		if kind := fileType(k.Type); k.Type.Kind() == reflect.Struct && kind == k.Type {
			eachKey(k.Type, prefix+k.Name+".", each)
		} else {
			each(strings.Join(append([]string{prefix + k.Name}, k.Aliases...), ","), kind)
		}
	}
}

func sampleValues(key string, kind reflect.Type) []any {
	if v, ok := samples[key]; ok {
		return []any{v}
	}
	switch kind {
	case reflect.TypeFor[bool]():
		return []any{true, false}
	case reflect.TypeFor[string]():
		return []any{"some-text"}
	case reflect.TypeFor[time.Duration]():
		return []any{"77s"}
	case reflect.TypeFor[[]string]():
		return []any{[]string{"some-text"}}
	case reflect.TypeFor[map[string]string]():
		return []any{map[string]string{"k": "v"}}
	case reflect.TypeFor[map[string]time.Duration]():
		return []any{map[string]string{"k": "1s"}}
	}
	return []any{77}
}

// fileWith returns a config file that sets one key.
func fileWith(t *testing.T, key string, value any) []byte {
	t.Helper()
	table, member, nested := strings.Cut(key, ".")
	if nested && member != "9" { // telemetry.disable_compat_1.9 is one key
		var inner any
		if err := json.Unmarshal(fileWith(t, member, value), &inner); err != nil {
			t.Fatal(err)
		}
		key, value = table, inner
	}
	text, err := json.Marshal(map[string]any{key: value})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// The lists of Consul's keys name no key that muster has, and none that the decoder cannot reach.
func TestForeignKeysAreHandledAsListed(t *testing.T) {
	validate := func(key string, value any) (problems, warning string) {
		b := newBuilder(LoadOptions{})
		b.decode("f", fileWith(t, key, value))
		return b.problems.Join("\n"), strings.Join(b.foreign.warnings(), "\n")
	}
	for _, g := range foreignGroups {
		for _, name := range strings.Fields(g.keys) {
			keys := []string{name}
			if leaf, ok := strings.CutPrefix(name, "SERVICE."); ok {
				keys = []string{"service." + leaf}
			} else if leaf, ok := strings.CutPrefix(name, "CHECK."); ok {
				keys = []string{"check." + leaf, "service.check." + leaf}
			} else if strings.HasPrefix(name, "WATCH.") || name == autoEncryptKey {
				continue // watch keys occur only in lists (see TestConfigWatches), and auto_encrypt.tls depends on verify_outgoing
			}
			for _, key := range keys {
				problems, warning := validate(key, 1)
				wantProblems, wantWarning := "", "Consul's keys without effect in muster: "+key
				switch {
				case g.refused:
					at := strings.Count(key, ".")*len(`{"":`) + strings.LastIndexByte(key, '.') + 1 - strings.Count(key, ".") + 2
					wantProblems, wantWarning = fmt.Sprintf("f:1:%d: %s: %s", at, key, g.advice), ""
				case g.advice != "":
					wantWarning = key + ": without effect here: " + g.advice
				}
				if problems != wantProblems || warning != wantWarning {
					t.Errorf("%s: problems %q (want %q), warning %q (want %q)", key, problems, wantProblems, warning, wantWarning)
				}
				if problems, warning := validate(key, false); problems+warning != "" {
					t.Errorf("%s: false is not left alone: %q, %q", key, problems, warning)
				}
			}
		}
	}
}

// Each former key maps to a key that muster has or recognizes.
func TestFormerKeysHaveSuccessors(t *testing.T) {
	for name, now := range formerKeys {
		value := any("x")
		switch {
		case strings.HasPrefix(name, "watch."):
			continue // they occur only in lists; see testdata/files
		case name == "httpapiresponseheaders":
			value = map[string]string{"a": "b"}
		case name == "aclttl":
			value = "1m"
		case strings.HasPrefix(now.Key, "acl.enable_"):
			value = true
		}
		b := newBuilder(LoadOptions{})
		b.decode("f", fileWith(t, name, value))
		if len(b.problems) > 0 || len(b.warnings) != 1 || !strings.Contains(strings.ReplaceAll(b.warnings[0], `"`, ""), now.Key+" now") {
			t.Errorf("%s: problems %v, warnings %q", name, b.problems, b.warnings)
		}
	}
}

// testdata/consul_keys.txt has the keys of Consul 0.9.3 and 1.21.0.
func TestNoKeyOfConsulIsUnknown(t *testing.T) {
	text, err := os.ReadFile("testdata/consul_keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	keys := strings.Fields(string(text))
	if len(keys) < 300 {
		t.Errorf("only %d keys", len(keys))
	}
	for _, key := range keys {
		b := newBuilder(LoadOptions{})
		b.decode("f.json", fileWith(t, key, "x"))
		if problems := b.problems.Join("\n"); strings.Contains(problems, "unknown key") {
			t.Error(problems)
		}
	}
}

// No config file makes the loader panic or report a problem without a position.
func FuzzConfig(f *testing.F) {
	for _, seed := range []string{
		"", `{"service":{"name":"a","check":{"ttl":"1m"}},"checks":[{"id":"x","args":["a"]}]}`,
		`{"dns_records":["www A 10.0.0.1","a.service A x","\n\n$X"],"node_name":"n","services":[{"name":"a"}]}`,
		`{"recursors":["x"],"ports":{"dns":1,"http":1},"node_meta":{"a":"b"},"dns_config":{"service_ttl":{"*":"1s"},"reverse_networks":["10.0.0.0/9"]}}`,
		`{"addresses":{"http":"unix:///x ::1"},"client_addr":"0.0.0.0","domain":"x..","alt_domain":"consul"}`,
		`{"encrypt":"e","bind_addr":"{{ x | \"}}","retry_join":["a:b","{{","provider=x"],"tls":{"https":{"cert_file":"c"}},"ports":{"https":1}}`,
		`{"services":[{"name":"a","checks":[{},{"id":"1"},{"id":"1"}],"tagged_addresses":{"lan":{"port":-1}}},{"name":"a"}]}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b := newBuilder(LoadOptions{Dev: true})
		b.decode("f", data)
		b.build()
		b.portClashes()
		for _, p := range b.sorted() {
			if p.Message == "" || p.File == "" && p.Key == "" {
				t.Fatalf("problem without a place: %v", p)
			}
			if strings.ContainsAny(p.Error(), "\n\r") {
				t.Fatalf("problem of more than a line: %q", p.Error())
			}
		}
	})
}
