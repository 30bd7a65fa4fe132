# shellcheck shell=bash disable=SC2154 # uses lib.sh and hosts.sh
# Queries, writes, locks and watches at each host whose agent runs. The service ticks has no agent, so it is always in
# DNS. Its port counts the rounds of writes, which wakes the watches.

# start_load HOST...: the first host holds a lock throughout.
start_load() {
  local host
  loaded=("$@") loops=()
  tick "$1" 1
  holder=$(write_json "$1" /v1/session/create '{}' | jq -r .ID)
  rival=$(write_json "$1" /v1/session/create '{"NodeChecks": []}' | jq -r .ID)
  is true write_json "$1" "/v1/kv/lock?acquire=$holder" ''
  for host; do
    is 192.0.2.100 query "$host" ticks.service
    echo 0 >"$work/$host.index"
    repeat watches "$host" &
    loops+=($!)
  done
  repeat queries "$@" &
  loops+=($!)
  repeat writes "$@" &
  loops+=($!)
}

# repeat FUNCTION HOST...: calls FUNCTION HOST ROUND. A failure counts unless that host's agent was stopped meanwhile.
repeat() {
  local host run output round=1
  until [ -e "$work/done" ]; do
    for host in "${@:2}"; do
      sleep 0.1
      run=$(<"$work/$host.up") round=$((round + 1))
      [ -n "$run" ] || continue
      if output=$("$1" "$host" $round 2>&1); then
        echo "$host/$round" >>"$work/$1"
      elif [ "$run" = "$(<"$work/$host.up")" ]; then
        echo "$(date +%T) $1 at $host: $output" >>"$tmp/faults.log"
      fi
    done
  done
}

# gives WANT COMMAND...
gives() {
  local output
  output=$("${@:2}") && [ "$output" = "$1" ] && return
  echo "${*:2}: got '$output', want '$1'"
  return 1
}

tick() {
  gives true write_json "$1" /v1/catalog/register \
    "{\"Node\": \"outside\", \"Address\": \"192.0.2.100\", \"Service\": {\"Service\": \"ticks\", \"Port\": $2}}"
}

queries() { gives 192.0.2.100 query "$1" ticks.service; }

writes() {
  gives true write_json "$1" "/v1/kv/load/$1/$2?acquire=$rival" '' &&
    gives "$rival" read_json "$1" "/v1/kv/load/$1/$2" '.[0].Session' &&
    gives false write_json "$1" "/v1/kv/lock?acquire=$rival" '' &&
    tick "$@"
}

watches() {
  local was now
  was=$(<"$work/$1.index")
  now=$(index_of "$1" "/v1/health/service/ticks?index=$was&wait=10s") || return
  echo "$now" >"$work/$1.index"
  echo "the index went from $was to $now"
  sleep 0.3
  [ "$now" -ge "$was" ]
}

# await_load: waits until each host has served each kind of load once more.
await_load() {
  local kind host
  local -A before
  for kind in queries writes watches; do
    touch "$work/$kind"
    before[$kind]=$(wc -l <"$work/$kind")
  done
  for kind in "${!before[@]}"; do
    for host in "${loaded[@]}"; do await 60 "$kind at $host" served "$kind" "$host" "${before[$kind]}"; done
  done
}
served() { tail -n "+$(($3 + 1))" "$work/$1" | has "^$2/"; }

# pause_load lets no new round start, so that the zone and the log show only other changes. resume_load ends that.
pause_load() {
  local host
  for host in "${loaded[@]}"; do : >"$work/$host.up"; done
}
resume_load() {
  local host
  for host in "${loaded[@]}"; do echo "${pid[$host]}" >"$work/$host.up"; done
}

# stop_load: fails if a request has failed, or if a write or the lock is lost.
stop_load() {
  await_load
  touch "$work/done"
  wait "${loops[-1]}"
  tick "${loaded[0]}" 1 # ends the watches
  wait "${loops[@]::${#loops[@]}-1}"
  [ ! -s "$tmp/faults.log" ] || fail "$(wc -l <"$tmp/faults.log") requests have failed"
  is "$holder" read_json "${loaded[0]}" '/v1/kv/lock?consistent' '.[0].Session'
  read_json "${loaded[0]}" '/v1/kv/load/?keys&consistent' '.[] | ltrimstr("load/")' >"$work/stored"
  has_no -vxFf "$work/stored" "$work/writes" || fail 'these writes are lost'
  echo "ok: $(wc -l <"$work/queries") queries, $(wc -l <"$work/writes") writes, $(wc -l <"$work/watches") wake-ups"
}
