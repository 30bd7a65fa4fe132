#!/usr/bin/env bash
# Starts a local cluster to experiment with: three servers, and a client that probes a web service.
# Each agent has its own address and the default ports.
#
#   contrib/cluster/run.sh [-net 127.0.0] [-dir DIR] [-keep]
#
#   -net   the first three octets of all addresses; servers are .1, .2, .3, the client is .4
#   -dir   directory for data and logs, which a later run can reuse (default: a new directory in /tmp)
#   -keep  keep the default directory at exit
#
# Ctrl-C stops everything. It needs Linux, which has all of 127.0.0.0/8 on its loopback.
# MUSTER names a binary to use instead of a build of this tree.
set -euo pipefail
net=127.0.0 dir='' keep=''
while [ $# -gt 0 ]; do
  case $1 in
    -net) net=${2:?-net needs three octets}; shift ;;
    -dir) dir=${2:?-dir needs a directory}; keep=yes; shift ;;
    -keep) keep=yes ;;
    -h | -help | --help) sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; exit ;;
    *) echo "$0: $1 is not one of -net, -dir, -keep, -help" >&2; exit 2 ;;
  esac
  shift
done
[ -n "$dir" ] || dir=$(mktemp -d "${TMPDIR:-/tmp}/muster-cluster.XXXXXX")
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
[ -z "${MUSTER:-}" ] || MUSTER=$(realpath "$MUSTER")
cd "$(dirname "$0")/../.."

pids=()
# shellcheck disable=SC2317 # the trap calls it
stop() {
  trap - EXIT INT TERM HUP
  # SIGTERM stops these agents without making them leave the cluster.
  for pid in ${pids[@]+"${pids[@]}"}; do kill "$pid" 2>/dev/null || true; done
  for pid in ${pids[@]+"${pids[@]}"}; do wait "$pid" 2>/dev/null || true; done
  if [ -n "$keep" ]; then echo "data and logs are in $dir"; else rm -rf "$dir"; fi
}
trap stop EXIT
trap 'echo; exit 0' INT
trap 'exit 143' TERM HUP

fail() { echo "$0: $1" >&2; exit 1; }

bin=$dir/bin
mkdir -p "$bin"
CGO_ENABLED=0 go build -trimpath -o "$bin/backend" ./contrib/example/backend
if [ -n "${MUSTER:-}" ]; then
  ln -sf "$MUSTER" "$bin/muster"
else
  echo 'building muster'
  CGO_ENABLED=0 go build -trimpath -o "$bin/muster" ./cmd/muster
fi

# agent NAME ADDRESS FLAGS...: starts an agent that joins the servers. setsid shields it from the terminal's Ctrl-C.
agent() {
  local name=$1 address=$2; shift 2
  setsid "$bin/muster" agent -node "$name" -bind "$address" -client "$address" -data-dir "$dir/$name" \
    -pid-file "$dir/$name.pid" -retry-join "$net.1" -retry-join "$net.2" -retry-join "$net.3" "$@" >>"$dir/$name.log" 2>&1 &
  pids+=($!)
}

mkdir -p "$dir/client1.d"
cat >"$dir/client1.d/web.json" <<JSON
{
  "leave_on_terminate": false, // stay a member when the script stops
  "service": {
    "name": "web",
    "port": 8080,
    "check": {"http": "http://$net.4:8080/", "interval": "1s"},
  },
}
JSON
for i in 1 2 3; do agent "server$i" "$net.$i" -server -bootstrap-expect 3; done
agent client1 "$net.4" -ui -config-dir "$dir/client1.d"
setsid "$bin/backend" "$net.4:8080" >>"$dir/web.log" 2>&1 &
pids+=($!)
web=$!

# The cluster is complete when the client answers with the service, whose probe passes.
deadline=$((SECONDS + 60))
until "$bin/muster" query -server "$net.4" -port 8600 web.service.consul >/dev/null 2>&1; do
  for i in "${!pids[@]}"; do
    kill -0 "${pids[i]}" 2>/dev/null || fail "$(tail -n 3 "$dir"/*.log)"
  done
  [ $SECONDS -lt $deadline ] || fail "no answer within 60 s: $(tail -n 3 "$dir"/*.log)"
  sleep 0.1
done

cat <<END
Three servers ($net.1 to .3) and a client ($net.4) run. Logs and data: $dir

  PATH=$bin:\$PATH; export MUSTER_HTTP_ADDR=$net.4:8500

Look up the web service by DNS on any agent or over HTTP, and have the answer explained:

  dig @$net.1 -p 8600 web.service.consul +short
  dig @$net.4 -p 8600 web.service.consul SRV +short
  curl -s 'http://$net.4:8500/v1/health/service/web?passing'
  muster why web

Look at the cluster:

  muster members
  muster operator raft list-peers
  http://$net.4:8500/ui/

Break something, then look again:

  kill $web                      # the web service: its probe fails and it leaves DNS
  kill -9 ${pids[0]}                   # server1; list-peers shows whether it is the leader
  muster kv put color blue        # works as long as two of three servers run
  muster agent -server -bootstrap-expect 3 -node server1 -bind $net.1 -client $net.1 \\
    -data-dir $dir/server1 -retry-join $net.2    # restarts server1

Ctrl-C stops everything.
END
# Killed processes are not restarted.
while :; do wait || true; sleep 1; done
