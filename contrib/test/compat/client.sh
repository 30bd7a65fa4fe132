# shellcheck shell=bash disable=SC2034 # the scripts that source this read its variables
# Adds a client agent to server.sh, for programs that use their host's agent. $http and $dns then refer to the client.
. "$(dirname "$0")/server.sh"
http=$net.9:8500 dns=$net.9:8600
start_client() {
  start_agent compat-client "$net.9" -retry-join "$net.1" -config-file "$tmp/stay.json"
  client=$!
  await 30 'the client agent is ready' curl -sf "http://$http/v1/health/ready"
}
restart_client() {
  stop "$client"
  start_client
}
crash_and_restart_client() {
  crash "$client"
  start_client
}
# go_install PACKAGE@VERSION: builds a program from the Go module proxy into $tmp/bin.
go_install() { GOBIN=$tmp/bin go install -buildvcs=false "$1" >"$tmp/install.log" 2>&1 || fail "go install $1"; }
start_client
