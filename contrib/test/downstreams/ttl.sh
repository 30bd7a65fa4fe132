# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# The settings that use/resolver.md says to remove. With each, a resolver keeps a dead instance. Without it, it does not.

test_cache_settings() {
  local server=127.0.0.1 port
  keeps_dead_instance unbound 'cache-min-ttl: 60' 1
  keeps_dead_instance dnsmasq min-cache-ttl=60 1
  keeps_dead_instance dnsmasq use-stale-cache 0
}

# keeps_dead_instance RESOLVER SETTING WARNINGS: WARNINGS is how many "muster resolver check" has about the TTL.
keeps_dead_instance() {
  who="$1 with $2"
  expect 'is in the manual' 1 grep -c "^| $1 | \`${2%%[:=]*}\` |" contrib/docs/use/resolver.md
  replace_instance_behind "$1" "$2"
  expect 'keeps the dead instance' 'NOERROR 10.77.4.1' answer moved.service.consul
  expect 'warnings of resolver check' "$3" ttl_warnings "$1"
  stop "$cache_pid"

  who="$1 without $2"
  replace_instance_behind "$1" ''
  expect 'has the new instance' 'NOERROR 10.77.4.2' answer moved.service.consul
  expect 'warnings of resolver check' 0 ttl_warnings "$1"
  stop "$cache_pid"
}

# replace_instance_behind RESOLVER SETTING: starts a resolver, lets it learn an instance, and replaces that instance.
replace_instance_behind() {
  register_moved 10.77.4.1
  pick_port port
  "spawn_cache_$1" "$2"
  cache_pid=$!
  expect_within 30 'starts' 'NOERROR 10.77.4.1' answer moved.service.consul

  register_moved 10.77.4.2
  sleep 1.1 # a TTL of 0 lasts until the second ends
}

register_moved() {
  local http
  IFS=: read -r _ _ http _ <<<"${agents[0]}"
  curl -sSf -X PUT -d "{\"Name\": \"moved\", \"Address\": \"$1\"}" "http://127.0.0.1:$http/v1/agent/service/register"
}

spawn_cache_unbound() {
  printf '%s\n' server: "directory: \"$tmp\"" 'chroot: ""' 'username: ""' 'pidfile: ""' 'use-syslog: no' \
    "interface: 127.0.0.1@$port" "$1" "$(snippet unbound/consul.conf)" remote-control: 'control-enable: no' >"$tmp/cache.conf"
  spawn cache unbound -d -c "$tmp/cache.conf"
}

spawn_cache_dnsmasq() {
  printf '%s\n' no-resolv no-hosts bind-interfaces listen-address=127.0.0.1 "port=$port" "$1" \
    "$(snippet dnsmasq/consul.conf)" >"$tmp/cache.conf"
  spawn cache dnsmasq -k -u root --pid-file= --log-facility=- -C "$tmp/cache.conf"
}

# ttl_warnings RESOLVER: it asks for a name that the resolver has not cached yet.
ttl_warnings() {
  output "$MUSTER" resolver check -with "$1" -at "127.0.0.1:$port" -domain consul -dns-addr "127.0.0.1:$dns_port" api.service.consul |
    awk '/^warn +resolver .* TTL of/ { warnings++ } /^ok +resolver / { asked = 1 } END { print asked ? warnings + 0 : "no check" }'
}
