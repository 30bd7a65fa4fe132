#!/bin/bash
# Records consul.snap and data-dir with a real Consul. It uses the default ports, so run it in a network namespace.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
export CONSUL_HTTP_TOKEN=11111111-0000-4000-8000-000000000001
app=22222222-0000-4000-8000-000000000002
send() { curl -sSf -o /dev/null -X "$1" -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" --data-binary "$3" "http://127.0.0.1:8500/v1/$2"; }
get() { curl -sSf -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" "http://127.0.0.1:8500/v1/$1"; }

consul agent -server -bootstrap -bind 127.0.0.1 -node old -data-dir "$work" -enable-script-checks -log-level err \
	-hcl "acl { enabled = true, default_policy = \"deny\", enable_token_persistence = true, tokens { master = \"$CONSUL_HTTP_TOKEN\" } }" \
	-hcl "service { name = \"file\", token = \"$CONSUL_HTTP_TOKEN\", check { ttl = \"87600h\" } }" &
pid=$!
trap 'kill $pid 2>/dev/null; rm -r "$work"' EXIT
until send PUT kv/app/color blue 2>/dev/null; do sleep 1; done

send PUT 'kv/app/flagged?flags=18446744073709551615' x
send PUT kv/app/empty/ ''
send PUT 'kv/app/caf%E9' $'\xff\xfe'
send PUT session/create '{"Name": "holder", "Checks": []}'
session=$(get session/list | jq -r '.[0].ID')
send PUT "kv/locks/kept?acquire=$session" leader
send POST query "{\"Name\": \"of-session\", \"Session\": \"$session\", \"Service\": {\"Service\": \"web\"}}"
send PUT session/create '{"Name": "ephemeral", "Checks": [], "Behavior": "delete"}'
send PUT "kv/locks/ephemeral?acquire=$(get session/list | jq -r '.[] | select(.Name == "ephemeral").ID')" member

send PUT acl/policy '{"Name": "app", "Description": "the shop", "Datacenters": ["dc1"], "Rules": "key_prefix \"app/\" { policy = \"write\" }\nservice_prefix \"\" { policy = \"write\" }"}'
send PUT acl/policy '{"Name": "discover", "Rules": "service_prefix \"\" { policy = \"read\" }\nnode_prefix \"\" { policy = \"read\" }"}'
send PUT acl/policy '{"Name": "misspelt", "Rules": "key_prefx \"app/\" { policy = \"deny\" }"}'
send PUT acl/policy '{"Name": "deleted"}'
send PUT acl/role '{"Name": "staff", "Policies": [{"Name": "app"}], "ServiceIdentities": [{"ServiceName": "web"}]}'
send PUT acl/token "{\"Description\": \"app\", \"SecretID\": \"$app\", \"Roles\": [{\"Name\": \"staff\"}], \"Policies\": [{\"Name\": \"deleted\"}]}"
send PUT acl/token '{"Description": "misspelt", "Policies": [{"Name": "misspelt"}]}'
send PUT acl/token '{"Description": "one day", "Local": true, "ExpirationTTL": "24h"}'
send PUT acl/token/00000000-0000-0000-0000-000000000002 '{"Description": "Anonymous Token", "Policies": [{"Name": "discover"}]}'
send PUT acl/create '{"Name": "legacy", "Type": "client", "Rules": "key \"\" { policy = \"read\" }"}'
send DELETE "acl/policy/$(get acl/policies | jq -r '.[] | select(.Name == "deleted").ID')" ''

send POST query "{\"Name\": \"nearest-db\", \"Token\": \"$app\", \"Service\": {\"Service\": \"db\", \"Near\": \"_agent\", \"Failover\": {\"NearestN\": 2}}, \"DNS\": {\"TTL\": \"5s\"}}"
send POST query '{"Name": "healthy-db", "Service": {"Service": "db", "OnlyPassing": true}}'
# shellcheck disable=SC2016
send POST query '{"Name": "geo-", "Template": {"Type": "name_prefix_match", "RemoveEmptyTags": true}, "Service": {"Service": "${name.suffix}"}}'
send PUT config '{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}'

send PUT catalog/register '{"Node": "rds", "ID": "33333333-0000-4000-8000-000000000003", "Address": "192.0.2.7", "NodeMeta": {"external-node": "true"},
	"Service": {"ID": "db-1", "Service": "db", "Port": 5432, "Tags": ["primary"], "Meta": {"v": "16"}, "Weights": {"Passing": 5, "Warning": 1}},
	"Checks": [{"CheckID": "db-tcp", "Name": "db", "ServiceID": "db-1", "Status": "passing", "Definition": {"TCP": "127.0.0.1:5432", "Interval": "10s", "Timeout": "2s"}}]}'
send PUT catalog/register '{"Node": "dead", "Address": "192.0.2.8", "Service": {"Service": "db", "Port": 5432}, "Check": {"Name": "ping", "Status": "critical", "Output": "no reply"}}'
send PUT catalog/register '{"Node": "vm-muster", "Address": "192.0.2.9", "NodeMeta": {"muster-copy": "ab", "external-source": "muster"}, "Service": {"Service": "copy"}}'

send PUT agent/token/agent "{\"Token\": \"$CONSUL_HTTP_TOKEN\"}"
CONSUL_HTTP_TOKEN=$app send PUT agent/service/register '{"ID": "web-1", "Name": "web", "Port": 8080, "Tags": ["v1"], "Meta": {"a": "b"}, "Checks": [
	{"HTTP": "http://127.0.0.1:8080/health", "Header": {"X-A": ["1"]}, "Interval": "10s", "DeregisterCriticalServiceAfter": "1h"},
	{"CheckID": "beat", "Name": "heartbeat", "Notes": "from the program", "TTL": "87600h"}]}'
send PUT agent/check/pass/beat?note=fine ''
send PUT agent/check/pass/service:file ''
send PUT agent/check/register '{"ID": "file-tcp", "Name": "port", "ServiceID": "file", "TCP": "127.0.0.1:9", "Interval": "10s"}'
send PUT agent/service/register '{"Name": "job", "Check": {"Args": ["true"], "Interval": "10s"}}'
send PUT agent/service/register '{"Name": "late", "Check": {"TTL": "1s", "Status": "passing"}}'
send PUT agent/check/pass/service:late ''
send PUT agent/service/register '{"Name": "parked"}'
send PUT 'agent/service/maintenance/parked?enable=true&reason=repair' ''
send PUT agent/check/register '{"Name": "disk", "TTL": "30s"}'
sleep 3

rm -rf "$here/consul.snap" "$here/data-dir"
consul snapshot save "$here/consul.snap"
kill $pid
wait $pid || true
mkdir "$here/data-dir"
cp -r "$work"/{services,checks,node-id,acl-tokens.json} "$here/data-dir"
