package config

import (
	"log/slog"
	"net/netip"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/dns/resolve"
)

// Config is the settings of one agent, resolved and valid as [Load] returns
// them. Nothing in it is shared with the loader; the owner may change a copy.
type Config struct {
	NodeName   string            `key:"node_name" reload:"no"`  // unique in the cluster, a name that DNS can carry
	NodeID     string            `key:"node_id" reload:"no"`    // UUID; empty: the one kept in the data directory, or a new one
	NodeMeta   map[string]string `key:"node_meta"`              // free facts about the node
	Locality   catalog.Locality  `key:"locality.*"`             // where the node runs; zero: not said
	Datacenter string            `key:"datacenter" reload:"no"` // a DNS label in lower case

	DataDir   string `key:"data_dir" reload:"no"` // empty with DevMode only: everything is kept in memory
	DevMode   bool   // everything is kept in memory; a server that makes a cluster of itself
	Server    bool   `key:"server" reload:"no"`    // a member of the raft cluster; false: a client agent
	Bootstrap bool   `key:"bootstrap" reload:"no"` // makes a cluster of this server alone when the data directory holds none
	// BootstrapExpect is how many servers make a cluster once they have met, 2 or
	// more; the same on each of them. 0: this one joins a cluster, or has Bootstrap.
	BootstrapExpect int `key:"bootstrap_expect" reload:"no"`

	Addresses `key:"*" reload:"no"`
	Ports     Ports `key:"ports.*" reload:"no"`

	Gossip        Gossip `key:"*" reload:"no"`
	TLS           TLS    `key:"*" reload:"no" as:"tls"`
	Raft          `key:"*" reload:"no"`
	Autopilot     catalog.Autopilot `key:"autopilot.*" reload:"no"` // of a new cluster; afterwards its operator changes them
	SnapshotAgent SnapshotAgent     `key:"snapshot_agent.*" reload:"no"`

	ACL acl.Config `key:"*" reload:"no"` // but for its tokens

	// DNS holds the zones, recursors and all of dns_config. Addrs and Datacenter
	// are filled in by [Config.DNSConfig].
	DNS resolve.Config `key:"*"`

	HTTP   HTTPSettings `key:"*"`
	Limits Limits       `key:"limits.*" reload:"no"`
	UI     bool         `key:"ui" reload:"no"`     // serve /ui/
	UIDir  string       `key:"ui_dir" reload:"no"` // directory served there instead of what is built in; empty: built in

	LogLevel slog.Level `key:"log_level"`            // LevelTrace..slog.LevelError
	LogJSON  bool       `key:"log_json" reload:"no"` // JSON lines instead of text
	PidFile  string     `key:"pid_file" reload:"no"` // empty: none

	// ConsulMetrics adds series under the names that dashboards for Consul ask for.
	ConsulMetrics bool `key:"telemetry.consul_names" reload:"no"` // not Consul's

	EnableDebug bool `key:"enable_debug" reload:"no"` // profiles of the process under /debug/pprof, for this machine alone

	EnableScriptChecks      bool `key:"enable_script_checks" reload:"no"`       // script checks from everywhere, HTTP included
	EnableLocalScriptChecks bool `key:"enable_local_script_checks" reload:"no"` // script checks from config files

	// CheckUpdateInterval is how long a change of nothing but a check's output may
	// wait before it goes to the catalog. 0: at once, a log entry for each.
	CheckUpdateInterval time.Duration `key:"check_update_interval" reload:"no"`
	DiscardCheckOutput  bool          `key:"discard_check_output"` // the output of checks stays out of the catalog

	// DisableListenerWatch stops the extra probes that follow when the listening socket of a target closes or opens. Not Consul's.
	DisableListenerWatch bool `key:"disable_listener_watch" reload:"no"`

	// Guard is that of services whose definitions state none. Zero: none.
	Guard          catalog.Guard  `key:"guard.*"`
	ExternalProbes ExternalProbes `key:"external_probes.*" reload:"no"` // not Consul's
	Consul         Consul         `key:"consul.*"`                      // not Consul's

	Containers Containers `key:"containers.*" reload:"no"` // not Consul's

	LeaveOnTerm    bool `key:"leave_on_terminate" reload:"no"`      // SIGTERM leaves the cluster for good
	DrainOnLeave   bool `key:"drain_on_leave"`                      // leave only when others no longer hold answers that name this node
	SkipLeaveOnInt bool `key:"skip_leave_on_interrupt" reload:"no"` // SIGINT does not leave the cluster
	// LeaveDrainTime is how long an agent that leaves goes on answering after it
	// has told the others. 0: not at all.
	LeaveDrainTime time.Duration `key:"performance.leave_drain_time" least:"0s" reload:"no"`
	// SessionNodeGrace is how long sessions outlive the agent of their node. 0: they end when it is found dead.
	SessionNodeGrace time.Duration `key:"session_node_grace" least:"0s"`
	// WithdrawIfDataDiffers has a server leave the cluster when a majority has other data. False: it only reports that.
	WithdrawIfDataDiffers bool `key:"withdraw_if_data_differs"`
	// RPCHoldTimeout is how long a request waits for a leader before it fails. 0: not at all.
	RPCHoldTimeout time.Duration `key:"performance.rpc_hold_timeout" least:"0s" reload:"no"`

	Services []catalog.ServiceDefinition // as their owners state them: valid, ids unique, not normalised
	Checks   []catalog.CheckDefinition   // those that stand by themselves, likewise

	Watches []Watch // none twice

	DisableRemoteExec bool `key:"disable_remote_exec"` // `muster exec` runs nothing here
	// RemoteExecAllow are the commands it may run, see allowed. Empty: any.
	RemoteExecAllow []string `key:"remote_exec_allow"`

	// Waiting are the keys whose values in the files take effect when the agent starts again. Reload sets it.
	Waiting []string
	// Warnings are what the operator should know though the agent can start, a line each.
	Warnings []string
	// Skipped are the files of config directories that were not read because of their names, each with the reason.
	Skipped []string
}

// HTTPSettings are the settings of the HTTP API beside its addresses.
type HTTPSettings struct {
	// AllowedHosts are names that may stand in the Host header beside those of the
	// node itself; one that begins with a dot permits all names under it.
	AllowedHosts []string `key:"http_config.allowed_hosts"` // not Consul's
	// BlockEndpoints are beginnings of paths that are not served.
	BlockEndpoints []string `key:"http_config.block_endpoints" reload:"no"`
	// AllowWriteFrom are the networks from which anything may be written. Empty: all.
	AllowWriteFrom []netip.Prefix `key:"http_config.allow_write_http_from" reload:"no"`
	// ResponseHeaders stand in every answer.
	ResponseHeaders map[string]string `key:"http_config.response_headers" reload:"no"`
	// ConsulVersion is told as the version of agents.
	ConsulVersion string         `key:"http_config.consul_version" reload:"no"` // not Consul's
	Sockets       SocketSettings `key:"unix_sockets.*" reload:"no"`
}

// Limits bound what clients can occupy.
type Limits struct {
	// HTTPMaxConnsPerClient is the most HTTP connections of one client address. Negative: no limit.
	HTTPMaxConnsPerClient int `key:"http_max_conns_per_client"`
	// RPCMaxConnsPerClient is the most connections to the server port of one
	// address; math.MaxInt when there is no limit.
	RPCMaxConnsPerClient int `key:"rpc_max_conns_per_client"`
	// RPCHandshakeTimeout is how long a connection to the server port may take to
	// say what it is, TLS included; more than 0.
	RPCHandshakeTimeout time.Duration `key:"rpc_handshake_timeout"`
}

// consulVersion is the release of Consul whose API muster follows. Programs such as Nomad ask for a minimum.
const consulVersion = "1.22.0"

// LevelTrace is below slog's debug: for every single step.
const LevelTrace = slog.LevelDebug - 4

// DefaultConfig is the settings before any file or flag: Consul's ports and
// names. It lacks what Load finds out or insists on: name, addresses, data
// directory, role, and how signals end an agent of that role.
func DefaultConfig() Config {
	return Config{
		Datacenter:            "dc1",
		Addresses:             Addresses{ClientAddrs: loopbackOnly()},
		Ports:                 Ports{DNS: 8600, DNSTLS: -1, DNSHTTPS: -1, DNSQUIC: -1, HTTP: 8500, HTTPS: -1, Server: 8300, SerfLAN: 8301, SerfWAN: 8302},
		Gossip:                defaultGossip(),
		TLS:                   defaultTLS(),
		Raft:                  defaultRaft(),
		Autopilot:             catalog.DefaultAutopilot(),
		SnapshotAgent:         SnapshotAgent{Retain: 30},
		ACL:                   acl.DefaultConfig(),
		DNS:                   resolve.DefaultConfig(),
		HTTP:                  HTTPSettings{ConsulVersion: consulVersion, Sockets: SocketSettings{Mode: 0o600}},
		Limits:                Limits{HTTPMaxConnsPerClient: 200, RPCMaxConnsPerClient: 200, RPCHandshakeTimeout: 5 * time.Second},
		CheckUpdateInterval:   5 * time.Minute,
		ExternalProbes:        ExternalProbes{MaxTargets: defaultExternalTargets},
		Consul:                Consul{Keep: defaultKeep},
		DisableRemoteExec:     true,
		LeaveDrainTime:        5 * time.Second,
		RPCHoldTimeout:        7 * time.Second,
		WithdrawIfDataDiffers: true,
		SessionNodeGrace:      5 * time.Second,
	}
}

// DevConfig is the settings of `muster agent -dev` before any file or flag: one
// server on loopback that keeps everything in memory, with the UI.
func DevConfig() Config {
	c := DefaultConfig()
	c.DevMode, c.Server, c.Bootstrap = true, true, true
	c.SkipLeaveOnInt = true
	c.BindAddr = loopbackOnly()[0]
	c.UI = true
	return c
}
