#!/usr/bin/env bash
# Measures what a machine without an agent gets from central resolvers, while each server fails in turn.
# Usage: contrib/bench/central.sh [MUSTER-BINARY]. It needs root, and takes ten minutes.
# shellcheck disable=SC2154 # site.sh sets them
. "$(dirname "$0")/../test/lib.sh"
setup "$@"
. "$repo/contrib/test/agentless/site.sh"

start_cluster
start_resolvers

resolvers+=(dnsmasq-plain own-agent)
new_host dnsmasq-plain 110
start_dnsmasq dnsmasq-plain "$(grep -v all-servers "$tmp/dnsmasq.conf")"
new_host own-agent 12
join own-agent Client
start_dnsmasq own-agent "$(<contrib/dnsmasq/consul.conf)"

moves=0
right=10.0.0.11
for resolver in "${resolvers[@]}"; do is "$right" lookup "$resolver" web >/dev/null; done

# measure SECONDS FILE-SUFFIX: asks all resolvers.
measure() {
  local resolver callers=() caller
  for resolver in "${resolvers[@]}"; do
    through "$resolver" python3 contrib/bench/central.py "$(name_at "$resolver" web)" "$right" "$1" >>"$tmp/$resolver.$2" &
    callers+=($!)
  done
  for caller in "${callers[@]}"; do wait "$caller"; done
}

report() {
  local resolver
  step "$1"
  for resolver in "${resolvers[@]}"; do
    printf '%-14s %s\n' "$resolver" "$(sort "$tmp/$resolver.results" | uniq -c | xargs)"
    rm "$tmp/$resolver.results"
  done
}

# recover SERVER: waits until the server is back. Lookups then go on, because an idle dnsmasq forgets its favourite server.
recover() {
  await_match 90 "$1 is back" '10.0.0.1 10.0.0.2 10.0.0.3' one_line dig +short "@${ip[$1]}" consul.service.consul >/dev/null
  measure 12 unused
}

cut_off_each() {
  local server
  for server in "${servers[@]}"; do
    cut_off "$server"
    sleep 4
    moves=$((moves + 1))
    right=10.1.0.$moves
    move_web "$right"
    sleep 8

    measure 15 results
    reconnect "$server"
    recover "$server"
  done
}

# A resolver suffers only if its favourite vanishes, so this takes three rounds.
measure 12 unused
for server in "${servers[@]}" "${servers[@]}" "${servers[@]}"; do
  unplug "$server"
  measure 15 results
  plug "$server"
  recover "$server"
done
report 'a server vanishes'

cut_off_each
report 'a server is cut off, and the instance moves'

give_servers stale max_stale
cut_off_each
report 'the same with max_stale'

crash "${pid[server1]}" "${pid[server2]}"
sleep 12
measure 15 results
report 'no quorum, with max_stale'
