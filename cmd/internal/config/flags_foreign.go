package config

// ForeignFlag is a Consul agent flag whose key muster ignores or refuses. The flag is treated like the key.
type ForeignFlag struct {
	Name, Key string // with an empty Key, the flag is just ignored
	Switch    bool   // takes no value
}

// ForeignFlags are the Consul flags that muster lacks. Existing compose files and systemd units have them.
var ForeignFlags = []ForeignFlag{
	{"auto-reload-config", "auto_reload_config", true},
	{"check_output_max_size", "check_output_max_size", false},
	{"config-format", "", false}, // the format is detected from the content
	{"default-query-time", "default_query_time", false},
	{"disable-host-node-id", "disable_host_node_id", true},
	{"grpc-port", "ports.grpc", false},
	{"grpc-tls-port", "ports.grpc_tls", false},
	{"log-file", "log_file", false},
	{"log-rotate-bytes", "log_rotate_bytes", false},
	{"log-rotate-duration", "log_rotate_duration", false},
	{"log-rotate-max-files", "log_rotate_max_files", false},
	{"max-query-time", "max_query_time", false},
	{"non-voting-server", "non_voting_server", true},
	{"primary-gateway", "primary_gateways", false},
	{"protocol", "protocol", false},
	{"read-replica", "read_replica", true},
	{"segment", "segment", false},
	{"serf-lan-allowed-cidrs", "serf_lan_allowed_cidrs", false},
	{"serf-wan-allowed-cidrs", "serf_wan_allowed_cidrs", false},
	{"syslog", "enable_syslog", true},
	{"ui-content-path", "ui_config.content_path", false},
}
