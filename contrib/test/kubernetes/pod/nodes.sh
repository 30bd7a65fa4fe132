# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# The nodes fill up.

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
