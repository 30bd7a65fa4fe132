# shellcheck shell=bash disable=SC2154 # a part of services.sh
# Containers with several ports, wrong labels and definitions, and the guide's deployment.

guide=contrib/docs/integrate/containers.md
ports() { lookup "$1" SRV | cut -d' ' -f3; }

step 'a second port keeps the name'
run two -p 8092:80 -p 127.0.0.1:9100:9100 -l SERVICE_NAME=two nginx
for name in two two-80; do is 8092 ports $name; done
capture at_client maint -enable -service web1:two:80
is NXDOMAIN response lookup two

run unclear -p 2222:22 -p 3000:3000 -l SERVICE_NAME=unclear nginx
await_match 30 'why names the label' '*SERVICE_PORT_NAME=unclear*' at_client why unclear
await_match 30 'so does doctor' '*warn container unclear has no service*' findings
remove two unclear

step 'a wrong label of a check is named'
run typo -p 8093:80 -l SERVICE_NAME=typo -l SERVICE_CHECK_PATH=/ nginx
is "$client" lookup typo
await_match 30 'why names it' '*SERVICE_CHECK_PATH*' at_client why typo
await_match 30 'so does doctor' '*warn container typo*SERVICE_CHECK_PATH*' findings
has SERVICE_CHECK_PATH "$tmp/web1.log" || fail 'the log does not name it'
remove typo

step "the guide's canary has its weight, and a label may not probe the agent"
run stable -p 8094:80 -l muster.service='{"name": "shop", "weights": {"passing": 20}, "check": {"tcp": "localhost:80", "interval": "1s"}}' nginx
eval "$(block_with $guide sh '--name canary' | sed 's/^docker /engine /')" >/dev/null
weights() { lookup shop SRV | awk '{print $3 "=" $2}'; }
is '8081=1 8094=20' weights

run nosy -p 8095:80 -l muster.service='{"name": "nosy", "check": {"http": "http://localhost:8500/v1/status/leader"}}' nginx
await_match 30 'why gives the reason' '*only a port that this container publishes*' at_client why nosy
is NXDOMAIN response lookup nosy
remove stable canary nosy

[ "$ENGINE" = docker ] || return 0

step "the guide's deployment loses no request"
mkdir "$tmp/deployment"
cat >"$tmp/deployment/compose.yaml" <<'YML'
services:
  web:
    image: nginx
    command: [sh, -c, "sleep 1; exec httpd -f -p 80"]
    environment: {VERSION: "${VERSION}"}
    labels: {SERVICE_NAME: web, SERVICE_CHECK_HTTP: /, SERVICE_CHECK_INTERVAL: fast}
    network_mode: bridge
    ports: ["10.79.0.2:8096:80"]
    restart: unless-stopped
    stop_grace_period: 1s
YML
compose() { DOCKER_HOST=unix://$tmp/engine.sock "${in_netns[@]}" "$COMPOSE" --progress quiet -f "$tmp/deployment/compose.yaml" "$@" </dev/null; }
VERSION=1 compose up -d

spawn other "${in_netns[@]}" busybox httpd -f -p "$server:8096" -h "$tmp/web-image"
capture at_server services register -name web -port 8096
is "$server $client" lookup web

# call requests the service by its name, as long as the file "calling" exists, and prints what each request got.
call() {
  while [ -e "$tmp/calling" ]; do
    "${in_netns[@]}" curl -sf -m 5 "http://$(lookup web | sed -n 1p):8096/" || echo lost
  done
}
touch "$tmp/calling"
spawn caller call
caller=$!

recipe=$(block_with $guide sh 'muster drain -service web' | sed 's/^muster /at_client /; s/^docker compose /compose /')
for version in 2 3; do (export VERSION=$version && eval "$recipe"); done
is "$server $client" lookup web

rm "$tmp/calling"
wait "$caller"
echo "$(grep -c shop "$tmp/caller.log") requests were answered"
has_no lost "$tmp/caller.log" || fail "$(grep -c lost "$tmp/caller.log") requests were lost"
VERSION=3 compose down
capture at_server services deregister -id web
