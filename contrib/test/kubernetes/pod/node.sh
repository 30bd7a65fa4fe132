#!/usr/bin/env bash
# Process 1 of a Kubernetes node. The node is a privileged container that shares the kernel with a real machine, so this
# script first puts that machine's cgroups and sysctls out of the kubelet's reach.
set -euo pipefail
exec >>/var/log/node.log 2>&1

fail() {
  echo "FAIL: $1"
  exit 1
}

# confine_cgroups makes sure that the root of the cgroups, as the node sees it, is the container's own cgroup.
confine_cgroups() {
  local root=/sys/fs/cgroup controller

  if [ ! -e $root/cgroup.controllers ]; then # cgroup v1
    if grep -qv ':/$' /proc/self/cgroup; then fail 'the node has no cgroup namespace'; fi
    [ ! -e $root/cpu/release_agent ] || fail "the node sees the machine's root cgroup" # only the root has that file
    return
  fi

  [ "$(grep ^0:: /proc/self/cgroup)" = 0::/ ] || fail 'the node has no cgroup namespace'
  [ -e $root/cgroup.type ] || fail "the node sees the machine's root cgroup" # only the root lacks that file

  # With v2, a cgroup can hand its controllers to the cgroups of pods only while it has no processes of its own.
  mkdir -p $root/node
  echo $$ >$root/node/cgroup.procs
  for controller in $(<$root/cgroup.controllers); do echo "+$controller" >$root/cgroup.subtree_control; done
}

# confine_sysctls leaves only the settings of the node's own network writable. The kubelet refuses to start unless it
# can set six others, so it gets ordinary files in their place.
confine_sysctls() {
  local setting copy

  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  mount -o remount,bind,ro /sys

  for setting in /proc/sys/vm/{overcommit_memory,panic_on_oom} /proc/sys/kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
    copy=/run/sysctl-${setting##*/}
    cat "$setting" >"$copy"
    mount --bind "$copy" "$setting"
  done
}

# The plugin ptp routes between pods. A bridge would need the kernel module br_netfilter for Services.
configure_network() {
  echo 1 >/proc/sys/net/ipv4/ip_forward
  update-alternatives --quiet --set iptables /usr/sbin/iptables-legacy
  update-alternatives --quiet --set ip6tables /usr/sbin/ip6tables-legacy

  mkdir -p /etc/cni/net.d
  cat >/etc/cni/net.d/pods.conflist <<EOF
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": {
  "type": "host-local", "subnet": "10.244.${HOSTNAME#n}.0/24", "routes": [{"dst": "0.0.0.0/0"}]
}}]}
EOF
}

start_containerd() {
  local image

  cat >/etc/containerd/config.toml <<EOF
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
restrict_oom_score_adj = true
disable_hugetlb_controller = true
disable_apparmor = true # profiles belong to the machine's kernel
cni = { bin_dir = "/usr/lib/cni" }
EOF
  containerd --log-level warn &
  until ctr version >/dev/null 2>&1; do sleep 1; done

  [ ! -e /var/lib/containerd/imported ] || return 0
  for image in /share/*.tar; do ctr -n k8s.io images import "$image"; done
  touch /var/lib/containerd/imported
}

start_kubelet() {
  cat >/etc/kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: /share/ca.crt}}
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
syncFrequency: 10s # how soon a pod sees a changed Secret or ConfigMap
# The machine's memory, swap and disk are not the kubelet's to manage.
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
oomScoreAdj: 0
failSwapOn: false
evictionHard: {nodefs.available: 0%}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
EOF
  /kubernetes/kubelet --config /etc/kubelet.yaml --kubeconfig /share/super-admin.conf \
    --node-ip "$(ip -4 -json address show eth0 | jq -r '.[0].addr_info[0].local')" &
}

confine_cgroups
confine_sysctls
mount --make-rshared /
configure_network
start_containerd
start_kubelet
# The size of the table of connections is a setting of the whole machine, and 0 leaves it alone.
/kubernetes/kube-proxy --kubeconfig /share/super-admin.conf --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0 --oom-score-adj 0 &
wait
