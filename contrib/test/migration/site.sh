# shellcheck shell=bash disable=SC2034,SC2154 # a part of run.sh, which shares its variables with the other parts
# Five hosts that run Consul with ACLs. host.sh says what runs on each of them.

servers=(server1 server2 server3)
clients=(web1 web2)
hosts=("${servers[@]}" "${clients[@]}")
declare -A ip=([server1]=10.77.0.11 [server2]=10.77.0.12 [server3]=10.77.0.13 [web1]=10.77.0.21 [web2]=10.77.0.22)

management_token=11111111-1111-4111-8111-111111111111
agent_token=22222222-2222-4222-8222-222222222222
default_token=33333333-3333-4333-8333-333333333333
program_token=44444444-4444-4444-8444-444444444444
reader_token=55555555-5555-4555-8555-555555555555
sync_token=66666666-6666-4666-8666-666666666666

# wait_for WHAT COMMAND...: like await, but it pauses between attempts, which would otherwise starve the ten agents.
wait_for() { await 180 "$1" try_slowly "${@:2}"; }
try_slowly() {
  "$@" && return
  sleep 1
  return 1
}

# on_all FUNCTION HOST...: calls a function for each host, side by side.
on_all() {
  local host job jobs=()
  for host in "${@:2}"; do
    "$1" "$host" &
    jobs+=($!)
  done
  for job in "${jobs[@]}"; do wait "$job" || fail "$1 on one of: ${*:2}"; done
}

build_site() {
  local host
  step 'five hosts with Consul'
  for host in "${hosts[@]}"; do
    boot "$host" migration --ip "${ip[$host]}" -v "$consul:/usr/local/bin/consul:ro"
  done
  on_all install_consul "${hosts[@]}"
  fill_consul

  start_resolver
  resolve_at 8600 "${servers[@]}"
  await_right_answers
}

remove_site() {
  stop "$resolver"
  podman rm -f -t 0 "${hosts[@]}" >/dev/null
}

install_consul() {
  podman exec -e MANAGEMENT_TOKEN=$management_token -e AGENT_TOKEN=$agent_token -e DEFAULT_TOKEN=$default_token \
    -e PROGRAM_TOKEN=$program_token "$1" bash /tests/migration/host.sh "${ip[$1]}" "${ip[server1]} ${ip[server2]} ${ip[server3]}"
}

# request HOST TOKEN PATH CURL-FLAG...: asks the agent that has the standard port, whichever that is.
request() { podman exec "$1" curl -sSf -m 20 -H "X-Consul-Token: $2" "${@:4}" "http://127.0.0.1:8500/v1/$3"; }
manage() { request server1 $management_token "$1" -X PUT -d "$2" >/dev/null; }

# add_token NAME SECRET RESOURCE:LEVEL...
add_token() {
  local grant rules=''
  for grant in "${@:3}"; do rules+="${grant%:*}_prefix \"\" { policy = \"${grant#*:}\" } "; done
  manage acl/policy "$(jq -n --arg name "$1" --arg rules "$rules" '{Name: $name, Rules: $rules}')"
  manage acl/token "{\"SecretID\": \"$2\", \"Policies\": [{\"Name\": \"$1\"}]}"
}

fill_consul() {
  wait_for "Consul's ACLs" request server1 $management_token acl/policies
  add_token agents $agent_token node:write service:read
  add_token lookups $default_token node:read service:read
  add_token programs $program_token service:write key:write
  add_token readers $reader_token agent:read node:read service:read session:read
  add_token sync $sync_token node:write service:write key:write
  manage catalog/register '{"Node": "mail", "Address": "192.0.2.7", "Service": {"Service": "smtp", "Port": 25}}'
  manage kv/app/color blue

  # An agent remembers for a while that its token was unknown, and retries its registrations only slowly.
  on_all restart_consul "${clients[@]}"
}
restart_consul() { on "$1" systemctl restart consul; }

# --- What the programs do

write_color() { wait_for "a program on $1 writes a key" request "$1" $program_token kv/app/color -X PUT -d "$2"; }
color_on() { request "$1" $program_token 'kv/app/color?raw'; }

# point_program HOST PORT
point_program() {
  on "$1" sed -i "s/127.0.0.1:.*/127.0.0.1:$2/" /etc/default/program
  on "$1" systemctl restart program
}

# --- Reboots

# reboot_hosts HOST...: a host has booted only if no unit has failed.
reboot_hosts() {
  local host
  step "reboot $*"
  podman stop -t 90 "$@" >/dev/null
  podman start "$@" >/dev/null
  for host; do wait_for "$host has booted" podman exec "$host" systemctl is-system-running; done
}

# http_ports HOST: prints which program listens on the standard port and on the spare one.
http_ports() { on "$1" ss -Hltnp | sed -nE 's/.*:(8500|8510) .*users:\(\("([a-z]+)".*/\1=\2/p'; }
running_agents() { on "$1" systemctl list-units --plain --no-legend --state=active,activating consul.service muster.service | cut -d. -f1; }

# runs_only AGENT PORT HOST...
runs_only() {
  local host
  for host in "${@:3}"; do
    is "$2=$1" http_ports "$host"
    is "$1" running_agents "$host"
  done
}

# A failed run shows what the agents have logged.
show_journals() {
  local host
  for host in $(podman ps --format '{{.Names}}'); do
    echo "--- $host"
    podman exec "$host" journalctl -u muster -u consul --no-pager -n 25
  done >&2
}
at_exit show_journals
