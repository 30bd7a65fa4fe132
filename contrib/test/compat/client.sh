# shellcheck shell=bash disable=SC2034 # read by the scripts that source this
# Adds a client agent to the server of server.sh, for programs that talk to the agent of their own host. $http and $dns are
# the client's from then on; restart_client ends and starts it.
# shellcheck source=server.sh disable=SC1091,SC2154
. ./server.sh
http=$net.9:8500 dns=$net.9:8600
start_client() {
  "$MUSTER" agent -node compat-client -bind "$net.9" -client "$net.9" -retry-join "$net.1" -data-dir "$dir/client" >>"$dir/client.log" 2>&1 &
  client=$!
  also $client
  until_ok 'the client agent is ready' 30 curl -sf "http://$http/v1/health/ready"
}
restart_client() {
  kill -9 "$client"
  wait "$client" 2>/dev/null || true
  start_client
}
# gotool MODULE@VERSION PACKAGE: builds a program from the Go module proxy, and sets $tool to it.
gotool() {
  GOFLAGS=-buildvcs=false GOBIN=$dir/bin go install "$1" >"$dir/install.log" 2>&1 || fail "go install $1"
  tool=$dir/bin/$2
}
start_client
