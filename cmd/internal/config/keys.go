package config

import (
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"reflect"
	"strconv"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/decode"
	"muster/consensus/certs"
	"muster/consensus/gossip"
)

// fileKeys is the schema of a config file. Each key is a tagged field of [Config] and has a row in
// contrib/docs/reference/configuration.md. An entry in [Flags] gives it a flag.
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

// These cache what reflection finds in the types, which never changes.
var (
	allKeys    = sync.OnceValue(func() []decode.Key { return decode.Keys(reflect.TypeFor[fileKeys]()) })
	fileShapes decode.Shapes
)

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

// checkMinimums enforces the "least" tags.
func (b *builder) checkMinimums() {
	keys := reflect.ValueOf(b.keys)
	for _, k := range allKeys() {
		if least := k.Tag("least"); least != "" && lessThan(k.In(keys), least) {
			b.problem(k.Name, "%v is less than the minimum, %s", k.In(keys), least)
		}
	}
}

// lessThan reports whether a number or duration is below the value of a "least" tag.
func lessThan(v reflect.Value, least string) bool {
	var n int64
	var err error
	if v.Type() == reflect.TypeFor[time.Duration]() {
		var d time.Duration
		d, err = time.ParseDuration(least)
		n = int64(d)
	} else {
		n, err = strconv.ParseInt(least, 10, 64)
	}
	if err != nil {
		panic(fmt.Sprintf("config: least:%q of %v", least, v.Type()))
	}
	if v.CanUint() {
		return v.Uint() < uint64(n)
	}
	return v.Int() < n
}

// textReader parses the text of a key into the setting that to points to.
type textReader func(b *builder, key string, to any, text string) error

// textReaders has a parser for each type that files hold as a string.
var textReaders = map[reflect.Type]textReader{
	reflect.TypeFor[netip.Addr]():    readAddr,
	reflect.TypeFor[[]netip.Addr]():  readAddrs,
	reflect.TypeFor[Listeners]():     readListeners,
	reflect.TypeFor[Secret]():        readKey,
	reflect.TypeFor[certs.Version](): readVersion,
	reflect.TypeFor[fs.FileMode]():   readMode,
	reflect.TypeFor[netip.Prefix]():  readNetwork,
	reflect.TypeFor[slog.Level]():    readLevel,
}

// fileType returns the type that a setting has in files.
func fileType(t reflect.Type) reflect.Type {
	switch {
	case textReaders[t] != nil, t.Kind() == reflect.String:
		return reflect.TypeFor[string]()
	case t.Kind() == reflect.Slice && textReaders[t.Elem()] != nil:
		return reflect.TypeFor[[]string]()
	case t.Kind() == reflect.Pointer:
		return t.Elem()
	}
	return t
}

// decoders adapts textReaders for the decoder. The last file that sets a key wins, so parsing is deferred until all
// files are read. List elements are parsed at once.
func (b *builder) decoders() map[reflect.Type]decode.TextReader {
	out := map[reflect.Type]decode.TextReader{}
	for t, read := range textReaders {
		out[t] = func(key string, to any, text string) error {
			if key[len(key)-1] == ']' {
				return read(b, key, to, text)
			}
			b.pending[key] = pendingText{text, func() error { return read(b, key, to, text) }}
			return nil
		}
	}
	return out
}

// pendingText is the latest text of a key, and the function that parses it.
type pendingText struct {
	text string
	read func() error
}

func (b *builder) readTexts() {
	for _, key := range sortedKeys(b.pending) {
		b.readText(key)
	}
}

// readText parses the pending text of a key, at most once.
func (b *builder) readText(key string) {
	p := b.pending[key]
	if p.read == nil {
		return
	}
	if err := p.read(); err != nil {
		b.problem(key, "%v", err)
	}
	p.read = nil
	b.pending[key] = p
}

// readNetwork parses a CIDR prefix. A single address is a network of one address.
func readNetwork(_ *builder, _ string, to any, text string) error {
	network, err := netip.ParsePrefix(text)
	if a, addrErr := netip.ParseAddr(text); addrErr == nil && a.Zone() == "" {
		network, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	if err != nil {
		return fmt.Errorf("%q is not a network such as 10.0.0.0/8", text)
	}
	*to.(*netip.Prefix) = network
	return nil
}
