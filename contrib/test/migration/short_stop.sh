# shellcheck shell=bash disable=SC2154 # a part of run.sh
# "A short stop", and the way back after a program has written to muster.

build_site
prepare

step 'a short stop'
free_script_of_sudo
follow server1 rehearsal.snap
write_color web1 green
follow server1 'consul.token consul.snap'
follow server1 '8510 consul.snap'
apply() { switch "$1" apply; }
on_all apply "${clients[@]}"
for host in "${servers[@]}"; do
  replace_agent "$host"
  await_healthy_servers
done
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
for host in "${clients[@]}"; do switch "$host" undo; done
switch_muster_off "${clients[@]}" "${servers[@]}"
follow server1 'remove-copies -consul-token-file'
await_right_answers
consul_alone_survives_a_reboot red

remove_site
