# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The sections of the guide that several parts follow.

# commands HOST TEXT [NODE]: prints the first sh block that contains TEXT, with the placeholders filled in. The guide
# repeats some commands, and block would print them all.
commands() {
  local text
  text=$(awk -v text="$2" '
    /^ *```/ { if (kind == "```sh" && index(block, text)) { printf "%s", block; exit }; kind = $1; block = ""; next }
    { block = block $0 "\n" }' "$page")

  [ -n "$text" ] || fail "$page has no sh block with $2"
  text=${text//NODE/${3:-$1}}
  echo "${text//ADDRESS/${ip[$1]}}"
}

# follow HOST TEXT [NODE]: runs that block. Unlike a reader's shell, it stops at the first command that fails.
follow() {
  local text
  text=$(commands "$@") || exit
  podman exec -i -w /root "$1" bash -e -o pipefail -c "$text"
}

# transcript HOST TEXT: runs the command of a transcript. The transcripts call their node vm.
transcript() {
  local text
  text=$(sed -n 's/^ *[$] //p' "$page" | grep -F -- "$2") || fail "$page has no transcript with $2"
  shell "$1" "set +o pipefail; ${text/-node vm/-node $1}"
}

# --- Before you start

prepare() {
  local host
  step 'before you start'
  on_all install_muster "${hosts[@]}"
  follow server1 'muster init' </dev/null | grep ^muster1_ >"$tmp/invitations"
  for host in server2 server3; do sed -n 1p "$tmp/invitations" | follow $host 'muster enroll'; done
  for host in "${clients[@]}"; do sed -n 2p "$tmp/invitations" | follow "$host" 'muster enroll'; done

  for host in "${hosts[@]}"; do
    add_settings "$host" token "{\"acl\": {\"tokens\": {\"default\": \"$default_token\"}}}"
  done
  add_settings web1 scripts '{"enable_local_script_checks": true}'

  for host in "${servers[@]}"; do
    dry_run "$host"
    has "Warning: Consul serves DNS on ${ip[$host]}" "$tmp/dry-run" || fail "no warning of the address: $(<"$tmp/dry-run")"
    add_settings "$host" dns "{\"addresses\": {\"dns\": \"127.0.0.1 ${ip[$host]}\"}}"
  done

  for host in "${hosts[@]}"; do
    on "$host" systemctl restart muster
    await_healthy_servers
  done
}

dry_run() { follow "$1" '-dry-run -config-dir' >"$tmp/dry-run" 2>&1 || fail "$(<"$tmp/dry-run")"; }
free_script_of_sudo() { on web1 sed -i 's/sudo -n //' /usr/local/bin/check-db; }

install_muster() {
  local token=$reader_token
  [ "$1" != server1 ] || token=$management_token
  echo "$token" | on "$1" install -m 600 /dev/stdin /root/consul.token

  on "$1" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
  save "$1" json serf_lan /etc/muster.d/ports.json
}

# add_settings HOST NAME JSON
add_settings() { echo "$3" | on "$1" install -m 640 -g muster /dev/stdin "/etc/muster.d/$2.json"; }

await_healthy_servers() { wait_for "muster's servers are healthy" muster_on server1 operator autopilot health; }

# muster_on HOST ARGUMENT...: runs a command against the host's muster agent, whichever ports it has.
muster_on() {
  local port=8510
  if on "$1" grep -qs 8500 /etc/muster.d/zz-switch.json; then port=8500; fi
  podman exec -e "MUSTER_HTTP_ADDR=127.0.0.1:$port" "$1" muster "${@:2}"
}

leader() { json '.Servers[] | select(.Leader).Node' muster_on server1 operator raft list-peers; }

# --- Replace an agent

# switch HOST plan|apply|undo [FLAG...]
switch() {
  local text
  text=$(commands "$1" "consul switch $2") || exit
  shell "$1" "$text ${*:3}"
}

# leaves_no_tokens HOST: no copy of Consul's data is left, and no file of the switch has a token.
leaves_no_tokens() {
  on "$1" sh -c 'find /var/lib/muster-switch* /run/muster-switch* -type f -exec cat {} + 2>/dev/null; echo' |
    has_no -e "$program_token" -e "$reader_token" || fail "a token is left on $1"
}

stop_consul() { follow "$1" ConditionPathExists; }

# replace_agent HOST: pastes both steps together.
replace_agent() {
  local stop start
  stop=$(commands "$1" ConditionPathExists)
  start=$(commands "$1" '"adopt_consul"')
  shell "$1" "$stop"$'\n'"$start"
  is '' on "$1" find /var/lib/consul-copy ! -type d
  on "$1" test -d /var/lib/consul-copy/serf # by which an agent that has lost its data recognises the directory
}

# --- The sync

# sync_keys LIST: turns the sync on, with the prefix app/ in this list.
sync_keys() {
  local host
  for host in "${servers[@]}"; do
    add_settings "$host" sync "$(block "$host" json keys_of_consul | sed "s/keys_of_consul/$1/; s/SYNC_TOKEN/$sync_token/")"
    reload_muster "$host"
  done
}

reload_muster() { follow "$1" 'muster reload'; }

# sources prints what doctor on the leader says about the sync. Other findings do not matter here.
sources() { transcript "$(leader)" 'muster doctor'; }
sources_say() { sources >"$tmp/sources" && cat "$tmp/sources" && has "$1" "$tmp/sources"; }
is_in_sync() { sources_say 'from consul' && has_no 'not in sync' "$tmp/sources"; }
await_sync() { wait_for 'the sync' is_in_sync; }

# lists_none PATTERN COMMAND...: succeeds if a comparison works, and lists no difference of this kind.
lists_none() {
  "${@:2}" >"$tmp/differences" || true # it also exits with 1 for other differences
  has -E '^(No difference|What )' "$tmp/differences" && has_no -E "$1" "$tmp/differences"
}
await_same_keys() { wait_for 'both sides have the same keys' lists_none '^key ' follow server1 'compare -prefix'; }

# start_sync: steps 1 and 2 of a move host by host.
start_sync() {
  local host
  step '1. sync and import'
  sync_keys keys_of_consul
  await_sync
  follow server1 'import -http-addr 127.0.0.1:8510 -from'
  wait_for 'both clusters agree' transcript server1 'compare -http-addr'

  step '2. point resolvers at muster'
  for host in "${servers[@]}"; do
    follow "$host" dns.json
    await_healthy_servers
  done
  await_sync
  resolve_at 8610 "${servers[@]}"
}

has_failed_in_consul() { shell server1 'consul members -token-file consul.token -status failed' | has "^$1 "; }

# remove_from_consul HOST...: removes the clients that have moved, all at once.
remove_from_consul() {
  local host
  for host; do wait_for "Consul finds $host failed" has_failed_in_consul "$host"; done
  follow server1 force-leave
  wait_for 'both clusters agree' follow server1 'compare -skip nodes'
}

# --- Roll back

give_ports_back() { follow "$1" 'systemctl start consul'; }

# switch_muster_off HOST...
switch_muster_off() {
  local host
  for host; do
    [[ $host == server* ]] || follow "$host" 'muster leave'
    follow "$host" 'disable --now'
  done
}

# return_keys COLOR: app/color has changed to COLOR in muster while Consul was stopped.
return_keys() {
  wait_for "Consul's leader" color_on server1
  sync_keys keys_of_muster
  wait_for 'doctor asks for a confirmation' sources_say 'muster consul confirm'
  exits 1 lists_none '^key ' follow server1 'compare -prefix' || fail 'the comparison misses the changed key'
  transcript server1 'consul confirm'
  is "$1" transcript server1 'consul kv get'
  await_same_keys
}

# consul_alone_survives_a_reboot COLOR
consul_alone_survives_a_reboot() {
  reboot_hosts "${hosts[@]}"
  runs_only consul 8500 "${hosts[@]}"
  await_right_answers
  is "$1" color_on web1
  script_check_works
  request server1 "$management_token" catalog/nodes | has_no muster || fail "muster's copies are still in Consul"
}

# muster_alone_survives_a_reboot COLOR
muster_alone_survives_a_reboot() {
  reboot_hosts "${hosts[@]}"
  runs_only muster 8500 "${servers[@]}" web1
  await_right_answers
  is "$1" color_on web1
  script_check_works
  muster_on server1 catalog nodes -detailed | has_no muster-copy || fail "copies of Consul's nodes are still in muster"
}
