package config

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/client"
)

// defaultKeep matches how long Consul keeps failed nodes.
const defaultKeep = 72 * time.Hour

// maxKeyPrefixes leaves most connections to Consul free for writes.
const maxKeyPrefixes = 32

func (b *builder) consul() {
	c := &b.cfg.Consul
	if c.Address == "" {
		for _, key := range []string{"datacenter", "token", "token_file", "ca_file", "cert_file", "key_file", "server_name", "keep", "keys_of_consul", "keys_of_muster"} {
			if b.given("consul." + key) {
				b.warn("consul." + key + ": without effect: consul.address is missing, the HTTP address of a Consul agent")
			}
		}
		return
	}
	if !b.cfg.Server && !b.validateOnly {
		b.warn("consul: without effect on a client: the leader copies services and keys")
	}
	if _, err := client.New(client.Config{Addr: c.Address}); err != nil {
		b.problem("consul.address", "%v", err)
	}
	if c.Token != "" && c.TokenFile != "" {
		b.problem("consul.token_file", "and consul.token cannot be combined")
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		b.problem("consul.cert_file", "and consul.key_file must be set together")
	}
	if n := len(c.KeysOfConsul) + len(c.KeysOfMuster); n > maxKeyPrefixes {
		b.problem("consul.keys_of_consul", "and consul.keys_of_muster have %d prefixes together, the limit is %d: each keeps a connection to Consul", n, maxKeyPrefixes)
	}
	b.consulKeys("keys_of_consul", c.KeysOfConsul, nil)
	b.consulKeys("keys_of_muster", c.KeysOfMuster, c.KeysOfConsul)
}

// consulKeys rejects overlapping prefixes, so that each key has one owner.
func (b *builder) consulKeys(list string, prefixes, others []string) {
	for i, p := range prefixes {
		at := fmt.Sprintf("consul.%s[%d]", list, i)
		overlaps := func(o string) bool { return strings.HasPrefix(o, p) || strings.HasPrefix(p, o) }
		switch {
		case strings.HasPrefix(p, "/"):
			b.problem(at, "%q begins with a slash, but keys do not", p)
		case slices.ContainsFunc(others, overlaps):
			b.problem(at, "%q overlaps with keys_of_consul: each key has one owner", p)
		case slices.ContainsFunc(prefixes[:i], overlaps):
			b.problem(at, "%q overlaps with another prefix of the list", p)
		}
	}
}

func (b *builder) containers() {
	c := &b.cfg.Containers
	c.Socket = strings.TrimPrefix(c.Socket, "unix://") // as in DOCKER_HOST
	if c.Socket != "" && !filepath.IsAbs(c.Socket) {
		b.problem("containers.socket", "%q is not the absolute path of a socket, such as /run/docker.sock", c.Socket)
	}
	for _, pattern := range c.Names {
		if !validPattern(pattern) {
			b.problem("containers.names", "%q is neither a name nor a pattern such as \"api-*\"", pattern)
		}
	}
	for _, pattern := range c.MetaVariables {
		if !validPattern(pattern) || !strings.HasPrefix(strings.ToUpper(pattern), "SERVICE_") {
			b.problem("containers.meta_variables",
				"%q is neither a variable such as \"SERVICE_REGION\" nor a pattern such as \"SERVICE_PUBLIC_*\"", pattern)
		}
	}
}

func validPattern(pattern string) bool {
	_, err := path.Match(pattern, "")
	return err == nil && pattern != ""
}

// clusterName matches names that fit into a DNS label behind the prefix "k8s-".
var clusterName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,58}$`)

func (b *builder) kubernetes() {
	k := &b.cfg.Kubernetes
	if k.Cluster == "" {
		if !reflect.ValueOf(*k).IsZero() {
			b.warn("kubernetes: without effect: kubernetes.cluster is missing, a name for the cluster")
		}
		return
	}
	if !clusterName.MatchString(k.Cluster) {
		b.problem("kubernetes.cluster", "%q is not a name of up to 59 lower-case letters, digits and '-'", k.Cluster)
	}
	if k.Context != "" && k.Kubeconfig == "" {
		b.problem("kubernetes.context", "needs kubernetes.kubeconfig")
	}
	if k.Prefix != "" && catalog.ValidServiceName(k.Prefix) != nil {
		b.problem("kubernetes.prefix", "%q cannot begin a name in DNS", k.Prefix)
	}
	if len(k.Namespaces) == 0 { // the agent would remove all instances of the cluster
		b.problem("kubernetes.namespaces", "is missing: say which service names each namespace may take, such as {\"shop\": [\"web\", \"shop-*\"]}")
	}
	for _, namespace := range slices.Sorted(maps.Keys(k.Namespaces)) {
		for _, pattern := range append([]string{namespace}, k.Namespaces[namespace]...) {
			if !validPattern(pattern) {
				b.problem("kubernetes.namespaces", "%q is neither a name nor a pattern such as \"shop-*\"", pattern)
			}
		}
	}
	for _, err := range k.UnmatchableEntries() {
		b.problem("kubernetes.namespaces", "%v", err)
	}
}
