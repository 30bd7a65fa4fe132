# shellcheck shell=bash disable=SC2034 # read by the scripts that source this
# Starts one muster server with ACLs, for the scripts beside this one. They find its HTTP API at $http, and all of tools.sh.
# shellcheck source=tools.sh disable=SC1091,SC2154
. ./tools.sh
packages curl:curl jq:jq
http=$net.1:8500
echo '{"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root", "agent": "root"}}}' >"$dir/acl.json"
# manage METHOD PATH [BODY]: a request with the management token.
manage() { curl -sf -X "$1" -H 'X-Consul-Token: root' ${3:+--data "$3"} "http://$http/v1/$2"; }
# token NAME RULES: prints the secret of a new token with these rules.
token() {
  manage PUT acl/policy "$(jq -nc --arg name "$1" --arg rules "$2" '{Name: $name, Rules: $rules}')" >/dev/null
  manage PUT acl/token "{\"Policies\": [{\"Name\": \"$1\"}]}" | jq -r .SecretID
}
"$MUSTER" agent -server -bootstrap -node compat -bind "$net.1" -client "$net.1" -data-dir "$dir/muster" -config-file "$dir/acl.json" >"$dir/muster.log" 2>&1 &
also $!
has_leader() { manage GET 'health/service/consul?passing' | grep '"serfHealth"' >/dev/null; }
until_ok 'muster leads' 30 has_leader
