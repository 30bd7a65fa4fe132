# shellcheck shell=bash disable=SC2154 # a part of run.sh
# "Host by host", the rollback of one host, and the whole way back. web1 is adopted, and web2 moves side by side.

compare_agents() { transcript "$1" 'compare -node'; }
await_all_in_consul() { wait_for "the services of $1 pass in Consul" lists_none '^service \S+ \S+ +(-|critical|warning)' compare_agents "$1"; }

# move_keys LIST: moves the prefix app/ to a list.
move_keys() {
  await_same_keys
  sync_keys "$1"
  await_sync
}

# set_sync_address PORT
set_sync_address() {
  local host
  for host in "${servers[@]}"; do
    on "$host" sed -i -E "s/127.0.0.1:[0-9]+/127.0.0.1:$1/" /etc/muster.d/sync.json
    reload_muster "$host"
  done
}

build_site
prepare

free_script_of_sudo
start_caller
start_sync

step "the sync's address leads to muster's own cluster"
set_sync_address 8510
wait_for 'doctor says what to change' sources_say 'not in sync.*set consul.address'
wait_for 'doctor still counts the copies' sources_say ' 6 services from consul'
set_sync_address 8500
await_sync

step '3. move the keys'
move_keys keys_of_muster

step '4. adopt web1'
switch web1 apply
write_color web1 green
is green color_on web2
stop_caller

reboot_hosts web1
runs_only muster 8500 web1
script_check_works

step 'roll back web1'
switch web1 undo
start_caller
move_keys keys_of_consul
await_all_in_consul web1
switch_muster_off web1
stop_caller

reboot_hosts web1
runs_only consul 8500 web1
await_right_answers
script_check_works

step '4. adopt web1 again, and move web2 side by side'
start_caller
on web1 systemctl enable --now muster
wait_for 'the plan for web1' switch web1 plan
move_keys keys_of_muster
switch web1 apply

exits 1 compare_agents web2 || fail 'the comparison misses that muster lacks cart'
point_program web2 8510
wait_for 'both agents of web2 agree' compare_agents web2
stop_consul web2
follow web2 "echo '{}'"
remove_from_consul web1 web2

step '5. switch Consul off'
await_sync
wait_for 'only smtp and jobs are left' sources_say ' 2 services from consul'
for host in "${servers[@]}"; do follow "$host" 'rm /etc/muster.d/sync.json'; done
follow server1 -take-over
for host in "${servers[@]}"; do
  forget "$host"
  replace_agent "$host"
  forward_to "$host" 8600
  await_healthy_servers
done
wait_for 'every service has its agent' follow server1 'remove-copies -in muster' </dev/null
stop_caller

write_color web1 red
muster_alone_survives_a_reboot red
runs_only muster 8510 web2

step "undo while Consul's servers are off"
await_match 0 'muster keeps the ports' '*muster gets the ports again*no leader*' switch web1 undo
runs_only muster 8500 web1
await_right_answers

step 'back after a move host by host'
start_caller
for host in "${servers[@]}"; do
  forget "$host"
  give_ports_back "$host"
  forward_to "$host" 8610
  await_healthy_servers
done
return_keys red
stop_caller
switch web1 undo
start_caller
give_ports_back web2
move_keys keys_of_consul
point_program web2 8500
for host in "${clients[@]}" server3; do await_all_in_consul "$host"; done
resolve_at 8600 "${servers[@]}"
switch_muster_off "${clients[@]}" "${servers[@]}"
follow server1 'remove-copies -consul-token-file'
stop_caller
consul_alone_survives_a_reboot red

remove_site
