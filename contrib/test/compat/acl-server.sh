# shellcheck shell=bash disable=SC2034 # the scripts that source this read its variables
# Starts one server with ACLs. Its HTTP API is at $http.
. "$(dirname "$0")/setup.sh"
http=$net.1:8500
echo '{"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root", "agent": "root"}}}' >"$tmp/acl.json"
# manage METHOD PATH [BODY]: sends a request with the management token.
manage() { curl -sf -X "$1" -H 'X-Consul-Token: root' ${3:+--data "$3"} "http://$http/v1/$2"; }
# token NAME RULES: prints the secret of a new token with these rules.
token() {
  manage PUT acl/policy "$(jq -nc --arg name "$1" --arg rules "$2" '{Name: $name, Rules: $rules}')" >/dev/null
  manage PUT acl/token "{\"Policies\": [{\"Name\": \"$1\"}]}" | jq -r .SecretID
}
has_leader() { manage GET 'health/service/consul?passing' | has '"serfHealth"'; }
start_server() {
  start_agent compat "$net.1" -server -bootstrap -config-file "$tmp/acl.json"
  server_pid=$!
  await 30 'a leader' has_leader
}
restart_server() {
  stop "$server_pid"
  start_server
}
start_server
