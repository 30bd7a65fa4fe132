#!/usr/bin/env bash
# Measures HTTP writes and reads of keys at the leader, compared with etcd 3.4.
#
#   contrib/bench/kv.sh -leader [-seconds 10] [-rounds 3] [-connections 64] [-value 100] [-keys 1000] [-servers "1 3"] [-threads 1] [-json FILE]
#
# wrk writes values of -value bytes to random keys, and then reads them. It uses muster's /v1/kv with default consistency,
# and the linearizable /v3/kv/put and /v3/kv/range of etcd's gateway. Both store their data in TMPDIR. With three servers,
# requests go to the leader. Rounds alternate between the programs. Results are medians, and ratios are the medians of the
# rounds' ratios. Flushes are counted for the whole disk, so they include the machine's other work. With one wrk thread per CPU,
# p99 mostly shows how the kernel schedules wrk and the server. Absolute numbers mean little on a shared machine.
#
# Targets for one server: puts >= 1.5x etcd's, gets >= 3x etcd's, and a p99 no worse than etcd's.
#
# wrk and etcd-server are installed from Debian if missing. Everything listens in 127.77.0.0/16 (Linux only).
# MUSTER names a binary to measure instead of a build of this tree.
. "$(dirname "$0")/../../test/lib.sh"

seconds=10 rounds=3 connections=64 value=100 keys=1000 sizes='1 3' threads=1 json=/dev/null
while [ $# -gt 0 ]; do
  case $1 in
    -seconds) seconds=$2 ;;
    -rounds) rounds=$2 ;;
    -connections) connections=$2 ;;
    -value) value=$2 ;;
    -keys) keys=$2 ;;
    -servers) sizes=$2 ;;
    -threads) threads=$2 ;;
    -json) json=$2 ;;
    *) sed -n '2,/^\. /s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift 2
done
require wrk:wrk etcd:etcd-server curl:curl jq:jq column:bsdextrautils
setup ''
disk=/sys/class/block/$(basename "$(df --output=source "$tmp" | tail -n 1)")/stat

# start_muster N, start_etcd N: start N servers and set $url to the leader's.
start_muster() {
  local i join=()
  for i in $(seq "$1"); do join+=(-retry-join "127.77.1.$i"); done
  for i in $(seq "$1"); do
    start_agent "m$i" "127.77.1.$i" -server -bootstrap-expect "$1" "${join[@]}"
  done
  await 30 'muster starts' curl -sf -X PUT -d x http://127.77.1.1:8500/v1/kv/started
  url=http://$(curl -s http://127.77.1.1:8500/v1/status/leader | tr -d '"' | cut -d: -f1):8500
}
start_etcd() {
  local i cluster=''
  for i in $(seq "$1"); do cluster+=${cluster:+,}e$i=http://127.77.2.$i:2380; done
  for i in $(seq "$1"); do
    spawn "e$i" etcd --name "e$i" --data-dir "$tmp/e$i" --initial-cluster "$cluster" --logger zap --log-level error \
      --listen-client-urls "http://127.77.2.$i:2379" --advertise-client-urls "http://127.77.2.$i:2379" \
      --listen-peer-urls "http://127.77.2.$i:2380" --initial-advertise-peer-urls "http://127.77.2.$i:2380"
  done
  await 30 'etcd starts' curl -sf -d '{"key":"eA==","value":"eA=="}' http://127.77.2.1:2379/v3/kv/put
  for i in $(seq "$1"); do
    if curl -s -d '{}' "http://127.77.2.$i:2379/v3/maintenance/status" | jq -e '.leader == .header.member_id' >/dev/null; then
      url=http://127.77.2.$i:2379
    fi
  done
}

flushes() { awk '{print $16}' "$disk"; }

# load SERVER PUT|GET: prints {"rate":, "p50":, "p99":, "errors":, "flushes":}; latencies in ms, the others per second.
load() {
  local before after out
  before=$(flushes)
  out=$(SERVER=$1 VERB=$2 VALUE=$value KEYS=$keys wrk -t "$threads" -c "$connections" -d "${seconds}s" -s contrib/bench/kv/kv.lua "$url" | tail -n 1)
  after=$(flushes)
  jq -c ".flushes = ($after - $before) / $seconds" <<<"$out"
}

for servers in $sizes; do
  for round in $(seq "$rounds"); do
    for server in etcd muster; do
      "start_$server" "$servers"
      for verb in PUT GET; do
        got=$(load "$server" "$verb")
        echo "$servers server(s), round $round: $server $verb $got" >&2
        jq -c --arg server "$server" --arg verb "$verb" ". + {servers: $servers, round: $round, server: \$server, verb: \$verb}" <<<"$got" >>"$tmp/results"
      done
      stop_all
      rm -rf "$tmp"/m[0-9]* "$tmp"/e[0-9]*
    done
  done
done

echo "machine: $(nproc) x $(sed -n 's/^model name.*: //p' /proc/cpuinfo | sed -n 1p), $(uname -sr), $("$MUSTER" version | sed -n 1p), $(etcd --version | sed -n 1p), load average $(cut -d' ' -f1-3 /proc/loadavg)"
jq -s -f contrib/bench/kv/table.jq "$tmp/results" >"$tmp/table"
cp "$tmp/table" "$json"
{
  echo 'servers verb server requests/s p50(ms) p99(ms) errors/s flushes/s requests_x_etcd p99_x_etcd'
  jq -r '.[] | [.servers, .verb, .server, .rate, .p50, .p99, .errors, .flushes, .of_etcd, .p99_of_etcd] | map(if type == "number" then . * 100 | round / 100 else . end | tostring) | join(" ")' "$tmp/table"
} | column -t
jq -r '.[] | select(.servers == 1 and .server == "muster") | . as $m
  | {PUT: 1.5, GET: 3}[.verb] as $want
  | (if .of_etcd >= $want then "reached" else "missed" end) + ": \(.verb) \(.of_etcd * 100 | round / 100)x etcd, wanted >= \($want)",
    (if .p99_of_etcd <= 1 then "reached" else "missed" end) + ": \(.verb) p99 \(.p99_of_etcd * 100 | round / 100)x etcd, wanted <= 1"' "$tmp/table"
