# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# The new manifest is applied over that of the last release.

step 'the manifest of the last release'
kubectl delete -f "$desk/agents.yaml" --cascade=foreground
kubectl cordon n1 # with only two nodes, a new agent has to wait for the ports of an old one
cp "$tmp/old-tree/contrib/kubernetes/agents.yaml" "$desk/old.yaml"
use_image old old.yaml
kubectl apply -f "$desk/old.yaml"
await_pods muster muster
await_callers

step 'the new manifest over it, still with the old image'
use_image old agents.yaml
without_loss apply_agents
kubectl -n muster get events | has_no Preempted
pod_is_sound

# If the new manifest drops an object, upgrades.md must tell the operator to delete it.
step 'nothing is left to delete'
objects_in() { kubectl get -f "$desk/$1" -o name | sort; }
left_over() { comm -23 <(objects_in old.yaml) <(objects_in agents.yaml); }
is '' left_over

step 'the new image'
use_image new agents.yaml
without_loss apply_agents
kubectl uncordon n1
