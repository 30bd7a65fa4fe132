package config

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"muster/catalog/pkg/decode"
)

// Flag is a command-line flag that sets a config key.
type Flag struct {
	Names   string // the name and its aliases, separated by spaces
	Key     string // the config key
	Usage   string // help text, with the value's name in backticks
	Default string // shown in the help, if set
}

// Flags lists the agent's flags in the order of the help.
var Flags = []Flag{
	{"data-dir", "data_dir", "keep the agent's state in `DIR`", ""},
	{"adopt-consul", "adopt_consul", "take over, once, the registrations and tokens in `DIR`, the data directory of a stopped Consul agent", ""},
	{"server", "server", "run as a server: take part in raft", ""},
	{"bootstrap", "bootstrap", "start a cluster with this server only", ""},
	{"bootstrap-expect", "bootstrap_expect", "start a cluster once `N` servers have joined; at least one server needs this flag", "none"},
	{"retry-join", "retry_join", "join the agent at `ADDRESS`; retry until one answers (repeatable)", ""},
	{"retry-interval", "retry_interval", "`TIME` between two attempts to join", "2s"},
	{"retry-max", "retry_max", "stop the agent after `N` failed attempts to join", "0, never"},
	{"join", "start_join", "the same as -retry-join: join the agent at `ADDRESS` (repeatable)", ""},
	{"retry-join-wan", "retry_join_wan", "join the server of another datacenter at `ADDRESS` (repeatable)", ""},
	{"retry-interval-wan", "retry_interval_wan", "`TIME` between two attempts to join other datacenters", "10s"},
	{"retry-max-wan", "retry_max_wan", "stop the agent after `N` failed attempts to join other datacenters", "0, never"},
	{"join-wan", "start_join_wan", "the same as -retry-join-wan: join the server at `ADDRESS` (repeatable)", ""},
	{"rejoin", "rejoin_after_leave", "rejoin the agents known from before, even after a leave", ""},
	{"encrypt", "encrypt", "encrypt gossip with `KEY` from \"muster keygen\"; other users can see flags, so prefer a config file", ""},
	{"disable-keyring-file", "disable_keyring_file", "do not store gossip keys in the data directory", ""},
	{"raft-protocol", "raft_protocol", "version `N` of raft's protocol; only one exists", "3"},
	{"node", "node_name", "`NAME` of this node, unique in the cluster", "the host's"},
	{"node-id", "node_id", "`UUID` of this node", "random, kept in the data directory"},
	{"node-meta", "node_meta", "meta of this node, as `KEY:VALUE` (repeatable)", ""},
	{"containers", "containers.enabled", "register the containers of this host as services", ""},
	{"datacenter", "datacenter", "`NAME` of the datacenter", "dc1"},
	{"bind", "bind_addr", "`ADDRESS` of gossip and the server port", "the host's private address"},
	{"serf-lan-bind", "serf_lan", "`ADDRESS` of gossip", "that of -bind"},
	{"serf-wan-bind", "serf_wan", "`ADDRESS` of gossip between datacenters", "that of -bind"},
	{"advertise", "advertise_addr", "`ADDRESS` of this node as others see it", "that of -bind"},
	{"advertise-wan", "advertise_addr_wan", "`ADDRESS` of this server as other datacenters see it", "that of -advertise"},
	{"client", "client_addr", "`ADDRESSES` of DNS and HTTP, separated by spaces", "127.0.0.1"},
	{"dns-port", "ports.dns", "`PORT` of DNS (-1: off)", "8600"},
	{"dns-tls-port", "ports.dns_tls", "`PORT` of DNS over TLS, usually 853 (-1: off)", "-1"},
	{"dns-https-port", "ports.dns_https", "`PORT` of DNS over HTTPS (-1: off)", "-1"},
	{"dns-quic-port", "ports.dns_quic", "`PORT` of DNS over QUIC, usually 853 (-1: off)", "-1"},
	{"http-port", "ports.http", "`PORT` of the HTTP API (-1: off)", "8500"},
	{"https-port", "ports.https", "`PORT` of the HTTP API over TLS (-1: off)", "-1"},
	{"server-port", "ports.server", "`PORT` of a server for other agents", "8300"},
	{"serf-lan-port", "ports.serf_lan", "`PORT` of gossip", "8301"},
	{"serf-wan-port", "ports.serf_wan", "`PORT` of gossip between datacenters (-1: off)", "8302"},
	{"domain", "domain", "the zone to answer for, `NAME`", "consul."},
	{"alt-domain", "alt_domain", "another zone to answer for, `NAME`", "none"},
	{"recursor", "recursors", "forward queries for other zones to the DNS server at `ADDRESS` (repeatable)", ""},
	{"allow-write-http-from", "http_config.allow_write_http_from", "accept HTTP writes only from `NETWORK` (repeatable)", ""},
	{"log-level", "log_level", "lowest `LEVEL` to log: trace, debug, info, warn, error", "info"},
	{"log-json", "log_json", "log JSON lines", ""},
	{"log-file", "log_file", "also log to `FILE`", ""},
	{"log-rotate-bytes", "log_rotate_bytes", "start a new log file at `N` bytes", "0, at any size"},
	{"log-rotate-duration", "log_rotate_duration", "start a new log file after `TIME`", "24h"},
	{"log-rotate-max-files", "log_rotate_max_files", "keep `N` older log files", "0, all"},
	{"syslog", "enable_syslog", "also log to syslog", ""},
	{"auto-reload-config", "auto_reload_config", "reload when config files or certificates change", ""},
	{"pid-file", "pid_file", "write the process id to `FILE`", ""},
	{"ui", "ui", "serve the web UI", ""},
	{"ui-dir web-ui", "ui_dir", "serve `DIR` instead of the built-in web UI", ""},
	{"enable-script-checks", "enable_script_checks", "run script checks, including those registered over HTTP", ""},
	{"enable-local-script-checks", "enable_local_script_checks", "run script checks, only those from config files", ""},
}

// hclFlag is the file name in problems about the text of the -hcl flag.
const hclFlag = "-hcl"

// Name returns the flag's name without aliases.
func (f Flag) Name() string { return strings.Fields(f.Names)[0] }

// Type returns the type of the value in config files: bool, int, string, [time.Duration], or a list or map of strings.
func (f Flag) Type() reflect.Type { return typesInFiles()[f.Key] }

// typesInFiles maps each key to its type in files. It is cached, because every command asks for the types of all flags.
var typesInFiles = sync.OnceValue(func() map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for _, k := range allKeys() {
		types[k.Name] = fileType(k.Type)
	}
	return types
})

// flags decodes the flag values as the last document. Its problems name the flag instead of a file.
func (r *reader) flags(given map[string]any) {
	if len(given) == 0 {
		return
	}
	tree := map[string]any{}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		value := given[key]
		if d, ok := value.(time.Duration); ok {
			value = d.String()
		}
		if !utf8.ValidString(fmt.Sprint(value)) {
			r.problems = append(r.problems, decode.Problem{Key: flagOf(key), Message: "is not UTF-8 text"})
			continue
		}
		at := tree
		path := strings.Split(key, ".")
		for _, table := range path[:len(path)-1] {
			if at[table] == nil {
				at[table] = map[string]any{}
			}
			at = at[table].(map[string]any)
		}
		at[path[len(path)-1]] = value
	}
	text, err := json.Marshal(tree)
	if err != nil {
		panic(err) // flags hold only numbers, strings and lists of them
	}
	r.decode("", text)
}

// flagsHash identifies all flags that give settings or name files. Agents save it, so its form must not change.
func (o LoadOptions) flagsHash() string {
	hash := sha256.New()
	for _, path := range o.Paths {
		fmt.Fprintf(hash, "path %q\n", absolute(path))
	}
	for _, text := range o.Texts {
		fmt.Fprintf(hash, "hcl %q\n", text)
	}
	for _, key := range sortedKeys(o.Flags) {
		if key != "data_dir" { // the hash is saved in that directory, and moves with it
			fmt.Fprintf(hash, "%s %q\n", key, fmt.Sprint(o.Flags[key]))
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// packagedFlags are those of muster.service.
func packagedFlags() LoadOptions {
	return LoadOptions{
		Paths: []string{"/usr/share/muster/service.json", PackageConfigDir},
		Flags: map[string]any{"data_dir": PackageDataDir},
	}
}

// flagOf returns the flag that sets a key path, followed by the entry's name for a map.
func flagOf(at string) string {
	for _, f := range ForeignFlags {
		if decode.Fold(at) == decode.Fold(f.Key) {
			return "-" + f.Name
		}
	}
	for _, f := range Flags {
		if rest, ok := strings.CutPrefix(decode.Fold(at), decode.Fold(f.Key)); ok && (rest == "" || rest[0] == '[') {
			return "-" + f.Name()
		} else if ok && rest[0] == '.' {
			return "-" + f.Name() + " " + at[len(f.Key)+1:]
		}
	}
	return at
}

// ForeignFlag is a Consul agent flag whose key muster ignores or refuses. The flag is treated like the key.
type ForeignFlag struct {
	Name, Key string // with an empty Key, the flag is just ignored
	Switch    bool   // takes no value
}

// ForeignFlags are the Consul flags that muster lacks. Existing compose files and systemd units have them.
var ForeignFlags = []ForeignFlag{
	{"check_output_max_size", "check_output_max_size", false},
	{"config-format", "", false}, // the format is detected from the content
	{"default-query-time", "default_query_time", false},
	{"disable-host-node-id", "disable_host_node_id", true},
	{"grpc-port", "ports.grpc", false},
	{"grpc-tls-port", "ports.grpc_tls", false},
	{"max-query-time", "max_query_time", false},
	{"non-voting-server", "non_voting_server", true},
	{"primary-gateway", "primary_gateways", false},
	{"protocol", "protocol", false},
	{"read-replica", "read_replica", true},
	{"segment", "segment", false},
	{"serf-lan-allowed-cidrs", "serf_lan_allowed_cidrs", false},
	{"serf-wan-allowed-cidrs", "serf_wan_allowed_cidrs", false},
	{"ui-content-path", "ui_config.content_path", false},
}
