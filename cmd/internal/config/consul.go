package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog/acl"
	"muster/catalog/client"
)

// Consul is a running Consul whose services and keys are kept in line with those of this cluster.
type Consul struct {
	Address    string     `key:"address"`     // of the HTTP API of one of its agents; empty: there is no Consul
	Datacenter string     `key:"datacenter"`  // empty: that of the agent
	Token      acl.Secret `key:"token"`       // empty: none, or that in TokenFile
	TokenFile  string     `key:"token_file"`  // read when the sync starts
	CAFile     string     `key:"ca_file"`     // whom to trust over https; empty: whom the system trusts
	CertFile   string     `key:"cert_file"`   // what to show over https
	KeyFile    string     `key:"key_file"`    //
	ServerName string     `key:"server_name"` // that the agent's certificate is for; empty: the host of the address
	// Keep is how long copies of Consul's services stay while it does not answer.
	Keep time.Duration `key:"keep" least:"1m"`
	// KeysOfConsul are prefixes of keys that are written in Consul and copied here, KeysOfMuster the other way round.
	KeysOfConsul []string `key:"keys_of_consul"`
	KeysOfMuster []string `key:"keys_of_muster"`
}

// defaultKeep is how long Consul itself keeps nodes that have failed.
const defaultKeep = 72 * time.Hour

// maxKeyPrefixes leaves most of the connections to Consul to writes.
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
	if !b.cfg.Server && !b.flagsToCome {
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

// consulKeys makes sure that each key has one owner.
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
