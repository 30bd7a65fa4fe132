package config

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/catalog/acl"
	"muster/catalog/client"
)

// Consul configures the sync of services and keys with a running Consul cluster.
type Consul struct {
	Address    string     `key:"address"`     // HTTP address of a Consul agent; empty turns the sync off
	Datacenter string     `key:"datacenter"`  // empty means that agent's datacenter
	Token      acl.Secret `key:"token"`       // optional; see also TokenFile
	TokenFile  string     `key:"token_file"`  // read when the sync starts
	CAFile     string     `key:"ca_file"`     // for HTTPS; empty means the system's CAs
	CertFile   string     `key:"cert_file"`   // client certificate for HTTPS
	KeyFile    string     `key:"key_file"`    //
	ServerName string     `key:"server_name"` // expected in the agent's certificate; empty means the host of Address
	// Keep is how long copies of Consul's services remain while Consul is unreachable.
	Keep time.Duration `key:"keep" least:"1m"`
	// KeysOfConsul are key prefixes that are copied from Consul. KeysOfMuster are copied to Consul.
	KeysOfConsul []string `key:"keys_of_consul"`
	KeysOfMuster []string `key:"keys_of_muster"`
}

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

// Containers configures the registration of this host's containers as services. Not in Consul.
type Containers struct {
	Enabled bool   `key:"enabled"`
	Socket  string `key:"socket"` // of the engine's API; empty means one of EngineSockets
	// Internal registers exposed ports and container addresses instead of published ports.
	Internal bool     `key:"internal"`
	Explicit bool     `key:"explicit"` // register only containers that name a service
	Names    []string `key:"names"`    // patterns of allowed service names; empty allows all
	// MetaVariables are patterns of environment variables that become meta even if they may hold secrets.
	MetaVariables []string `key:"meta_variables"`
}

// EngineSockets are the default engine sockets in the order they are tried: `muster containers-door`, Docker, Podman.
var EngineSockets = []string{"/run/muster-containers/engine.sock", "/run/docker.sock", "/run/podman/podman.sock"}

// Sockets returns the sockets to try, in order. It is empty if containers are not watched.
func (c *Containers) Sockets() []string {
	switch {
	case c.Socket != "":
		return []string{c.Socket}
	case c.Enabled:
		return EngineSockets
	}
	return nil
}

func (b *builder) containers() {
	c := &b.cfg.Containers
	c.Socket = strings.TrimPrefix(c.Socket, "unix://") // as in DOCKER_HOST
	if c.Socket != "" && !filepath.IsAbs(c.Socket) {
		b.problem("containers.socket", "%q is not the absolute path of a socket, such as /run/docker.sock", c.Socket)
	}
	for _, pattern := range c.Names {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			b.problem("containers.names", "%q is neither a name nor a pattern such as \"api-*\"", pattern)
		}
	}
	for _, pattern := range c.MetaVariables {
		if _, err := path.Match(pattern, ""); err != nil || !strings.HasPrefix(strings.ToUpper(pattern), "SERVICE_") {
			b.problem("containers.meta_variables", "%q is neither a variable such as \"SERVICE_REGION\" nor a pattern such as \"SERVICE_*\"", pattern)
		}
	}
}
