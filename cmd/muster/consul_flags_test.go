package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

// sharedFlags expands the groups of flags that many of Consul's commands have.
var sharedFlags = strings.NewReplacer(
	"CLIENT", "ca-file ca-path client-cert client-key http-addr tls-server-name token token-file",
	"SERVER", "datacenter stale",
	"NAMESPACE", "namespace=default !namespace",
	"PARTITION", "partition=default !partition",
)

// flagsOfConsul lists the flags of Consul 1.22 for each command that muster has. A "!" marks those that are refused.
var flagsOfConsul = []struct{ command, flags string }{
	{"acl auth-method create", `CLIENT SERVER NAMESPACE PARTITION config description display-name format=json
		!kubernetes-ca-cert !kubernetes-host !kubernetes-service-account-jwt max-token-ttl meta
		name token-locality type`},
	{"acl auth-method delete", `CLIENT SERVER NAMESPACE PARTITION name`},
	{"acl auth-method list", `CLIENT SERVER NAMESPACE PARTITION format=json meta`},
	{"acl auth-method read", `CLIENT SERVER NAMESPACE PARTITION format=json meta name`},
	{"acl auth-method update", `CLIENT SERVER NAMESPACE PARTITION config description display-name format=json
		!kubernetes-ca-cert !kubernetes-host !kubernetes-service-account-jwt max-token-ttl meta
		name no-merge token-locality`},
	{"acl binding-rule create", `CLIENT SERVER NAMESPACE PARTITION bind-name bind-type bind-vars description format=json
		meta method selector`},
	{"acl binding-rule delete", `CLIENT SERVER NAMESPACE PARTITION id`},
	{"acl binding-rule list", `CLIENT SERVER NAMESPACE PARTITION format=json meta method`},
	{"acl binding-rule read", `CLIENT SERVER NAMESPACE PARTITION format=json id meta`},
	{"acl binding-rule update", `CLIENT SERVER NAMESPACE PARTITION bind-name bind-type bind-vars description format=json id
		meta no-merge selector`},
	{"acl bootstrap", `CLIENT SERVER format=json`},
	{"acl policy create", `CLIENT SERVER NAMESPACE PARTITION description format=json meta name rules valid-datacenter`},
	{"acl policy delete", `CLIENT SERVER NAMESPACE PARTITION id name`},
	{"acl policy list", `CLIENT SERVER NAMESPACE PARTITION format=json meta`},
	{"acl policy read", `CLIENT SERVER NAMESPACE PARTITION format=json id meta name`},
	{"acl policy update", `CLIENT SERVER NAMESPACE PARTITION description format=json id meta name no-merge rules
		valid-datacenter`},
	{"acl role create", `CLIENT SERVER NAMESPACE PARTITION description format=json meta name node-identity
		policy-id policy-name service-identity templated-policy !templated-policy-file var`},
	{"acl role delete", `CLIENT SERVER NAMESPACE PARTITION id name`},
	{"acl role list", `CLIENT SERVER NAMESPACE PARTITION format=json meta`},
	{"acl role read", `CLIENT SERVER NAMESPACE PARTITION format=json id meta name`},
	{"acl role update", `CLIENT SERVER NAMESPACE PARTITION append-templated-policy !append-templated-policy-file
		description format=json id meta name no-merge node-identity policy-id policy-name
		replace-templated-policy !replace-templated-policy-file service-identity var`},
	{"acl set-agent-token", `CLIENT SERVER`},
	{"acl templated-policy list", `CLIENT SERVER NAMESPACE PARTITION format=json`},
	{"acl templated-policy preview", `CLIENT SERVER NAMESPACE PARTITION !file format=json name var`},
	{"acl templated-policy read", `CLIENT SERVER NAMESPACE PARTITION format=json meta name`},
	{"acl token clone", `CLIENT SERVER NAMESPACE PARTITION accessor-id description format=json id`},
	{"acl token create", `CLIENT SERVER NAMESPACE PARTITION accessor description expires-ttl format=json local meta
		node-identity policy-id policy-name role-id role-name secret service-identity
		templated-policy !templated-policy-file var`},
	{"acl token delete", `CLIENT SERVER NAMESPACE PARTITION accessor-id id`},
	{"acl token list", `CLIENT SERVER NAMESPACE PARTITION format=json meta`},
	{"acl token read", `CLIENT SERVER NAMESPACE PARTITION accessor-id expanded format=json id meta self`},
	{"acl token update", `CLIENT SERVER NAMESPACE PARTITION accessor-id append-node-identity append-policy-id
		append-policy-name append-role-id append-role-name append-service-identity
		append-templated-policy !append-templated-policy-file description format=json id
		merge-node-identities merge-policies merge-roles merge-service-identities meta
		node-identity policy-id policy-name replace-templated-policy
		!replace-templated-policy-file role-id role-name service-identity var`},
	{"agent", `advertise advertise-wan allow-write-http-from alt-domain auto-reload-config bind bootstrap
		bootstrap-expect check_output_max_size client config-dir config-file config-format
		data-dir datacenter default-query-time dev disable-host-node-id disable-keyring-file
		dns-port domain enable-local-script-checks enable-script-checks encrypt grpc-port
		grpc-tls-port hcl http-port https-port join join-wan log-file log-json log-level
		log-rotate-bytes log-rotate-duration log-rotate-max-files max-query-time node node-id
		node-meta non-voting-server pid-file primary-gateway protocol raft-protocol read-replica
		recursor rejoin retry-interval retry-interval-wan retry-join retry-join-wan retry-max
		retry-max-wan segment serf-lan-allowed-cidrs serf-lan-bind serf-lan-port
		serf-wan-allowed-cidrs serf-wan-bind serf-wan-port server server-port syslog ui
		ui-content-path ui-dir`},
	{"catalog datacenters", `CLIENT SERVER`},
	{"catalog nodes", `CLIENT SERVER PARTITION detailed filter near node-meta service`},
	{"catalog services", `CLIENT SERVER NAMESPACE PARTITION node node-meta tags`},
	{"debug", `CLIENT archive !archive=false capture duration interval output !since`},
	{"event", `CLIENT name node service tag`},
	{"exec", `CLIENT SERVER node prefix service shell tag verbose wait wait-repl`},
	{"force-leave", `CLIENT PARTITION prune wan`},
	{"info", `CLIENT`},
	{"join", `CLIENT PARTITION wan`},
	{"keyring", `CLIENT install list list-primary local-only relay-factor remove use`},
	{"kv delete", `CLIENT SERVER NAMESPACE PARTITION cas modify-index recurse`},
	{"kv export", `CLIENT SERVER NAMESPACE PARTITION`},
	{"kv get", `CLIENT SERVER NAMESPACE PARTITION base64 detailed keys recurse separator`},
	{"kv import", `CLIENT SERVER NAMESPACE PARTITION prefix`},
	{"kv put", `CLIENT SERVER NAMESPACE PARTITION acquire base64 cas flags modify-index release session`},
	{"leave", `CLIENT`},
	{"lock", `CLIENT SERVER child-exit-code monitor-retry n name pass-stdin shell timeout try verbose`},
	{"login", `CLIENT SERVER NAMESPACE PARTITION !aws-access-key-id !aws-auto-bearer-token
		!aws-include-entity !aws-region !aws-secret-access-key !aws-server-id-header-value
		!aws-session-token !aws-sts-endpoint bearer-token-file meta method token-sink-file type`},
	{"logout", `CLIENT SERVER`},
	{"maint", `CLIENT disable enable reason service`},
	{"members", `CLIENT PARTITION detailed filter segment=_all !segment status wan`},
	{"monitor", `CLIENT log-json log-level=err`},
	{"operator autopilot get-config", `CLIENT SERVER`},
	{"operator autopilot set-config", `CLIENT SERVER cleanup-dead-servers disable-upgrade-migration
		!disable-upgrade-migration=false last-contact-threshold max-trailing-logs min-quorum
		!redundancy-zone-tag server-stabilization-time !upgrade-version-tag`},
	{"operator autopilot state", `CLIENT SERVER format=json`},
	{"operator raft list-peers", `CLIENT SERVER`},
	{"operator raft remove-peer", `CLIENT SERVER address id`},
	{"operator raft transfer-leader", `CLIENT SERVER id`},
	{"operator usage instances", `CLIENT SERVER all-datacenters !billable !connect`},
	{"reload", `CLIENT`},
	{"rtt", `CLIENT wan`},
	{"services deregister", `CLIENT SERVER NAMESPACE PARTITION id`},
	{"services register", `CLIENT SERVER NAMESPACE PARTITION address id !kind meta name port !socket tag
		tagged-address`},
	{"snapshot inspect", `format=json kvdepth kvdetails kvfilter`},
	{"snapshot restore", `CLIENT SERVER`},
	{"snapshot save", `CLIENT SERVER !append-filename`},
	{"tls ca create", `additional-name-constraint !cluster-id common-name days domain name-constraint`},
	{"tls cert create", `additional-dnsname additional-ipaddress ca cli client days dc domain key node server`},
	{"validate", `config-format quiet`},
	{"version", `format=json`},
	{"watch", `CLIENT SERVER filter key name passingonly prefix service shell state tag type`},
}

func TestFlagsOfConsul(t *testing.T) {
	t.Parallel()

	// Some commands ask their agent whether it is in the datacenter that the flag names.
	agent := consoletest.NewAgent(t, map[string]string{"GET /v1/catalog/datacenters": `200 ["1"]`})
	env := map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}

	for _, row := range flagsOfConsul {
		path := strings.Fields(row.command)
		command := commandAt(commands(&console.Console{}), path)
		onlyParses := console.Program{Commands: func(con *console.Console) []*cli.Command {
			all := commands(con)
			commandAt(all, path).Action = func(*cli.Context) error { return nil }
			return all
		}}

		for word := range strings.FieldsSeq(sharedFlags.Replace(row.flags)) {
			flag, refused := strings.CutPrefix(word, "!")
			name, _, hasValue := strings.Cut(flag, "=")
			if !hasValue {
				flag += "=" + sampleValue(command, name)
			}

			_, stderr, code := consoletest.Run(t, onlyParses, "", env, strings.Fields(row.command+" -"+flag)...)
			explained := code == 2 && strings.HasPrefix(stderr, "Error: -"+name+": ")
			if refused && !explained {
				t.Errorf("%s -%s is not refused with a reason: exit code %d, %s", row.command, flag, code, stderr)
			}
			if !refused && code != 0 {
				t.Errorf("%s -%s is refused: %s", row.command, flag, stderr)
			}
		}
	}
}

func commandAt(all []*cli.Command, path []string) *cli.Command {
	command := &cli.Command{Subcommands: all}
	for _, name := range path {
		command = command.Command(name)
	}
	return command
}

// sampleValue returns a value that the type of a flag allows.
func sampleValue(command *cli.Command, name string) string {
	for _, f := range command.Flags {
		if _, isDuration := f.(*cli.DurationFlag); isDuration && slices.Contains(f.Names(), name) {
			return "1s"
		}
	}
	return "1"
}
