#!/usr/bin/env bash
# Follows "Three secure servers" of integrate/containers.md on one engine, and uses the image's commands in that cluster.
# run.sh starts it with $ENGINE, and with the archive of the image and the program of Compose as its arguments.
# shellcheck disable=SC2154 # use_engine sets in_netns
. "$(dirname "$0")/../lib.sh"
archive=$(realpath "$1")
compose_program=$2
make_tmp
. "$repo/contrib/test/lib/engines.sh"
. "$repo/contrib/test/systemd/manual.sh"
use_engine
capture engine load -i "$archive"

exec </dev/null # Compose would read a terminal
guide=$repo/contrib/docs/integrate/containers.md
mkdir "$tmp/secure"
block_with "$guide" yaml MUSTER_INVITATION >"$tmp/secure/compose.yaml"
compose() { (cd "$tmp/secure" && DOCKER_HOST=unix://$tmp/engine.sock "${in_netns[@]}" "$compose_program" --progress quiet "$@"); }
# follow TEXT: runs the guide's block with that text. $invitation is what the reader pastes.
follow() {
  local commands
  commands=$(block_with "$guide" sh "$1" | sed "s/docker compose /compose /; s|PASTE|${invitation:-}|")
  (cd "$tmp/secure" && eval "$commands")
}
in_server() { compose exec -T "$1" muster "${@:2}"; }

# Without systemd, Podman runs health checks only on request, and "up --wait" needs them.
run_health_checks() {
  while sleep 2; do
    podman ps -q | xargs -r -n 1 "${podman[@]}" healthcheck run || true
  done
}
[ "$ENGINE" = docker ] || spawn health run_health_checks

step 'the recipe'
follow 'server1 init' 2>&1 | tee "$tmp/init.log" | has_no -e sudo -e "container's address" -e 'no named volume' || fail 'init gives advice that does not fit'
invitation=$(grep -A1 'more servers' "$tmp/init.log" | tail -n 1)
for_clients=$(grep -A1 'number of clients' "$tmp/init.log" | tail -n 1)
follow PASTE >"$tmp/members.log"
is 'server1 server2 server3' voters in_server server1
is 'server1 server2 server3' members alive in_server server2
capture in_server server1 kv put color blue

step 'it is secure, and nothing advises sudo'
is 403 compose exec -T server2 curl -s -o /dev/null -w '%{http_code}' 127.0.0.1:8500/v1/agent/self
await_match 30 'gossip is encrypted' '*encrypted = true*' in_server server2 info
capture compose exec -T server1 test -s /var/lib/muster/enrolment/tokens/management.token

# refused TEXT COMMAND...: the command must fail with advice that has the text, and no sudo.
refused() {
  exits 1 capture "${@:2}" && has -F "$1" "$tmp/output" && has_no sudo "$tmp/output" && return
  fail "${*:2}: $(<"$tmp/output")"
}
refused 'on the first server' in_server server2 invite list
refused "as the agent's user" compose exec -T --user 1234 server1 muster invite list
refused "the agent's user has one" compose exec -T --user 1234 server1 muster doctor
refused 'docker exec' engine run --rm muster doctor
mkdir -m 755 "$tmp/root-owned"
refused 'chown -R 8600' engine run --rm -v "$tmp/root-owned:/var/lib/muster" muster init

{ in_server server2 doctor -format json || true; } >"$tmp/doctor.log" # its exit code also depends on this machine
is 'ok ok' jq -r '.[] | select(.Check == "agent" or .Check == "config").Level' "$tmp/doctor.log"
has_no sudo "$tmp/doctor.log" || fail 'doctor advises sudo'

step "clients: with Consul's path, and on a volume that belongs to root, as in a pod"
client=(--network secure_default -e "MUSTER_INVITATION=$for_clients")
script='muster members >/tmp/new 2>&1; mv /tmp/new /tmp/result'
client+=(-e "CONSUL_LOCAL_CONFIG=$(jq -cn --arg script "$script" '{enable_local_script_checks: true, check: {name: "x", interval: "1s", args: ["sh", "-c", $script]}}')")
install -d -m 2770 -g 8600 "$tmp/pod"
run moved --hostname moved -v moved:/consul/data "${client[@]}" muster agent -retry-join server
run pod --hostname pod --group-add 8600 -v "$tmp/pod:/var/lib/muster" "${client[@]}" muster agent -retry-join server
for name in moved pod; do
  is 'moved pod server1 server2 server3' members alive engine exec $name muster
  await_match 30 'a script check gets no token' '*No token was sent*' engine exec $name cat /tmp/result
done
engine stop moved pod >/dev/null
engine rm moved pod >/dev/null

step 'a container reads a key'
capture in_server server1 kv put shop/color blue
follow 'acl policy create' >/dev/null
is blue follow '/v1/kv/shop/color'

step 'a backup, and its restore'
follow 'snapshot save'
is 600 stat -c %a "$tmp/secure/backup.snap"
capture in_server server1 kv put color red
follow 'snapshot restore'
is blue in_server server1 kv get color

step 'new containers keep the data'
compose down
compose up -d --wait
is blue in_server server1 kv get color
is 'server1 server2 server3' voters in_server server3
compose logs | has_no -e sudo -e 'export MUSTER' || fail 'the logs have advice for a host'
compose down -v
step 'done'
