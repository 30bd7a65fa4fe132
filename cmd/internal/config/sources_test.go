package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/catalog/source/docker"
)

func TestConsul(t *testing.T) {
	var many []string
	for i := range 33 {
		many = append(many, fmt.Sprintf("%q", fmt.Sprintf("k%02d/", i)))
	}
	for _, tc := range []struct{ keys, problem string }{
		{`"address": "127.0.0.1:8500", "keys_of_consul": ["a/"], "keys_of_muster": ["b/"]`, ""},
		{`"address": "ftp://host"`, "consul.address: "},
		{`"address": "h:1", "token": "x", "token_file": "y"`, "consul.token_file: and consul.token cannot be combined"},
		{`"address": "h:1", "cert_file": "x"`, "consul.cert_file: and consul.key_file must be set together"},
		{`"address": "h:1", "keep": "1s"`, "consul.keep: "},
		{`"address": "h:1", "keys_of_consul": ["/a"]`, "begins with a slash"},
		{`"address": "h:1", "keys_of_consul": ["a/", "a/b/"]`, "consul.keys_of_consul[1]: \"a/b/\" overlaps with another prefix"},
		{`"address": "h:1", "keys_of_consul": ["a/b/"], "keys_of_muster": ["a/"]`, "consul.keys_of_muster[0]: \"a/\" overlaps with keys_of_consul"},
		{`"address": "h:1", "keys_of_consul": [` + strings.Join(many, ", ") + `]`, "33 prefixes together, the limit is 32"},
	} {
		_, err := Load(LoadOptions{Dev: true, Texts: []string{`{"consul": {` + tc.keys + `}}`}})
		if tc.problem == "" && err != nil || tc.problem != "" && (err == nil || !strings.Contains(err.Error(), tc.problem)) {
			t.Errorf("%s: error %v, want %q", tc.keys, err, tc.problem)
		}
	}
}

func TestContainers(t *testing.T) {
	for _, tc := range []struct {
		text    string
		sockets []string
		problem string
	}{
		{`{}`, nil, ""},
		{`{"containers": {"enabled": true}}`, docker.EngineSockets, ""},
		{`{"containers": {"socket": "unix:///tmp/d.sock"}}`, []string{"/tmp/d.sock"}, ""},
		{`{"containers": {"socket": "docker.sock"}}`, nil, `containers.socket: "docker.sock" is not the absolute path`},
		{`{"containers": {"enabled": true, "names": ["api-*", "[a"]}}`, nil, `containers.names: "[a" is neither a name nor a pattern`},
	} {
		cfg, err := Load(LoadOptions{Dev: true, Texts: []string{tc.text}})
		switch {
		case tc.problem != "":
			if err == nil || !strings.Contains(err.Error(), tc.problem) {
				t.Errorf("%s: error %v, want %s", tc.text, err, tc.problem)
			}
		case err != nil:
			t.Errorf("%s: %v", tc.text, err)
		case !slices.Equal(cfg.Containers.Sockets(), tc.sockets):
			t.Errorf("%s: sockets %v, want %v", tc.text, cfg.Containers.Sockets(), tc.sockets)
		}
	}
}

func TestKubernetes(t *testing.T) {
	for keys, problem := range map[string]string{
		`cluster = "prod", namespaces = { shop = ["web"], "team-*" = ["{namespace}-*"], guest = [] }`: "",
		`cluster = "prod"`: "kubernetes.namespaces: is missing",
		`cluster = "prod", namespaces = { shop = ["[a"] }`:                                       `kubernetes.namespaces: "[a" is neither`,
		`cluster = "prod", namespaces = { "kube-*" = ["*"] }`:                                    `list each by its name, such as "kube-system"`,
		`cluster = "prod", namespaces = { shop = ["{ns}-*"] }`:                                   `the only placeholder is {namespace}, as in "{namespace}-*"`,
		`cluster = "prod", namespaces = { "{namespace}" = ["web"] }`:                             `"{namespace}" matches no namespace`,
		`cluster = "prod", namespaces = { "kube-system" = ["dns"], "kube-*" = [], "*" = ["*"] }`: "",
		`cluster = "a.b", namespaces = { shop = ["web"] }`:                                       `kubernetes.cluster: "a.b" is not a name`,
		`cluster = "prod", namespaces = { shop = ["web"] }, context = "dev"`:                     "kubernetes.context: needs kubernetes.kubeconfig",
		`cluster = "prod", namespaces = { shop = ["web"] }, prefix = "a."`:                       "kubernetes.prefix",
	} {
		cfg, err := Load(LoadOptions{Dev: true, Texts: []string{"kubernetes { " + keys + " }"}})
		if problem != "" {
			if err == nil || !strings.Contains(err.Error(), problem) {
				t.Errorf("%s: error %v, want %s", keys, err, problem)
			}
		} else if err != nil || len(cfg.Kubernetes.Namespaces) != 3 { // an empty list excludes its namespace, so it must stay
			t.Errorf("%s: namespaces %v, error %v", keys, cfg.Kubernetes.Namespaces, err)
		}
	}
}
