#!/usr/bin/env bash
# Runs the container image like Consul's, on one engine: with variables, mounts, users and capabilities.
# run.sh starts it with $ENGINE, and with the archive of the image and the program of Compose as its arguments.
# shellcheck disable=SC2016 # the shell in the container expands these
. "$(dirname "$0")/../lib.sh"
archive=$(realpath "$1")
compose_program=$2
make_tmp
. "$repo/contrib/test/lib/engines.sh"
use_engine
capture engine load -i "$archive"

# logged NAME TEXT: succeeds if a container has printed the text.
logged() { engine logs "$1" 2>&1 | has -F -- "$2"; }
# healthy NAME: succeeds if the image's health check passes. Without systemd, Podman runs it only on request.
healthy() {
  if [ "$ENGINE" = podman ]; then podman healthcheck run "$1"; else [ "$(docker inspect --format '{{.State.Health.Status}}' "$1")" = healthy ]; fi
}
end() { engine stop -t 10 "$@" >/dev/null; }
server=(agent -server -bootstrap-expect=1)

step "no command: a server in memory, as in Consul's image"
run plain muster
run elsewhere --user 1234:1234 --read-only --cap-drop ALL muster agent -dev -http-port 18500
run nowhere --security-opt no-new-privileges -e CONSUL_ALLOW_PRIVILEGED_PORTS= muster agent -dev -hcl 'ports { http = -1 }'
await 60 'the default command' engine exec plain consul kv put a 1
await 60 'the health check' healthy plain
await 60 'the log shows a usable URL of the UI' logged plain 'http://127.0.0.1:8500/ui/'
is 1 engine exec plain sh -c 'curl -sf http://127.0.0.1:8500/v1/catalog/nodes | jq length'
engine logs plain 2>&1 | has_no -F "Consul's data" || fail 'a warning about data that is not there'
case $(engine run --rm muster version) in 'muster v'*) ;; *) fail 'docker run muster version' ;; esac
[ "$(engine run --rm muster sh -c 'id -u')" = 8600 ] || fail 'the image does not run as user 8600'
[ "$(engine inspect muster --format '{{.Config.User}}')" = 8600 ] || fail 'the user is not numeric, which Kubernetes requires'

step 'the health check depends on neither the HTTP port, the user nor capabilities'
await 60 'a health check as another user, with HTTP at another port' healthy elsewhere
await 60 'a health check without HTTP' healthy nowhere
logged nowhere 'CONSUL_ALLOW_PRIVILEGED_PORTS has no effect' || fail "$(engine logs nowhere 2>&1)"
end plain elsewhere nowhere

step 'no command, with settings: a server for tests, which prints the lines that they wait for'
mkdir -m 755 "$tmp/services"
install -m 644 /dev/stdin "$tmp/services/web.hcl" <<<'service { name = "web" }'
printed() { engine logs "$1" 2>/dev/null | has -F -- "$2"; }
run by-file -e CONSUL_BIND_INTERFACE=eth0 -v "$tmp/services:/consul/config" muster
run by-variable -e 'CONSUL_LOCAL_CONFIG={"log_json": true, "log_level": "warn",
  "acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root"}}}' muster
run only-volume -v unused:/consul/data muster
for name in by-file by-variable only-volume; do
  await 60 "the last line of $name" printed $name 'agent: Synced node info'
  printed $name '==> Consul agent running!' || fail "$name does not say that it runs"
  logged $name 'nothing is saved' || fail "$name does not say that it saves nothing"
done
capture engine exec by-file muster query web.service.consul
capture engine exec by-variable consul kv put -token root a 1
exits 1 engine exec by-variable consul kv put a 2 2>&1 | has -i 'permission' || fail 'the ACLs are not in force'
engine logs by-variable 2>&1 | jq -e .msg >/dev/null || fail "the log is not JSON: $(engine logs by-variable 2>&1)"
end by-file by-variable only-volume

step 'no command, with a sign of a real cluster: a client'
# stays_client ARGUMENT...: fails unless a container with these arguments of `run` is a client without servers.
stays_client() {
  run waiting "$@"
  await 60 "the start with $*" printed waiting 'Consul agent running!'
  logged waiting server=false || fail "a server with $*"
  engine logs waiting 2>/dev/null | has_no -F 'Synced node info' || fail "a client without servers has synced, with $*"
  end waiting
  engine rm waiting >/dev/null
}
harmless=(-e 'CONSUL_LOCAL_CONFIG={"datacenter": "test"}')
stays_client -e 'CONSUL_LOCAL_CONFIG={"retry_join": ["127.0.0.2"]}' muster
stays_client -e 'CONSUL_LOCAL_CONFIG={"acl": {"enabled": true}}' -e CONSUL_BIND_INTERFACE=eth0 muster
stays_client -v "$tmp/services:/etc/muster.d" muster
stays_client "${harmless[@]}" -v unused:/consul/data muster
stays_client "${harmless[@]}" -v client:/var/lib/muster muster
stays_client -v client:/var/lib/muster muster # the last container has left its state
stays_client "${harmless[@]}" muster agent

step 'script checks leave no zombies'
orphans=(-e 'CONSUL_LOCAL_CONFIG={"enable_local_script_checks": true, "checks": [
  {"name": "orphan", "args": ["sh", "-c", "echo >>/tmp/probes; timeout 5 true; sleep 5 | cat &"], "interval": "100ms"},
  {"name": "beat", "ttl": "1h"}]}')
run with-tini "${orphans[@]}" muster "${server[@]}"
run with-init --init "${orphans[@]}" muster "${server[@]}"
run without-tini -v /dev/null:/usr/bin/tini:ro "${orphans[@]}" muster "${server[@]}"
zombies() { engine exec "$1" sh -c 'cat /proc/[0-9]*/status 2>/dev/null | grep ^State:' | matches -c '^State:.Z'; }
for name in with-tini with-init without-tini; do
  await 60 "probes in $name" engine exec $name sh -c '[ "$(wc -l </tmp/probes)" -ge 10 ]'
done
is tini engine exec with-tini cat /proc/1/comm
is 0 zombies with-tini
is 0 zombies with-init
await_match 30 'a base without tini runs, and has them' '[1-9]*' zombies without-tini

step 'below tini, the agent gets signals, and checks outlast a restart'
beat() { engine exec "$1" sh -c 'curl -sf http://127.0.0.1:8500/v1/agent/checks | jq -r .beat.Status'; }
for name in with-tini with-init; do
  capture engine exec $name curl -sf -X PUT http://127.0.0.1:8500/v1/agent/check/pass/beat
  engine kill -s HUP $name >/dev/null
  await 30 "$name reloads" logged $name reloaded
  end $name
  is 0 engine wait $name

  engine start $name >/dev/null
  is passing beat $name
done
end with-tini with-init without-tini

step 'a stop during the enrolment starts no agent'
printf '#!/bin/sh\n[ "$1" != enroll ] || kill 1\n' >"$tmp/stop-in-enrolment"
chmod 755 "$tmp/stop-in-enrolment"
run early -e MUSTER_INVITATION=unused -v "$tmp/stop-in-enrolment:/usr/local/bin/muster" muster
is 143 engine wait early

step "port 53 on the host's network"
run low --network host --cap-drop ALL --cap-add NET_BIND_SERVICE muster agent -dev -dns-port 53
is 127.0.0.1 netns_dig @127.0.0.1 +short consul.service.consul
end low

step "an agent in a container watches the engine, and does not register itself"
watching=(--network host --pid host -v "$tmp/engine.sock:/run/docker.sock")
run shop -p 8080:80 -l SERVICE_80_NAME=shop --no-healthcheck --stop-signal KILL muster sleep 1000
run denied "${watching[@]}" muster agent -dev -containers
await 60 'advice about the socket' logged denied --group-add
end denied
run watcher "${watching[@]}" --group-add "$(stat -c %g "$tmp/engine.sock")" -e CONSUL_ALLOW_PRIVILEGED_PORTS= muster agent -dev -containers -dns-port 53
is 127.0.0.1 netns_dig @127.0.0.1 +short shop.service.consul
is 'consul shop' engine exec watcher muster catalog services
engine logs watcher 2>&1 | has_no -F 'main process' || fail "$(engine logs watcher 2>&1)"
end watcher shop

step 'a volume that the agent cannot write to'
mkdir -m 755 "$tmp/root-owned"
! engine run --name refused -v "$tmp/root-owned:/consul/data" muster "${server[@]}" >/dev/null 2>&1 || fail 'the agent started'
logged refused 'user 8600, who cannot write to /consul/data: run `chown -R 8600 /consul/data`' || fail "$(engine logs refused 2>&1)"
run owner --user 0 -v "$tmp/root-owned:/consul/data" muster "${server[@]}"
await 60 "a server as the volume's owner" engine exec owner muster kv put a 1
end owner

step "Consul's volume"
mkdir -p "$tmp/consul"/{raft,serf,services}
echo consul >"$tmp/consul/raft/raft.db"
echo '{"Service": {"ID": "web", "Service": "web", "Port": 80}}' >"$tmp/consul/services/web"
chown -R 1234 "$tmp/consul"
on_volume=(--user 1234 -v "$tmp/consul:/consul/data" muster "${server[@]}")
diagnosed() {
  capture engine exec "$1" muster doctor || has ^Summary "$tmp/output" || fail "doctor has not run: $(<"$tmp/output")"
  has "/consul/data holds Consul's data.*muster consul import.*-adopt-consul=/consul/data" "$tmp/output"
}
run beside "${on_volume[@]}"
await 60 "a server next to Consul's state" engine exec beside muster kv put a 1
logged beside 'muster consul import' || fail "the log does not mention Consul's data: $(engine logs beside 2>&1)"
diagnosed beside || fail "doctor does not mention Consul's data"
end beside
run adopting "${on_volume[@]}" -data-dir=/consul/data -adopt-consul=/consul/data
is 1 engine exec adopting muster kv get a
is 'consul web' engine exec adopting muster catalog services
! diagnosed adopting || fail 'doctor still warns after the adoption'
end adopting
[ "$(cat "$tmp/consul/raft/raft.db")" = consul ] || fail 'the state of Consul was changed'
rm -r "$tmp/consul"/{raft,serf,services}
run alone "${on_volume[@]}" -data-dir /consul/data
is 1 engine exec alone muster kv get a
end alone

step 'state from an earlier container'
run own -v former:/var/lib/muster muster "${server[@]}"
await 60 'a server with a volume' engine exec own muster kv put a 2
end own
run again -v former:/var/lib/muster -v other:/consul/data muster "${server[@]}"
is 2 engine exec again muster kv get a
end again

step "Consul's paths in -data-dir"
run unmounted muster "${server[@]}" -data-dir=/consul/data
run above -v above:/consul muster "${server[@]}" -data-dir=/consul/data
run top muster "${server[@]}" -data-dir /consul
for name in unmounted above top; do await 60 "the server $name" engine exec $name muster kv put a 3; done
capture engine exec above test -e /consul/data/node-id
end unmounted above top
run replaced --volumes-from unmounted muster "${server[@]}" -data-dir=/consul/data
is 3 engine exec replaced muster kv get a
end replaced

step 'a container on its former settings is unhealthy, and answers DNS'
mkdir -m 755 "$tmp/settings"
settings() { install -m 644 /dev/stdin "$tmp/settings/acl.hcl" <<<"$1"; }
unhealthy() {
  ! healthy "$1" && engine inspect --format '{{json .State.Health}}' "$1" | has '"unhealthy".*former settings.*acl.hcl'
}
rolled=(--network host -v rolled:/var/lib/muster -v "$tmp/settings:/consul/config"
  --health-interval 1s --health-start-period 1s muster "${server[@]}" -bind 127.0.0.1)
settings 'acl { enabled = true }'
run right "${rolled[@]}"
await 60 'the right file' healthy right
is 127.0.0.1 netns_dig @127.0.0.1 -p 8600 +short consul.service.consul
end right

settings 'acl { enabled = true, default_polcy = "deny" }'
run changed -e 'CONSUL_LOCAL_CONFIG={"ui": true}' "${rolled[@]}"
await 60 'no fallback with other variables' logged changed 'does not fall back'
is 1 engine wait changed
run mistyped --restart on-failure "${rolled[@]}"
await 90 'the reason in the health check' unhealthy mistyped
is 127.0.0.1 netns_dig @127.0.0.1 -p 8600 +short consul.service.consul
capture engine exec mistyped muster ready

settings 'acl { enabled = true, default_policy = "deny" }'
engine restart mistyped >/dev/null
await 60 'the corrected file' healthy mistyped
end mistyped

if [ "$ENGINE" = docker ]; then # Compose needs an engine that runs health checks by itself
  step 'Compose stops a rollout there'
  settings 'acl {'
  cat >"$tmp/rollout.yaml" <<YAML
name: rollout
volumes: {rolled: {external: true}}
services:
  agent:
    image: muster
    command: ${server[*]} -bind 127.0.0.1
    network_mode: host
    restart: on-failure
    volumes: ["rolled:/var/lib/muster", "$tmp/settings:/consul/config"]
    healthcheck: {interval: 1s, start_period: 1s}
  app:
    image: muster
    command: sleep 1000
    network_mode: none
    depends_on: {agent: {condition: service_healthy}}
YAML
  compose() { DOCKER_HOST=unix://$tmp/engine.sock "$compose_program" --progress quiet -f "$tmp/rollout.yaml" "$@"; }
  ! compose up --wait || fail 'the rollout has passed'
  await 90 'the agent runs, and is unhealthy' unhealthy rollout-agent-1
  is agent compose ps --services --status running
fi
step 'done'
