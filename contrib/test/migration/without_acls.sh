# shellcheck shell=bash disable=SC2034,SC2154 # a part of run.sh, and the last one, because it changes the lists of hosts
# A federated Consul without ACLs moves host by host. The clients' resolvers ask their own agents throughout.
#
#   server1  the server of dc1          web1   has an init script
#   far      the server of dc2          web2   has a unit with ExecStartPre=, ExecStopPost= and FailureAction=
#                                       vault  serves only HTTPS

servers=(server1 far)
clients=(web1 web2 vault)
hosts=("${servers[@]}" "${clients[@]}")
declare -A ip=([server1]=10.77.0.11 [far]=10.77.0.31 [web1]=10.77.0.21 [web2]=10.77.0.22 [vault]=10.77.0.23)

install_open_consul() { on "$1" bash /tests/migration/open_host.sh "${ip[$1]}" "${ip[server1]}" </dev/null; }

# resolves_on HOST NAME: asks the host's resolver.
resolves_on() { podman exec "$1" dig @127.0.0.1 +short +tries=2 +time=2 "$2.consul"; }
finds() { [ "$(resolves_on "$1" "$2")" = "${ip[$3]}" ]; }
await_all_names() {
  local host pair
  for host in web1 web2; do
    for pair in web.service=web1 cart.service=web2 vault.service=vault mail.service.dc2=far; do
      wait_for "$host resolves ${pair%=*}" finds $host "${pair%=*}" "${pair#*=}"
    done
  done
}

# says PATTERN CODE COMMAND...: the command ends with this exit code, and prints a match.
says() {
  await_match 0 "${*:3}" "$1" "${@:3}"
  [ "$got_status" = "$2" ] || fail "${*:3}: got exit code $got_status, want $2"
}

# with_callers WHAT COMMAND...: runs a command, and prints the longest gaps that callers on web1 and web2 have seen.
with_callers() {
  local host own other
  on web1 python3 /tests/migration/gaps.py resolver "${ip[web2]}" cart >"$tmp/own" </dev/null &
  own=$!
  on web2 python3 /tests/migration/gaps.py resolver "${ip[web1]}" web >"$tmp/other" </dev/null &
  other=$!
  for host in web1 web2; do await 60 'the caller runs' on $host test -e /run/gaps; done

  "${@:2}"
  sleep 10 # Consul's servers notice only now that its agent has failed

  for host in web1 web2; do on $host rm /run/gaps; done
  wait $own || fail 'the caller on web1'
  wait $other || fail 'the caller on web2'
  echo "longest gaps in ms during $1: on the moving host $(<"$tmp/own"); at another host's Consul $(<"$tmp/other")"
}

# anonymously HOST PATH CURL-FLAG...
anonymously() { podman exec "$1" curl -sSf -m 20 "${@:3}" "http://127.0.0.1:8500/v1/$2"; }

# give_service_file HOST SERVICE
give_service_file() { shell "$1" "$(commands "$1" /etc/consul.d/web.hcl | sed "s/web.hcl/$2.hcl/")"; }

restart_first_server() {
  on server1 systemctl restart muster
  await_healthy_servers
}

step 'five hosts with a Consul without ACLs'
for host in "${hosts[@]}"; do boot "$host" migration --ip "${ip[$host]}" -v "$consul:/usr/local/bin/consul:ro"; done
on_all install_open_consul "${hosts[@]}"
await_all_names
anonymously web1 kv/app/color -X PUT -d blue >/dev/null
on_all install_muster "${hosts[@]}"

step 'the other hosts inherit the open policy'
follow server1 'muster init' </dev/null | grep ^muster1_ >"$tmp/invitations"
follow server1 open.json
await_healthy_servers
for host in "${clients[@]}"; do sed -n 2p "$tmp/invitations" | follow "$host" 'muster enroll'; done
add_settings web1 scripts '{"enable_local_script_checks": true}'
on web1 systemctl restart muster

step 'a plan before the sync names all that the host would miss'
session=$(anonymously web1 session/create -X PUT -d '{"Name": "patroni"}' | jq -r .ID)
says '*"patroni"*-accept sessions*datacenter dc2*-accept datacenter/dc2*none of the services*-accept catalog*3 problems*' 1 switch web1 apply
anonymously web1 "session/destroy/$session" -X PUT >/dev/null

step 'servers that refuse requests without a token are found, although the client allows them'
on server1 mv /etc/muster.d/open.json /root
restart_first_server
await_match 60 'plan asks the running agent' '*refuses some of them*key:write*"default_policy": "allow"*' switch web1 plan
says '*refuses some of them*Losses: [1-9]*' 1 follow web1 '-dry-run -config-dir'
on server1 mv /root/open.json /etc/muster.d
restart_first_server

step 'the sync, first in one datacenter only'
start_open_sync() {
  add_settings "$1" sync "$(block "$1" json keys_of_consul | sed 's/"token": "SYNC_TOKEN", //')"
  reload_muster "$1"
  wait_for "the import on $1" follow "$1" 'import -http-addr 127.0.0.1:8510 -from'
}
start_open_sync server1
await_match 60 'compare names the datacenter, and nothing else' $'What*muster\ndatacenter dc2 *known *-' transcript server1 'compare -http-addr'

step 'several datacenters'
muster_on server1 invite create -datacenter dc2 2>/dev/null | follow far 'muster enroll' >/dev/null
follow far open.json
wait_for "dc2's server is healthy" muster_on far operator autopilot health
start_open_sync far
for host in "${servers[@]}"; do wait_for "both clusters agree on $host" transcript "$host" 'compare -http-addr'; done

step 'a host with an init script goes back by itself, moves, goes back, and moves again'
wait_for 'the plan for web1' switch web1 plan
on web1 touch /run/only-for-consul
with_callers 'an automatic return' says '*Consul runs again*has not moved*' 1 switch web1 apply
on web1 rm /run/only-for-consul
await_all_names
with_callers apply switch web1 apply
runs_only muster 8500 web1
await_all_names
switch web1 undo
is '8500=consul 8510=muster' http_ports web1
await_all_names
switch web1 apply
is blue anonymously web1 'kv/app/color?raw'
is true anonymously web1 kv/other -X PUT -d written
is true anonymously web1 kv/other -X DELETE
anonymously web1 session/create -X PUT >/dev/null
is "${ip[web1]}" resolves_on web2 web1.node

step "the kill does not trigger the other commands of Consul's unit"
says "*ExecStartPre= (/usr/bin/touch)*taken Consul's place*" 0 switch web2 apply
on web2 test -e /run/prepared || fail 'ExecStopPost= has run'
is running on web2 systemctl is-system-running

step 'a host with only HTTPS gets no other listener'
https_dry_run() {
  local https='https://127.0.0.1:8501 CONSUL_CACERT=/etc/tls/consul-agent-ca.pem'
  shell vault "$(commands vault '-dry-run -config-dir' | sed "s,=127.0.0.1:8500,=$https,")"
}
api_ports() { on vault ss -Hltnp | sed -nE 's/.*:(85[01][01]) .*users:\(\("([a-z]+)".*/\1=\2/p'; }
give_service_file vault vault
says '*only HTTPS*spare port*Losses: 1*' 1 https_dry_run

# The dry run has printed no ports, so an operator who goes on anyway must get Consul back.
await_match 0 'the steps refuse' '*Repeat the dry run*' replace_agent vault
is '8501=consul 8510=muster' api_ports

add_settings vault tls '{"ports": {"https": 8511},
  "tls": {"https": {"cert_file": "/etc/tls/dc1-server-consul-0.pem", "key_file": "/etc/tls/dc1-server-consul-0-key.pem"}}}'
on vault systemctl restart muster
wait_for 'the dry run on vault' https_dry_run
replace_agent vault
is 8501=muster api_ports
on vault curl -sSf --cacert /etc/tls/consul-agent-ca.pem https://127.0.0.1:8501/v1/agent/services | has vault

step 'one removal for all clients, and Consul is switched off'
await_all_names
remove_from_consul "${clients[@]}"
give_service_file far mail
for host in "${servers[@]}"; do
  follow "$host" 'rm /etc/muster.d/sync.json'
  follow "$host" -take-over
  dry_run "$host"
  replace_agent "$host"
  wait_for 'every service has its agent' follow "$host" 'remove-copies -in muster' </dev/null
done
await_all_names

step 'Consul is removed'
await_match 0 'the guide finds the script' '*/etc/muster.d/consul-web.hcl*' follow web1 list-dependencies
await_match 0 'the guide finds the unit' '*shop.service*' follow web2 list-dependencies
shell web1 'mv /etc/consul.d/check-web /usr/local/bin; sed -i s,/etc/consul.d,/usr/local/bin, /etc/muster.d/consul-web.hcl'
on web2 sed -i s/consul.service/muster.service/ /etc/systemd/system/shop.service
for host in web1 web2; do
  shell $host 'rm -rf /etc/consul.d /opt/consul /etc/init.d/consul /etc/systemd/system/{,*/}consul.service consul.token'
done
reboot_hosts web1 web2
is active on web2 systemctl is-active shop
await_all_names

podman rm -f -t 0 "${hosts[@]}" >/dev/null
