package config

import (
	"slices"
	"strings"

	"muster/catalog/acl"
	"muster/catalog/pkg/decode"
)

// formerKeys maps the folded names of keys that Consul dropped or renamed to their successors. Commands that ran in a
// shell still do.
var formerKeys = withFormerACL(map[string]decode.Former{
	"recursor":               {Key: "recursors", List: []string{}},
	"serflanbind":            {Key: "serf_lan"},
	"serfwanbind":            {Key: "serf_wan"},
	"httpapiresponseheaders": {Key: "http_config.response_headers"},
	"statsdaddr":             {Key: "telemetry.statsd_address"},
	"statsiteaddr":           {Key: "telemetry.statsite_address"},
	"statsiteprefix":         {Key: "telemetry.metrics_prefix"},
	"dogstatsdaddr":          {Key: "telemetry.dogstatsd_addr"},
	"dogstatsdtags":          {Key: "telemetry.dogstatsd_tags"},

	"telemetry.statsiteprefix": {Key: "metrics_prefix"},
	"acl.tokens.master":        {Key: "initial_management"},
	"acl.tokens.agentmaster":   {Key: "agent_recovery"},

	"check.script":  shell,
	"watch.handler": shell,
})

var shell = decode.Former{Key: "args", List: []string{"/bin/sh", "-c"}, Warning: `is "args" now, and runs as ["/bin/sh", "-c", COMMAND]`}

// withFormerACL adds the keys that Consul moved into the acl table.
func withFormerACL(keys map[string]decode.Former) map[string]decode.Former {
	for name, now := range acl.FormerKeys() {
		keys[decode.Fold(name)] = decode.Former{Key: now}
	}
	return keys
}

// former implements decode.Options.Former.
func former(key decode.ForeignKey) (decode.Former, bool) {
	folded, _ := genericPath(key.Path)
	now, known := formerKeys[folded]
	return now, known
}

// onceForeign are keys that release 46c727c knew only as Consul's, and so accepted with an empty value of any type.
// Generated files have such values. A name stands for the keys below it, too.
var onceForeign = strings.Fields(`acl.enabled acl.default_policy acl.down_policy acl.enable_key_list_policy
	acl.enable_token_persistence acl.enable_token_replication acl.policy_ttl acl.role_ttl acl.token_ttl acl.tokens
	acl_datacenter primary_datacenter auto_encrypt translate_wan_addrs http_config.response_headers
	advertise_addr_ipv4 advertise_addr_ipv6 advertise_addr_wan_ipv4 advertise_addr_wan_ipv6
	service.ports service.token check.token watch.token`)

// wasForeign implements decode.Options.Lenient.
func wasForeign(key decode.ForeignKey) bool {
	folded, _ := genericPath(key.Path)
	return slices.ContainsFunc(onceForeign, func(name string) bool {
		return strings.HasPrefix(folded+".", decode.Fold(name)+".")
	})
}
