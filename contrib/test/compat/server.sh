# shellcheck shell=bash disable=SC2034 # the scripts that source this read its variables
# Starts one server. Its HTTP API is at $http and its DNS at $dns, both host:port.
. "$(dirname "$0")/setup.sh"
http=$net.1:8500 dns=$net.1:8600
register() { curl -sf -X PUT --data "$1" "http://$http/v1/agent/service/register"; }
has_leader() { curl -sf "http://$net.1:8500/v1/health/service/consul?passing" | has '"serfHealth"'; }
start_server() {
  start_agent compat "$net.1" -server -bootstrap
  server_pid=$!
  await 30 'a leader' has_leader
}
restart_server() {
  stop "$server_pid"
  start_server
}
start_server
