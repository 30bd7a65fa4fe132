#!/usr/bin/env bash
# Runs the pod of agents.yaml with `podman kube play`, behind a real CoreDNS with the shipped Corefile. The script does the
# work of the kubelet and of kube-proxy that Podman leaves out. No API server runs; run.sh tests the copy of Services.
# Usage: contrib/test/kubernetes/pod.sh [STATIC-MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
require podman:podman runc:runc catatonit:catatonit iptables:iptables "$static_busybox" dig:bind9-dnsutils curl:curl jq:jq \
  ip:iproute2 /usr/lib/podman/netavark:netavark /usr/lib/podman/aardvark-dns:aardvark-dns
setup "$@"
COREDNS=${COREDNS:-$(conda_program coredns)}
export COREDNS
isolate --net --mount || {
  skip 'the pod, because this machine allows no namespaces'
  exit
}
. "$repo/contrib/test/lib/hosts.sh"
. "$repo/contrib/test/lib/podman.sh"

manifest=$repo/contrib/kubernetes/agents.yaml name=muster-7d9f-x2k
ip=([server]=10.9.0.1 [node]=10.9.0.2)
settings='"leave_on_terminate": false'
# shipped PATTERN: prints what the group of a pattern first matches in the manifest.
shipped() { sed -nE "s/.*$1.*/\1/p" "$manifest" | sed -n 1p; }
on_node() { "${in_netns[@]}" "$@"; }

step 'the image, from the Dockerfile and a ready program'
busybox_root "$tmp/root"
tar -C "$tmp/root" -c . | podman import -q --change 'ENV PATH=/usr/local/bin:/bin' - localhost/base >/dev/null
install -D "$MUSTER" "$tmp/built/out/muster"
tar -C "$tmp/built" -c . | podman import -q - localhost/build >/dev/null
{ echo 'ARG BASE_IMAGE' && echo 'FROM localhost/build AS build' && sed -n '/ AS muster$/,$p' contrib/cluster/Dockerfile; } >"$tmp/Dockerfile"
podman build -q --layers=false --network none --format docker --build-arg BASE_IMAGE=localhost/base -f "$tmp/Dockerfile" \
  -t "$(shipped '&image ([^ ]+)')" . >/dev/null

step 'a server, and a node with CoreDNS'
ip link add cable type veth peer name eth0 netns "$namespace"
ip address add "${ip[server]}/24" dev cable
ip link set cable up
on_node ip address add "${ip[node]}/24" dev eth0
on_node ip link set eth0 up
service_ip=$(shipped 'clusterIP: ([0-9.]+)')
on_node ip route add "$service_ip" dev eth0
for protocol in UDP TCP; do
  on_node iptables -t nat -A OUTPUT -d "$service_ip" -p $protocol --dport "$(shipped " port: ([0-9]+),.*$protocol")" \
    -j DNAT --to "${ip[node]}:$(shipped "targetPort: ([0-9]+),.*$protocol")"
done
spawn coredns "${in_netns[@]}" "$COREDNS" -conf contrib/kubernetes/Corefile
init server
start server
ready server
mkdir "$tmp/secret"
echo unused >"$tmp/secret/token"
invite() { at server invite create -ttl 8760h -revoke-after 15s -service none >"$tmp/secret/invitation" 2>>"$tmp/invite.log"; }
invite

lookup() { netns_dig @127.0.0.1 +short db.service.consul "$@"; }
move_db() { api server /v1/catalog/register -o /dev/null -X PUT -d "{\"Node\": \"db\", \"Address\": \"$1\", \"Service\": {\"Service\": \"db\"}}"; }
host_states() { json ".[] | select(.Node == \"$name\") | if .Revoked then \"revoked\" else \"active\" end" at server host list; }
await_states() { await_match 90 "the pod's keys are $1" "$1" one_line host_states; }
read -ra probe < <(shipped 'exec: \{command: \[(.*)\]' | tr -d ,)
readiness() { podman exec "$agent" "${probe[@]}" && echo Ready; }
node_health() { api server /v1/health/node/$name | jq -r '.[].Status'; }
# follows ADDRESS: the pod must pass on a change, be Ready, and be a live node.
follows() {
  await 30 'a registration' move_db "$1"
  await_match 90 'CoreDNS has the new address' "$1" lookup
  is Ready readiness
  is passing node_health
}
# kill_pod also waits for conmon, which cleans up after the container. A late cleanup stops the restarted pod in Podman 4.3.
kill_pod() {
  local conmon
  conmon=$(podman inspect --format '{{.State.ConmonPid}}' "$agent")
  podman pod stop -t 0 "$pod" >/dev/null
  await 30 "Podman's cleanup" test ! -e "/proc/$conmon/exe"
}

step 'the pod enrolls and answers'
# One node has room for one pod. Podman 4.3 expands no arguments, takes no ports on the host's network, and does not
# mount a Secret as Kubernetes does. With a restart policy, it also repeats the init container.
sed -e 's/replicas: 2/replicas: 1/' -e "s/\$(POD_NAME)/$name/" -e "s/\$(POD_IP)/${ip[node]}/" -e '/fieldRef/d' -e '/containerPort/d' \
  -e "s|secret: {[^}]*}|hostPath: {path: $tmp/secret}|" -e '/hostNetwork/a\      restartPolicy: Never' "$manifest" >"$tmp/pod.yaml"
podman kube play -q --log-driver k8s-file --log-opt "path=$tmp/pod.log" "$tmp/pod.yaml" >/dev/null
pod=$(podman pod ps -q) agent=$(podman ps -aq --filter 'name=-agent$')
follows 10.1.0.1
is 10.1.0.1 lookup +tcp

step 'without servers it stays Ready, also after a restart'
await 90 'the saved copy' podman exec "$agent" grep -rq 10.1.0.1 /var/lib/muster/view
stop "${pid[server]}"
kill_pod
podman pod start "$pod" >/dev/null
is Ready readiness
is 10.1.0.1 lookup
start server
follows 10.1.0.2

step 'its node is off for too long'
kill_pod
await_states revoked
podman pod start "$pod" >/dev/null
follows 10.1.0.3
await_states 'active revoked'

step 'its node is cut off for too long, and misses a new CA and gossip key'
change_gossip_key() {
  local old=$key change
  key=$("$MUSTER" keygen)
  for change in "-install=$key" "-use=$key" "-remove=$old"; do await 30 "keyring ${change%%=*}" at server keyring "$change"; done
}
key=$(jq -r .encrypt "$tmp/server.d/enrolment.json")
ip link set cable down
await_states 'revoked revoked'
is Ready readiness
at server tls ca replace >/dev/null
change_gossip_key
ip link set cable up
follows 10.1.0.4

step 'it returns only with an open invitation'
ip link set cable down
await_states 'revoked revoked revoked'
at server invite revoke "$(json '.[] | select(.RevokeAfter > 0).ID' at server invite list)"
ip link set cable up
patience=90 refused "the host $name is revoked" readiness
await 90 'the agent has tried to return' grep 'cannot enroll again.*the invitation .* is revoked' "$tmp/pod.log"
is $name members left at server
invite
follows 10.1.0.5

step 'an operator revokes it after its absence, and changes the gossip key'
ip link set cable down
await_states 'revoked revoked revoked revoked'
at server host revoke $name >/dev/null
change_gossip_key
ip link set cable up
patience=90 refused 'not ready' readiness
await 90 'the agent has tried to return' grep 'cannot enroll again.*is revoked. To admit' "$tmp/pod.log"
refused 'not ready' readiness
kill_pod
podman pod start "$pod" >/dev/null
is 'exited 1' podman inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$agent"
await_states 'revoked revoked revoked revoked'
echo 'the pod passed'
