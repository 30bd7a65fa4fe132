#!/usr/bin/env bash
# Tests that a host keeps its DNS through a typo, restarts, an upgrade and a full disk.
# run.sh runs it inside a container.
. "$(dirname "$0")/host.sh"

# The resolv.conf of each way to the agent.
declare -A ways=(
  [udp]='nameserver 127.0.0.1'
  [tcp]=$'nameserver 127.0.0.1\noptions use-vc'
  [dnsmasq]='nameserver 127.0.0.2'
  [resolved]='nameserver 127.0.0.53'
)

# undisturbed COMMAND...: runs a command while programs look up a service in every way. No lookup may fail or take more than 2 s.
undisturbed() {
  local way clients=() summary
  for way in "${!ways[@]}"; do
    echo "${ways[$way]}" >"$tmp/$way.conf"
    : >"$tmp/$way.json"
    # shellcheck disable=SC2016 # the inner shell expands it
    unshare -m sh -c 'mount --bind "$1" /etc/resolv.conf && exec python3 "$2" web.service.consul' - \
      "$tmp/$way.conf" /tests/systemd/lookups.py >>"$tmp/$way.json" &
    clients+=($!)
  done
  await_lookups
  "$@"
  await_lookups
  stop "${clients[@]}"
  for way in "${!ways[@]}"; do
    summary=$(jq -sc '{lookups: length, slowest: map(.seconds) | max, failed: map(.result | select(. != "192.0.2.80"))}' "$tmp/$way.json")
    jq -e '.failed == [] and .slowest <= 2' <<<"$summary" >/dev/null || fail "$1, $way: $summary"
    echo "ok: $1, $way: $summary"
  done
}
await_lookups() {
  local way
  for way in "${!ways[@]}"; do
    await 30 "lookups over $way" has_lines "$tmp/$way.json" $(($(wc -l <"$tmp/$way.json") + 25))
  done
}
has_lines() { [ "$(wc -l <"$1")" -ge "$2" ]; }

service_file() { # NAME JSON-MEMBERS
  echo "{\"service\": {\"name\": \"$1\", $2}}" >"/etc/muster.d/$1.json"
  chmod 0644 "/etc/muster.d/$1.json"
}
web='"address": "192.0.2.80", "check": {"tcp": "127.0.0.2:53", "interval": "1s"}'
query() { dig @127.0.0.1 +short +tries=1 +time=5 "$1.service.consul" "${@:2}"; }
# finding CHECK: prints the level of a finding. doctor may fail because of any finding, but it must print a report.
finding() { { muster doctor -format json || true; } | jq -nr --arg check "$1" 'input[] | select(.Check == $check).Level'; }

step 'an agent on port 53, behind dnsmasq and systemd-resolved'
mkdir /var/lib/muster
mount -t tmpfs -o size=128m tmpfs /var/lib/muster
dpkg -i /packages/new/*.deb >/dev/null
settings='"ports": {"dns": 53}, "log_file": "/var/log/muster/agent.log"'
configure "$settings"
service_file web "$web"
service_file db '"address": "192.0.2.81"'
systemd-run -q --unit forwarder dnsmasq -k --no-resolv --bind-interfaces --listen-address 127.0.0.2 --server /consul/127.0.0.1
systemctl enable --now muster 2>/dev/null
muster resolver apply -with resolved >/dev/null
is 192.0.2.80 query web
has 'listening' /var/log/muster/agent.log || fail 'log_file is not written'

step 'restarts'
restart() { for _ in 1 2 3 4 5; do systemctl restart muster && await_lookups; done; }
undisturbed restart

step 'a typo in a service file'
typo() {
  service_file web "$web, \"prot\": 80"
  ! systemctl reload muster 2>/dev/null || fail 'the reload accepted the typo'
  systemctl restart muster
}
undisturbed typo
service_file web "$web"
systemctl reload muster

step 'wrong settings fail the restart, and the agent returns with the last accepted ones'
restart_into_mistake() {
  ! systemctl restart muster 2>/dev/null || fail "the restart has not failed: $1"
  is 192.0.2.80 query web
  await_match 30 'the status names the file' '*/etc/muster.d/site.json*' systemctl show -P StatusText muster
  is FAIL finding reload

  configure "$settings"
  systemctl reload muster
  is ok finding reload
}
configure '"ports": {"dsn": 53}'
restart_into_mistake 'a typo'
: >/etc/muster.d/site.json
restart_into_mistake 'an emptied file'
configure '"ports": {"dns": 53}, "addresses": {"dns": "127.0.0.1 127.0.0.2"}'
restart_into_mistake 'the port of dnsmasq'

step 'a reinstallation'
reinstall() {
  local before
  before=$(systemctl show -P MainPID muster)
  dpkg -i /packages/new/*.deb >/dev/null
  [ "$(systemctl show -P MainPID muster)" != "$before" ] || fail 'the package did not restart the agent'
}
undisturbed reinstall

step 'a crash loses no query that waits'
crash_agent() {
  local pid
  pid=$(systemctl show -P MainPID muster)
  kill -STOP "$pid"
  query web >"$tmp/waiting" &
  await 30 'a query waits' has_waiting_query
  kill -KILL "$pid"
  wait $! || true
  [ "$(<"$tmp/waiting")" = 192.0.2.80 ] || fail "the query got: $(<"$tmp/waiting")"
}
has_waiting_query() { ss -Hlnu src 127.0.0.1:53 | awk '$2 > 0 {found = 1} END {exit !found}'; }
crash_agent

step 'a full disk'
full_disk() {
  cat /dev/zero >/var/lib/muster/filler 2>/dev/null || true
  muster maint -enable -service db 2>"$tmp/warning" >/dev/null
  has 'may undo' "$tmp/warning" || fail 'maintenance that is not saved gives no warning'
  is NXDOMAIN response query db
  is FAIL finding unsaved
  rm /var/lib/muster/filler
  is '' finding unsaved
  cat /dev/zero >/var/lib/muster/filler 2>/dev/null || true
  systemctl restart muster
  is NXDOMAIN response query db
  rm /var/lib/muster/filler
}
undisturbed full_disk

step 'a changed address'
configure "$settings"', "addresses": {"dns": "127.0.0.1 127.0.0.3"}'
add_address() { systemctl restart muster; }
undisturbed add_address
is 192.0.2.80 dig @127.0.0.3 +short web.service.consul
configure '"ports": {"dns": 8600}'
systemctl restart muster
await 5 'the old port is closed' port_is_free
configure '"ports": {"dns": 8600}, "addresses": {"dns": "0.0.0.0"}' # the stored socket of 127.0.0.1 is in the way
systemctl restart muster
is 192.0.2.80 dig_at 127.0.0.4 web.service.consul

step 'the socket unit'
systemctl stop muster
configure '"ports": {"dns": 8600}'
systemctl enable muster-dns.socket 2>/dev/null
systemctl start muster
is 192.0.2.80 query web
cp --remove-destination "$tmp/udp.conf" /etc/resolv.conf
is FAIL finding recursors
muster resolver plan -format json >"$tmp/plan" || true # it has manual steps
jq -e '.Resolver == "resolvconf" and (.Steps | all(contains("port 53") | not))' "$tmp/plan" >/dev/null || fail "resolver plan: $(<"$tmp/plan")"
echo 'lookups passed'
