# shellcheck shell=bash disable=SC2034 # the scripts that source this read its variables
# Starts one server. Its HTTP API is at $http and its DNS at $dns, both host:port.
. "$(dirname "$0")/setup.sh"
http=$net.1:8500 dns=$net.1:8600
register() { curl -sf -X PUT --data "$1" "http://$http/v1/agent/service/register"; }
start_agent compat "$net.1" -server -bootstrap
has_leader() { curl -sf "http://$http/v1/health/service/consul?passing" | has '"serfHealth"'; }
await 30 'a leader' has_leader
