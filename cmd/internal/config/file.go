package config

import (
	"muster/catalog"
	"muster/consensus/certs"
	"muster/consensus/gossip"
)

// fileKeys is the schema of a config file. Each key is a tagged field of [Config] and has a row in
// contrib/docs/configuration.md. An entry in [Flags] gives it a flag.
//
// The tag "key" is the name in files; see [decode.Decode]. "least" is the minimum of a number or duration. reload:"no"
// marks keys that need a restart; see [KeepFixed]. "as" is the name to report for those instead of the key.
type fileKeys struct {
	Config *Config    `key:"*"`
	Others *extraKeys `key:"*"`
	registrations
	watchKeys
}

// extraKeys are keys without their own field in [Config]: old names, defaults for several fields, and keys that accept
// only one value.
type extraKeys struct {
	StartJoin    []string `key:"start_join"`
	StartJoinWAN []string `key:"start_join_wan"`
	// These point into Config. Their table names do not follow the pattern of the pools' other keys.
	TimingLAN *gossip.Timing `key:"gossip_lan.*" reload:"no"`
	TimingWAN *gossip.Timing `key:"gossip_wan.*" reload:"no"`

	// Defaults for all TLS endpoints; see resolveTLSEndpoint.
	TLSDefaults         certs.Config `key:"tls.defaults.*"`
	FormerTLS           certs.Config `key:"*"`
	VerifyIncomingRPC   bool         `key:"verify_incoming_rpc"`
	VerifyIncomingHTTPS bool         `key:"verify_incoming_https"`

	RaftProtocol   int `key:"raft_protocol"`
	KVMaxValueSize int `key:"limits.kv_max_value_size"`
	UIConfig       struct {
		Enabled bool   `key:"enabled"`
		Dir     string `key:"dir"`
	} `key:"ui_config.*"`

	// ACLDatacenter turns ACLs on unless acl.enabled is set. It is also the default of primary_datacenter.
	ACLDatacenter string `key:"acl_datacenter" reload:"no"`

	// AutoEncrypt has no working keys. It is a struct so that each of its keys is accepted or refused separately.
	AutoEncrypt struct{} `key:"auto_encrypt"`
}

// keysOf returns a fileKeys that decodes into cfg.
func keysOf(cfg *Config) fileKeys {
	return fileKeys{Config: cfg, Others: &extraKeys{
		TimingLAN: &cfg.Gossip.LAN.Timing, TimingWAN: &cfg.Gossip.WAN.Timing,
		TLSDefaults: defaultTLS().RPC, FormerTLS: defaultTLS().RPC,
		RaftProtocol: raftProtocol, KVMaxValueSize: catalog.MaxValueBytes,
	}}
}

// registrations are the services and checks of one file. Files add to each other instead of overriding.
type registrations struct {
	Service  *catalog.ServiceDefinition  `key:"service"`
	Services []catalog.ServiceDefinition `key:"services"`
	Check    *catalog.CheckDefinition    `key:"check"`
	Checks   []catalog.CheckDefinition   `key:"checks"`
}

// watchKeys are the watches of one file. Files add to each other.
type watchKeys struct {
	Watches []watchDefinition `key:"watches"`
}
