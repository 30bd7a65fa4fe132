# shellcheck shell=bash disable=SC2154 # a library of ../pod.sh
# The network, the control plane and the machines. The control plane runs in Podman's network namespace, which has no
# route out. Each machine is a container with a namespace of its own, on a bridge in that one.

gateway=10.13.0.1
nodes=(n1 n2 n3) # the pods of nX are in 10.244.X.0/24
declare -A address=(
  [n1]=10.13.0.11 [n2]=10.13.0.12 [n3]=10.13.0.13
  [server1]=10.13.0.21 [server2]=10.13.0.22 [db1]=10.13.0.23
)

# Below Podman's usual parent, all machines together would get as much CPU time as one process of the control plane.
own_cgroup=(--cgroup-parent / --cgroups no-conmon)

# sysctls_of_machine prints the settings that a kubelet or a kube-proxy would change, if node.sh let them.
sysctls_of_machine() {
  grep . /proc/sys/vm/{overcommit_memory,panic_on_oom} /proc/sys/kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}
}

# --- The network

# start_network also starts the machines' resolver, which knows only the host name of a managed database.
start_network() {
  at_exit remove_network
  ip -n "$namespace" link add br0 type bridge
  ip -n "$namespace" address add $gateway/24 dev br0
  ip -n "$namespace" link set br0 up
  ip -n "$namespace" route add default dev br0 # kubeadm refuses to run without one

  echo "nameserver $gateway" >"$tmp/resolv.conf"
  spawn dnsmasq "${in_netns[@]}" dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts \
    --bind-interfaces --listen-address $gateway --local=/#/ --host-record=db.cloud.test,192.0.2.99
}

remove_network() {
  local machine
  crash_all # an API server takes a minute to stop while it has watchers
  for machine in "${!address[@]}"; do ip netns del "$namespace-$machine" 2>/dev/null; done
}

# plug_in MACHINE: gives a machine a new network stack, as a boot does.
plug_in() {
  local own=$namespace-$1 mac
  mac=02:13:00:00:00:${address[$1]##*.} # the same after a reboot, so that no neighbour has a stale one

  ip netns add "$own"
  ip -n "$namespace" link add "$1" type veth peer name eth0 address "$mac" netns "$own"
  ip -n "$namespace" link set "$1" master br0 up
  ip -n "$own" link set lo up
  ip -n "$own" link set eth0 up
  ip -n "$own" address add "${address[$1]}/24" dev eth0
  ip -n "$own" route add default via $gateway

  route_pods
}

# route_pods tells the control plane and every machine which node has which pods.
route_pods() {
  local node pods machine

  for node in "${nodes[@]}"; do
    pods=10.244.${node#n}.0/24
    ip -n "$namespace" route replace "$pods" via "${address[$node]}"

    for machine in "${!address[@]}"; do
      if [ "$machine" != "$node" ] && [ -e "/run/netns/$namespace-$machine" ]; then
        ip -n "$namespace-$machine" route replace "$pods" via "${address[$node]}"
      fi
    done
  done
}

# --- Kubernetes

kubectl() { "$tmp/bin/kubectl" "$@"; }

start_control_plane() {
  local pki=$tmp/pki kubeconfig=$tmp/super-admin.conf
  create_credentials

  mkdir "$tmp/bin"
  printf '#!/bin/sh\nexec %s "$@"\n' "${in_netns[*]} $programs/kubectl --kubeconfig $kubeconfig --cache-dir $tmp/cache" >"$tmp/bin/kubectl"
  chmod +x "$tmp/bin/kubectl"

  spawn etcd "${in_netns[@]}" "$programs/etcd" --data-dir "$tmp/etcd" --unsafe-no-fsync \
    --experimental-watch-progress-notify-interval 1s
  spawn api "${in_netns[@]}" "$programs/kube-apiserver" --etcd-servers http://127.0.0.1:2379 --advertise-address $gateway \
    --service-cluster-ip-range 10.96.0.0/12 --authorization-mode RBAC --client-ca-file "$pki/ca.crt" \
    --tls-cert-file "$pki/apiserver.crt" --tls-private-key-file "$pki/apiserver.key" \
    --kubelet-client-certificate "$pki/apiserver-kubelet-client.crt" --kubelet-client-key "$pki/apiserver-kubelet-client.key" \
    --kubelet-preferred-address-types InternalIP --service-account-issuer https://kubernetes.default.svc.cluster.local \
    --service-account-key-file "$pki/sa.pub" --service-account-signing-key-file "$pki/sa.key"
  await 180 'the API server' kubectl get --raw /readyz

  spawn controllers "${in_netns[@]}" "$programs/kube-controller-manager" --kubeconfig "$kubeconfig" --leader-elect=false \
    --secure-port 0 --service-account-private-key-file "$pki/sa.key" --root-ca-file "$pki/ca.crt"
  spawn scheduler "${in_netns[@]}" "$programs/kube-scheduler" --kubeconfig "$kubeconfig" --leader-elect=false --secure-port 0
  kubectl create clusterrolebinding kubelet --clusterrole system:kubelet-api-admin --user kube-apiserver-kubelet-client
}

create_credentials() {
  local name kubeadm=("${in_netns[@]}" "$programs/kubeadm" init phase)

  cat >"$tmp/kubeadm.yaml" <<EOF
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $gateway}
nodeRegistration: {name: control-plane, criSocket: "unix://$tmp/none.sock"} # or kubeadm looks for an engine
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v$kubernetes_version # or kubeadm asks the internet for the latest
certificatesDir: $tmp/pki
EOF
  for name in ca apiserver apiserver-kubelet-client; do
    "${kubeadm[@]}" certs $name --config "$tmp/kubeadm.yaml" >/dev/null
  done
  "${kubeadm[@]}" kubeconfig super-admin --config "$tmp/kubeadm.yaml" --kubeconfig-dir "$tmp" >/dev/null

  openssl genrsa -out "$tmp/pki/sa.key" 2048
  openssl pkey -in "$tmp/pki/sa.key" -pubout -out "$tmp/pki/sa.pub"
  cp "$tmp/super-admin.conf" "$tmp/pki/ca.crt" "$share"
}

start_nodes() {
  local node
  for node in "${nodes[@]}"; do
    plug_in "$node"
    mkdir -p "$tmp/$node"/{containerd,kubelet}
    touch "$tmp/$node.log"

    # containerd cannot keep its overlays on the overlay of a container, so it gets a directory of the machine.
    podman run -d --name "$node" --hostname "$node" --privileged --cgroupns private "${own_cgroup[@]}" --pids-limit 0 \
      --network "ns:/run/netns/$namespace-$node" --dns none -v "$tmp/resolv.conf:/etc/resolv.conf:ro" --tmpfs /run \
      -v "$tmp/$node/containerd:/var/lib/containerd" -v "$tmp/$node/kubelet:/var/lib/kubelet" \
      -v "$tmp/$node.log:/var/log/node.log" -v "$programs:/kubernetes:ro" -v "$share:/share:ro" \
      debian:kubernetes bash /share/node.sh >/dev/null
  done

  kubectl apply -f "$here/coredns.yaml"
  await_nodes
  await_rollout kube-system coredns
}

await_nodes() { await 180 'three ready nodes' kubectl wait --for condition=Ready --timeout 10s "${nodes[@]/#/node/}"; }

# await_rollout NAMESPACE DEPLOYMENT
await_rollout() {
  kubectl -n "$1" rollout status "deployment/$2" --timeout 240s >/dev/null ||
    fail "the rollout of $2: $(kubectl -n "$1" get pods,events -o wide)"
}

cut_power() {
  ip -n "$namespace" link del "$1"
  podman stop -t 0 "$1" >/dev/null
  ip netns del "$namespace-$1"
}

restore_power() {
  plug_in "$1"
  await 30 "$1 starts" podman start "$1"
}

# --- Hosts outside Kubernetes

start_host() {
  plug_in "$1"
  boot "$1" kubernetes "${own_cgroup[@]}" --network "ns:/run/netns/$namespace-$1" \
    --add-host "$1:${address[$1]}" -v "$tmp/resolv.conf:/etc/resolv.conf:ro" -v "$share:/share:ro"
  podman exec "$1" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
}
