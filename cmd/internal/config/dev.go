package config

import (
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
)

// clusterKeys are the top-level keys that only an agent of a real cluster needs.
var clusterKeys = strings.Fields(`
	server bootstrap bootstrap_expect data_dir snapshot_agent
	retry_join retry_join_wan start_join start_join_wan serf_lan serf_wan serf_lan_bind serf_wan_bind
	advertise_addr advertise_addr_ipv4 advertise_addr_ipv6 advertise_addr_wan advertise_addr_wan_ipv4 advertise_addr_wan_ipv6
	encrypt enrolment auto_encrypt auto_config tls ca_file ca_path cert_file key_file
	verify_incoming verify_incoming_rpc verify_incoming_https verify_outgoing verify_server_hostname
	adopt_consul consul kubernetes`)

// WhyNotDev returns why an agent must not get -dev unless its operator asks for that, or "".
//
// Without -dev, such an agent is a client that has no servers, so nobody can write through it. With -dev it accepts writes
// and loses them at its end. That is right for a test. It is wrong for a host that waits for its cluster, and for
// settings under which the first stranger could run programs.
func (o LoadOptions) WhyNotDev() string {
	b := newBuilder(o)
	if fatal, _ := b.problems.Split(); len(fatal) > 0 {
		return "the configuration has a mistake"
	}

	for _, s := range b.sources {
		written := outlineOf(s.pos.File(), s.text).top
		for _, key := range clusterKeys {
			if slices.Contains(written, decode.Fold(key)) {
				return key + " is set"
			}
		}
	}

	c := &b.cfg
	limitsHTTP := c.ACL.Enabled || b.given("addresses") || b.given("http_config")
	switch {
	case !c.DisableRemoteExec:
		return "disable_remote_exec is false"
	case c.EnableScriptChecks && c.ACL.Enabled && c.ACL.Tokens.InitialManagement == "":
		return "enable_script_checks is set, and anyone could bootstrap the ACLs"
	case limitsHTTP && b.given("bind_addr"):
		return "bind_addr would open a server port, which acl, addresses and http_config do not protect"
	}
	return ""
}
