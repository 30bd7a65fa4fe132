package config

import (
	"muster/catalog"
	"muster/consensus/certs"
	"muster/consensus/gossip"
)

// fileKeys is what a config file may hold. A key is a field of [Config] with its tags, and a row of
// contrib/docs/configuration.md; a row of [Flags] gives it a flag. The tags are these:
//
//	key     the name in files, see [document.Decode]
//	least   what a number or duration must not be under
//	reload  "no" for what takes effect at the next start only; see [KeepFixed]
//	as      what is told to wait for that start, if not the key
type fileKeys struct {
	Config *Config `key:"*"`
	Others *others `key:"*"`
	registrations
	watchKeys
}

// others are keys without a field of their own in [Config]: former names, defaults for several fields, and keys that
// only say what is so anyway.
type others struct {
	StartJoin    []string `key:"start_join"`
	StartJoinWAN []string `key:"start_join_wan"`
	// The timing of the gossip pools in Config, whose tables are not named like the pools' other keys.
	TimingLAN *gossip.Timing `key:"gossip_lan.*" reload:"no"`
	TimingWAN *gossip.Timing `key:"gossip_wan.*" reload:"no"`

	// What the doors take that their own tables lack, see settleDoor.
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

	// ACLDatacenter turns ACLs on unless acl.enabled says otherwise. Its value is that of primary_datacenter.
	ACLDatacenter string `key:"acl_datacenter" reload:"no"`

	// Of this table no key does anything here; it is a struct so that each of
	// its keys is known or refused by itself.
	AutoEncrypt struct{} `key:"auto_encrypt"`
}

// keysOf returns keys that lead to the fields of cfg.
func keysOf(cfg *Config) fileKeys {
	return fileKeys{Config: cfg, Others: &others{
		TimingLAN: &cfg.Gossip.LAN.Timing, TimingWAN: &cfg.Gossip.WAN.Timing,
		TLSDefaults: defaultTLS().RPC, FormerTLS: defaultTLS().RPC,
		RaftProtocol: raftProtocol, KVMaxValueSize: catalog.MaxValueBytes,
	}}
}

// registrations are the services and checks of one file. Those of all files count.
type registrations struct {
	Service  *catalog.ServiceDefinition  `key:"service"`
	Services []catalog.ServiceDefinition `key:"services"`
	Check    *catalog.CheckDefinition    `key:"check"`
	Checks   []catalog.CheckDefinition   `key:"checks"`
}

// watchKeys are the watches of one file, likewise.
type watchKeys struct {
	Watches []watchDefinition `key:"watches"`
}
