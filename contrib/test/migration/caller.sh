# shellcheck shell=bash disable=SC2154 # a part of run.sh
# A central resolver outside the hosts, and a caller that looks up every service through it.

declare -A instance=([web]=${ip[web1]} [db]=${ip[web1]} [shop]=${ip[web1]} [cart]=${ip[web2]} [jobs]=${ip[server3]} [smtp]=192.0.2.7)
names=("${!instance[@]}")
names=("${names[@]/%/.service.consul}")

start_resolver() {
  : >"$tmp/upstreams"
  spawn resolver "${in_netns[@]}" dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv --no-hosts \
    --listen-address=127.0.0.1 --bind-interfaces --cache-size=0 --log-facility=- --servers-file="$tmp/upstreams"
  resolver=$!
  await 30 'the resolver' netns_dig @127.0.0.1 version.bind TXT CH
}

# forward_to HOST PORT adds an agent to the resolver, and forget HOST removes it.
declare -A upstream=()
forward_to() {
  upstream[$1]=$2
  reload_resolver
}
forget() {
  unset "upstream[$1]"
  reload_resolver
}

# resolve_at PORT HOST...
resolve_at() {
  local host
  for host in "${@:2}"; do upstream[$host]=$1; done
  reload_resolver
}

reload_resolver() {
  local host
  for host in "${!upstream[@]}"; do echo "server=/consul/${ip[$host]}#${upstream[$host]}"; done >"$tmp/upstreams"
  chmod 644 "$tmp/upstreams"
  kill -HUP "$resolver"
}

# Like a program's resolver, it tries again after a timeout.
ask() { "${in_netns[@]}" dig @127.0.0.1 +short +tries=3 +time=3 "$@"; }

# wrong_answers prints each service whose answer is not its one instance. That may be listed twice while it moves.
wrong_answers() {
  local service got answers
  answers=$(ask +noshort +noall +answer "${names[@]}") || true
  for service in "${!instance[@]}"; do
    got=$(awk -v name="$service.service.consul." '$1 == name && !seen[$5]++ { print $5 }' <<<"$answers")
    [ "$got" = "${instance[$service]}" ] || echo "$service: '$got'"
  done
}
answers_are_right() { wrong_answers | has_no .; }
await_right_answers() { wait_for 'all services are in DNS' answers_are_right; }

# Between start_caller and stop_caller, every answer must be right.
start_caller() {
  await_right_answers
  rm -f "$tmp/caller.stop"
  call_forever >"$tmp/rounds" &
  caller=$!
}
call_forever() {
  until [ -e "$tmp/caller.stop" ]; do
    echo "${SECONDS}s $(wrong_answers | paste -sd' ')"
    sleep 0.3
  done
}
stop_caller() {
  touch "$tmp/caller.stop"
  wait "$caller"
  [ -s "$tmp/rounds" ] || fail 'the caller has asked nothing'
  check_output "wrong answers in $(wc -l <"$tmp/rounds") rounds" '' matches : "$tmp/rounds"
  echo "the caller has made $(wc -l <"$tmp/rounds") rounds of lookups"
}

look_up_db() { ask db.service.consul "$@"; }

# The script check decides about its instance, under whichever agent runs it.
script_check_works() {
  on web1 sh -c 'echo 2 >/etc/db.status'
  is NXDOMAIN response look_up_db
  on web1 sh -c 'echo 0 >/etc/db.status'
  is "${ip[web1]}" look_up_db
}
