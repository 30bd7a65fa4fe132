# shellcheck shell=bash disable=SC2034 # read by the scripts that source this
# Starts one muster server, for the scripts beside this one. They find its HTTP API at $http and its DNS at $dns
# (host:port), and all of tools.sh.
# shellcheck source=tools.sh disable=SC1091,SC2154
. ./tools.sh
http=$net.1:8500 dns=$net.1:8600
register() { curl -sf -X PUT --data "$1" "http://$http/v1/agent/service/register"; }
"$MUSTER" agent -server -bootstrap -node compat -bind "$net.1" -client "$net.1" -data-dir "$dir/muster" >"$dir/muster.log" 2>&1 &
also $!
has_leader() { [ "$(curl -sf "http://$http/v1/health/service/consul?passing" | grep -c '"serfHealth"')" = 1 ]; }
until_ok 'muster leads' 30 has_leader
