# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# A node loses power twice, and a firewall hides a healthy one. n1 has the callers, so it keeps its power.

# writer prints the pod of the active agent, and node_of POD the node of an agent.
writer() {
  local secret
  secret=$(podman exec "$server" cat /etc/muster.d/tokens/management.token)
  podman exec "$server" curl -fsS -H "X-Consul-Token: $secret" 127.0.0.1:8500/v1/health/node/k8s-prod.lease |
    jq -r '.[0].Notes | fromjson.Agent'
}
node_of() { agents "select(.metadata.name == \"$1\").spec.nodeName"; }
node_readiness() { kubectl get node "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}'; }

# answers prints the pods and the node ports of web that the host finds. "podman exec" is too slow to time them.
answers() {
  nsenter "--net=/run/netns/$namespace-db1" dig @127.0.0.1 -p 8600 +short web.service.consul shop-web.service.consul
}

# addresses_without NODE prints the answers that a node's silence should leave.
addresses_without() {
  local other
  for other in "${nodes[@]}"; do
    [ "$other" != "$1" ] || continue
    echo "${address[$other]}"
    ready_web_pods | matches "^10\.244\.${other#n}\."
  done
}

count_answers() { answers | wc -l; }
await_all_answers() {
  await_nodes
  soon 'DNS has a pod and a node port of each node' 6 count_answers
  await_rollout muster muster
  await_rollout shop web
  await_callers
}

# lose_power NODE: fails the script unless the node's pod and its node port leave DNS long before Kubernetes notices.
lose_power() {
  local others calls began cut took
  others=$(one_line addresses_without "$1")
  calls=$(count_calls host-web)

  began=$(now_ms)
  cut_power "$1" &
  cut=$!
  poll 15 "$others" one_line answers || fail "15 s after $1 has lost power, DNS has '$got', want '$others'"
  took=$(($(now_ms) - began))
  wait $cut

  is True node_readiness "$1"
  echo "ok: the pod and the node port of $1 left DNS after $took ms"
  await_match 10 'why gives the cause' "*the node $1 does not answer on port 8301*" manage why web

  # They must not come back before Kubernetes takes them out.
  until [ "$(ready_web_pods | wc -l)" = 2 ]; do
    [ "$(one_line answers)" = "$others" ] || fail "$1 is back in DNS after $(($(now_ms) - began)) ms"
    [ $(($(now_ms) - began)) -lt 120000 ] || fail "Kubernetes does not notice that $1 is down"
    sleep 1
  done
  echo "ok: Kubernetes noticed after $(($(now_ms) - began)) ms"

  calls_of host-web | tail -n "+$((calls + 1))" >"$tmp/calls"
  echo "host-web lost $(matches -cv ' ok ' "$tmp/calls") of $(wc -l <"$tmp/calls") requests"
}

step 'a NodePort Service for the pods of web'
allow_shop_names
kubectl apply -f "$here/nodeport.yaml"
if [ "$(node_of "$(writer)")" = n1 ]; then
  kubectl -n muster delete pod "$(writer)"
  await_pods muster muster
fi
await_all_answers

step 'the node of the active agent loses power'
pod=$(writer)
node=$(node_of "$pod")
[ "$node" != n1 ] || fail 'the active agent is still on n1'
lose_power "$node"

step 'it returns with another address'
address["$node"]=10.13.0.3${node#n}
restore_power "$node"
soon 'the same agent is a member at the new address' "${address[$node]}" \
  json ".[] | select(.Name == \"$pod\").Addr" manage members -status alive
soon 'the disruption budget allows a drain' 1 kubectl -n muster get pdb muster -o 'jsonpath={.status.disruptionsAllowed}'
is "${address[db1]}" podman exec db1 dig "@${address[$node]}" -p 8600 +short db.service.consul
is 700 kubectl -n muster exec "$pod" -- sh -c 'stat -c %a /var/lib/muster | tail -c 4'
await_all_answers

step 'a node without the active agent loses power'
[ "$(writer)" != "$pod" ] || fail "$pod is the active agent again"
lose_power "$node"
restore_power "$node"
await_all_answers

step 'a firewall begins to drop the knocks at a healthy node'
node=$(printf '%s\n' "${nodes[@]}" | grep -vxFf <(agents .spec.nodeName))
hide_node() {
  podman exec "$node" iptables -w -I INPUT -p tcp --dport 8301 -j DROP
  is "$(one_line addresses_without "$node")" answers
  soon 'its pod returns after a minute' 6 count_answers
}
without_loss hide_node

# The first node has really died, so doctor names only this one.
await_match 30 'doctor on a server names the node' "*until Kubernetes notices: $node\"*" manage doctor -format json
podman exec "$node" iptables -w -D INPUT -p tcp --dport 8301 -j DROP
kubectl delete -f "$here/nodeport.yaml"
