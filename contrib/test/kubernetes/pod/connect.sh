# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# Connects Kubernetes to a cluster from `muster init`, as kubernetes.md says, and starts the callers.

step 'a muster cluster, with the service db on a host'
manage init >/dev/null
manage invite create -service db 2>/dev/null | on db1 sh -ec '
  echo "{\"service\": {\"name\": \"db\", \"port\": 8080}}" >/etc/muster.d/db.json
  muster enroll'
podman exec db1 systemd-run -q -p StandardError=null python3 -m http.server -d /srv 8080

step 'the application'
pause=$(block_with "$guide" yaml preStop)
sed "s/# PAUSE.*/$pause/" "$here/shop.yaml" | kubectl apply -f -
await_rollout shop web

step 'kubernetes.md: connect a Kubernetes cluster'
mkdir "$desk"
podman exec "$server" tar -C /usr/share/doc/muster/examples/kubernetes -c . | tar -C "$desk" -x
on_server "$guide" 'muster invite create'
copy_to_desk invitation
copy_to_desk token
use_image new agents.yaml
at_desk "$guide" 'kubectl apply -f rbac.yaml'
await_rollout muster muster
await_match 60 'why lists the pods' '*shop/web/web-*' at_desk "$guide" 'muster why web'

# The editor inserts the example at the start of the Corefile.
sed 's/^/    /' "$desk/Corefile" >"$desk/block"
KUBE_EDITOR="sed -i '/^  Corefile: |/r block'" at_desk "$guide" 'edit configmap coredns'
soon 'a pod finds the host' "${address[db1]}" from_pod db
soon 'the host finds the pods' "$(one_line ready_web_pods)" from_host web

podman exec db1 systemd-run -q -p StandardOutput=append:/root/calls /share/caller -dns 127.0.0.1:8600 -port 8080 web.service.consul.
await_callers

step 'neither the agent nor doctor complains of the pod'
pod_is_sound
has_no 'resolver plan' "$tmp/doctor.json"

# Each agent knocks at the gossip port of the other twice a second.
kubectl -n muster logs -l app.kubernetes.io/name=muster --tail -1 | has_no -E 'does not answer|memberlist.*(stream|receive)'
