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
  dry_run_finds_what_would_fail
  follow web1 /etc/consul.d/web.hcl
  shell web1 "$(commands web1 /etc/consul.d/web.hcl | sed s/web.hcl/db.hcl/)"

  for host in "${hosts[@]}"; do follow "$host" '-dry-run -config-dir' >"$tmp/$host.dry-run" 2>&1 || fail "$(<"$tmp/$host.dry-run")"; done
  has 'Warning: script checks.*check-db' "$tmp/web1.dry-run" || fail "no warning of the script: $(<"$tmp/web1.dry-run")"
  has_no Warning "$tmp/web2.dry-run" || fail 'a warning without a cause'
  for host in "${servers[@]}"; do
    has "Warning: Consul serves DNS on ${ip[$host]}" "$tmp/$host.dry-run" || fail "no warning of the address: $(<"$tmp/$host.dry-run")"
    add_settings "$host" dns "{\"addresses\": {\"dns\": \"127.0.0.1 ${ip[$host]}\"}}"
  done

  exits 1 follow web1 systemd-run || fail 'the trial hides that the script needs sudo'
  on web1 sed -i 's/sudo -n //' /usr/local/bin/check-db
  follow web1 systemd-run

  for host in "${hosts[@]}"; do
    follow "$host" 'systemctl restart muster'
    await_healthy_servers
  done
}

install_muster() {
  local token=$reader_token
  [ "$1" != server1 ] || token=$management_token
  echo "$token" | on "$1" install -m 600 /dev/stdin /root/consul.token

  on "$1" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
  follow "$1" 'muster validate'
  save "$1" json serf_lan /etc/muster.d/ports.json
}

# add_settings HOST NAME JSON
add_settings() { echo "$3" | on "$1" install -m 640 -g muster /dev/stdin "/etc/muster.d/$2.json"; }

# An operator who strays from the guide has copied one service file with cp, forgotten the other, and names Consul's own directory.
dry_run_finds_what_would_fail() {
  local dry_run
  dry_run=$(commands web1 '-dry-run -config-dir' | sed -n '/CONSUL_HTTP_ADDR/,/-dry-run/{s|/var/lib/consul-copy|/opt/consul|;p}')

  on web1 cp /etc/consul.d/web.hcl /etc/muster.d
  await_match 0 'the dry run lists all losses' '*web.hcl*cannot read*/opt/consul*cannot read*"db" would be missing*Losses: 3' \
    shell web1 "$dry_run"
  on web1 rm /etc/muster.d/web.hcl
}

await_healthy_servers() { wait_for "muster's servers are healthy" muster_on server1 operator autopilot health; }

# muster_on HOST ARGUMENT...: runs a command against the host's muster agent, whichever ports it has.
muster_on() {
  local port=8510
  if on "$1" grep -qs 8500 /etc/muster.d/zz-switch.json; then port=8500; fi
  podman exec -e "MUSTER_HTTP_ADDR=127.0.0.1:$port" "$1" muster "${@:2}"
}

leader() { json '.Servers[] | select(.Leader).Node' muster_on server1 operator raft list-peers; }

# --- Replace an agent

stop_consul() { follow "$1" ConditionPathExists; }
start_muster_in_its_place() { follow "$1" '"adopt_consul"'; }

# replace_agent HOST: pastes both steps together.
replace_agent() {
  local stop start
  stop=$(commands "$1" ConditionPathExists)
  start=$(commands "$1" '"adopt_consul"')
  shell "$1" "$stop"$'\n'"$start"
  on "$1" test ! -e /var/lib/consul-copy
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
