# shellcheck shell=bash disable=SC2154 # uses lib.sh
# The hosts, the playbook, the traffic and the search for secrets.

declare -A address=([server1]=10.77.0.11 [server2]=10.77.0.12 [server3]=10.77.0.13 [web1]=10.77.0.21 [web2]=10.77.0.22)
site=$tmp/site         # an operator's copy of the example
evidence=$tmp/evidence # all that must have no secret
mkdir "$evidence"
touch "$tmp/empty"
echo muster1_ >"$tmp/secrets" # the start of every invitation
ssh-keygen -q -t ed25519 -N '' -f "$tmp/key"

# --- Hosts

# new_site copies the playbook out of the package. It sets the example inventory aside, as example.yml.
new_site() {
  destroy_all
  rm -rf "$site"
  dpkg -x "$packages"/*.deb "$tmp/unpacked"
  mv "$tmp/unpacked/usr/share/doc/muster/examples/ansible" "$site"
  cp "$packages"/*.deb "$site/muster.deb"
  mv "$site/inventory.yml" "$site/example.yml"
  cp "$repo/contrib/test/automation/plain.yml" "$site/inventory.yml"
  mkdir "$site/host_vars"
}

# create HOST...: boots empty hosts, on which the user admin may use sudo.
create() {
  local host
  for host; do
    # A rebuilt host keeps its MAC address, which its neighbours have cached.
    boot "$host" automation --ip "${address[$host]}" --mac-address "02:00:00:00:00:${address[$host]##*.}" \
      -v "$tmp/empty:/etc/cloud/cloud-init.disabled:ro"
    on "$host" sh -ec 'useradd -m admin; install -D -m 644 /dev/stdin ~admin/.ssh/authorized_keys
      echo "admin ALL=NOPASSWD: ALL" >/etc/sudoers.d/admin
      systemd-run -q python3 -m http.server 8080 -d /packages/new
      systemd-run -q python3 /tests/automation/commands.py' <"$tmp/key.pub"
    mkdir -p "$site/host_vars/$host"
    echo "ansible_host: ${address[$host]}" >"$site/host_vars/$host/ssh.yml"
  done
}

# destroy HOST...: keeps the logs and the secrets of hosts, and cuts their power.
destroy() {
  local host
  for host; do
    podman exec "$host" sh -c 'journalctl -o export; find /var/log -name "*.log" -exec cat {} +' >>"$evidence/$host"
    podman exec "$host" sh -ec '[ -e /etc/muster.d/enrolment.json ] || exit 0
      cat /etc/muster.d/tokens/*; grep \"encrypt\" /etc/muster.d/enrolment.json | cut -d\" -f4' >>"$tmp/secrets"
    hang_up "$host"
    podman rm -f -t 0 "$host" >/dev/null
  done
}
# shellcheck disable=SC2046 # one word per host
destroy_all() { destroy $(podman ps --format '{{.Names}}'); }

# hang_up HOST: closes the connection that Ansible keeps open.
hang_up() { ssh -F none -S "$tmp/ssh-${address[$1]}" -O exit "${address[$1]}" 2>/dev/null || true; }

# started HOST...: prints when each agent has started, and its host.
started() {
  local host
  for host; do
    on "$host" systemctl show -p ExecMainStartTimestampMonotonic --value muster | sed "s/\$/ $host/" || return
  done
}

lookup() { on "$1" dig @127.0.0.1 -p 8600 +short "$2.service.consul" "${@:3}"; }

# --- The playbook

# try_play FLAG...: runs the playbook with all the output that it can give.
try_play() {
  local status=0
  "${in_netns[@]}" env -C "$site" LC_ALL=C.UTF-8 ANSIBLE_HOME="$tmp/ansible" ANSIBLE_HOST_KEY_CHECKING=false \
    ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3 \
    ANSIBLE_SSH_ARGS="-F none -o UserKnownHostsFile=/dev/null -o ControlMaster=auto -o ControlPersist=60 -o ControlPath=$tmp/ssh-%h" \
    ansible-playbook -u admin --private-key "$tmp/key" -vvv --diff muster.yml "$@" </dev/null >"$tmp/play" 2>&1 || status=$?
  cat "$tmp/play" >>"$evidence/ansible"
  return $status
}
play_errors() { grep -E '^(TASK|fatal|ERROR|    "(msg|stderr)": "[^"])| : ok=' "$tmp/play" | tail -n 40 | cut -c -600; }

play() { try_play "$@" || fail "the playbook with '$*': $(play_errors)"; }

# play_fails MESSAGE FLAG...
play_fails() {
  ! try_play "${@:2}" || fail "the playbook with '${*:2}' has succeeded"
  has -F "$1" "$tmp/play" || fail "the playbook does not say '$1': $(play_errors)"
}

# changed prints the hosts that the last run has changed.
changed() { grep -a ' : ok=' "$tmp/play" | awk '!/changed=0/ {print $1}'; }

# --- Traffic

start_traffic() {
  is "${address[web1]}" lookup web1 web
  on server1 cat /etc/muster.d/tokens/management.token | on web1 install -m 600 /dev/stdin /run/traffic.token
  spawn traffic "${podman[@]}" exec web1 python3 /tests/automation/traffic.py "${address[web1]}"
  traffic=$!
}

finish_traffic() {
  on web1 rm /run/traffic.token
  wait "$traffic" || fail 'lookups or writes have failed'
  tail -n 1 "$tmp/traffic.log"
}

# --- Secrets

check_secrets() {
  local secret sign
  for sign in 'MESSAGE=Invoked with' 'MESSAGE=command line: muster ' 'SSH: EXEC'; do
    has -raF "$sign" "$evidence" || fail "the logs are incomplete: none has '$sign'"
  done

  # Ansible reads files as base64.
  while read -r secret; do
    echo "$secret"
    base64 <<<"$secret"
  done <"$tmp/secrets" | sort -u >"$tmp/patterns"

  has_no -raFf "$tmp/patterns" "$evidence" || fail 'these lines have a secret'
  echo "ok: none of $(sort -u "$tmp/secrets" | wc -l) secrets is in $(cat "$evidence"/* | wc -l) lines"
}
