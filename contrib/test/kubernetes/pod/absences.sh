# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# One agent on a cluster with a single usable node. It loses its servers, and is away until they revoke it.

step 'kubernetes.md: a single node'
kubectl cordon n1 n3
sed -i 's/replicas: 2/replicas: 1/' "$desk/agents.yaml"
apply_agents

# The guide's steps for a new invitation end with a rollout, which would hang with two replicas.
short_absence='s/-revoke-after 30m/-revoke-after 15s/'
new_invitation "$short_absence"
at_desk "$guide" 'patch secret'
await_pods muster muster
is n2 agents .spec.nodeName
pod=$(agents .metadata.name)

readiness() { agents '.status.conditions[] | select(.type == "Ready").status'; }
agent_log() { kubectl -n muster logs "$pod"; }
key_states() { json ".[] | select(.Node == \"$pod\") | if .Revoked then \"revoked\" else \"active\" end" manage host list; }

# follows NAME: the agent must be Ready, and must pass on a service that is registered now.
follows() {
  await 60 'a registration' register "$1" 192.0.2.1
  soon "a pod finds the service $1" 192.0.2.1 from_pod "$1"
  soon 'the agent is Ready' True readiness
}

# cut_off -I separates the node from the muster hosts, and cut_off -D ends that. Kubernetes still reaches the node.
cut_off() {
  podman exec n2 iptables -w "$1" INPUT -s "${address[$server]},${address[db1]}" -j DROP
  podman exec n2 iptables -w "$1" OUTPUT -d "${address[$server]},${address[db1]}" -j DROP
}

# has_saved NAME: the agent's saved catalog has this name. After a header, the file's rows are a Zstandard stream.
has_saved() { in_agent cat /var/lib/muster/view/dc1 | perl -0777 -pe 's/.*?(?=\x28\xb5\x2f\xfd)//s' | zstd -dcf | has -a "$1"; }

change_gossip_key() { await 60 'a new gossip key' manage keyring -rotate; }

step 'without servers the agent answers, also after a reboot'
follows first
await 90 'the saved copy' has_saved first
podman exec "$server" systemctl stop muster
cut_power n2
restore_power n2
soon 'the agent has restarted' true agents '.status.containerStatuses[0] | .restartCount > 0 and .ready'
soon 'it answers from its copy' 192.0.2.1 from_pod first
podman exec "$server" systemctl start muster
follows second

step 'its node is off for too long'
cut_power n2
soon 'the agent is revoked' revoked key_states
restore_power n2
follows third
is 'active revoked' key_states

step 'its node is cut off for too long, and misses a new CA and gossip key'
cut_off -I
soon 'the agent is revoked' 'revoked revoked' key_states
is True readiness
manage tls ca replace >/dev/null
change_gossip_key
cut_off -D
follows fourth

step 'it returns only with an open invitation'
cut_off -I
soon 'the agent is revoked' 'revoked revoked revoked' key_states
manage invite revoke "$(json '.[] | select(.RevokeAfter == 15e9).ID' manage invite list)"
cut_off -D
soon 'the agent is not Ready' False readiness
await_match 120 'it has tried to return' '*cannot enroll again*the invitation * is revoked*' agent_log

new_invitation "$short_absence"
kubectl -n muster patch secret muster -p "{\"data\": {\"invitation\": \"$(base64 -w 0 "$desk/invitation")\"}}"
follows fifth

step 'an operator revokes it during its absence'
cut_off -I
soon 'the agent is revoked' 'revoked revoked revoked revoked' key_states
manage host revoke "$pod" >/dev/null
change_gossip_key
cut_off -D
soon 'the agent is not Ready' False readiness
await_match 120 'it has tried to return' '*cannot enroll again*is revoked. To admit*' agent_log
is 'revoked revoked revoked revoked' key_states

step 'a new pod takes its place'
kubectl -n muster delete pod "$pod"
await_pods muster muster
follows sixth
