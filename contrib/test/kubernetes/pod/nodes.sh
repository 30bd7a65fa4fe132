# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# The nodes fill up, and one loses power and returns with another address.

step 'a full cluster does not evict the agents'
greedy_pods() {
  kubectl -n shop get pods -l app=greedy -o json | jq -r '.items[].status.conditions[] | select(.type == "PodScheduled").status'
}
fill_cluster() {
  local cpus
  cpus=$(kubectl get node n1 -o 'jsonpath={.status.allocatable.cpu}')
  sed "s/HALF-A-NODE/$((cpus * 500))m/" "$here/greedy.yaml" | kubectl apply -f -

  soon 'two pods find no room beside the agents' 'False False True True True True' greedy_pods
}

before=$(one_line agents .metadata.name)
without_loss fill_cluster
is "$before" agents '.metadata | select(.deletionTimestamp == null).name'

step 'a new agent gets the room of the old one, before the waiting application does'
without_loss roll muster muster
kubectl -n shop delete deployment greedy --cascade=foreground

step 'a node loses power'
node=$(agents '.spec.nodeName | select(. != "n1")' | sed -n 1p)
pod=$(agents "select(.spec.nodeName == \"$node\").metadata.name")
from_host web | has "^10\.244\.${node#n}\." || fail "$node has no pod of web"
others=$(ready_web_pods | one_line grep -v "^10\.244\.${node#n}\.")

cut_power "$node"
soon 'its pod of web leaves DNS' "$others" from_host web

step 'it returns with another address'
address["$node"]=10.13.0.3${node#n}
restore_power "$node"
soon 'the same agent is a member at the new address' "${address[$node]}" \
  json ".[] | select(.Name == \"$pod\").Addr" manage members -status alive
soon 'the disruption budget allows a drain' 1 kubectl -n muster get pdb muster -o 'jsonpath={.status.disruptionsAllowed}'
is "${address[db1]}" podman exec db1 dig "@${address[$node]}" -p 8600 +short db.service.consul
is 700 kubectl -n muster exec "$pod" -- sh -c 'stat -c %a /var/lib/muster | tail -c 4'

await_rollout shop web
await_callers
