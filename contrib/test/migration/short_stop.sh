# shellcheck shell=bash disable=SC2154 # a part of run.sh
# "A short stop", and the way back after a program has written to muster.

step 'a short stop'
follow server1 rehearsal.snap
write_color web1 green
follow server1 'consul.token consul.snap'
for host in "${clients[@]}" "${servers[@]}"; do stop_consul "$host"; done
follow server1 '8510 consul.snap'
for host in "${servers[@]}"; do
  start_muster_in_its_place "$host"
  await_healthy_servers
done
for host in "${clients[@]}"; do start_muster_in_its_place "$host"; done
wait_for 'every service has its agent' follow server1 'remove-copies -in muster' </dev/null
await_right_answers
is green color_on web1

write_color web1 red
muster_alone_survives_a_reboot red
runs_only muster 8500 web2

step 'back after a short stop'
for host in "${servers[@]}"; do give_ports_back "$host"; done
await_healthy_servers
return_keys red
for host in "${clients[@]}"; do give_ports_back "$host"; done
switch_muster_off "${clients[@]}" "${servers[@]}"
follow server1 'remove-copies -consul-token-file'
await_right_answers
consul_alone_survives_a_reboot red
