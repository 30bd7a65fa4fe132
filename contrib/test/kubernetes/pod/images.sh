# shellcheck shell=bash disable=SC2034,SC2154 # a library of ../pod.sh
# The programs of Kubernetes, and the images of the machines and the pods. No image is pulled.

kubernetes_version=1.34.3

# Every node has this directory as /share, and imports the images in it.
share=$tmp/share

# install_programs sets $programs. $KUBERNETES_BIN may name a directory that has them already.
install_programs() {
  require tini-static:tini dnsmasq:dnsmasq-base openssl:openssl zstd:zstd

  programs=${KUBERNETES_BIN:-$tmp/conda/bin}
  [ -n "${KUBERNETES_BIN:-}" ] ||
    micromamba create -q -y -p "$tmp/conda" -c conda-forge etcd=3.4.16 coredns=1.8.4 \
      kubernetes-{server,node,client}=$kubernetes_version >&2
}

build_images() {
  local job name old_program

  # Nodes and hosts share this image. On a host, systemd must neither start containerd nor set the machine's sysctls.
  # shellcheck disable=SC2016 # mmdebstrap sets $1
  spawn image make_image kubernetes bookworm --include=containerd,runc,containernetworking-plugins,conntrack,iptables,jq \
    --customize-hook='chroot "$1" systemctl mask containerd systemd-sysctl'
  job=$!

  build_packages
  mkdir -p "$old_packages" "$share"
  build ./contrib/test/kubernetes/pod/caller
  cp "$tmp/build/caller" "$here/node.sh" "$share"

  busybox_root "$tmp/root"
  cp "$(command -v tini-static)" "$tmp/root/bin/tini"
  import_root base
  import_root pause --change 'ENTRYPOINT ["tini", "--", "sleep", "2147483647"]'
  cp "$share/caller" "$programs/coredns" "$tmp/root/bin"
  import_root tools

  mkdir "$tmp/old-tree"
  git archive "$last_release" contrib/{cluster,kubernetes,package} | tar -C "$tmp/old-tree" -x
  old_program=$(program_of_release "$last_release")
  build_muster_image old "$tmp/old-tree" "$old_program"
  build_muster_image new "$repo" "$MUSTER"

  for name in pause:test tools:test muster:old muster:new; do
    podman save -q -o "$share/${name/:/-}.tar" "localhost/$name"
  done
  wait $job || fail 'the image of the machines'
}

# import_root NAME PODMAN-FLAG...: makes the image localhost/NAME:test from the files in $tmp/root.
import_root() {
  tar -C "$tmp/root" -c . | podman import -q --change 'ENV PATH=/usr/local/bin:/bin' "${@:2}" - "localhost/$1:test" >/dev/null
}

# build_muster_image TAG TREE PROGRAM: builds a tree's Dockerfile, with a ready program in place of its first stage.
build_muster_image() {
  install -D "$3" "$tmp/built/out/muster"
  tar -C "$tmp/built" -c . | podman import -q - "localhost/build:$1" >/dev/null

  {
    echo 'ARG BASE_IMAGE'
    echo "FROM localhost/build:$1 AS build"
    sed -n '/ AS muster$/,$p' "$2/contrib/cluster/Dockerfile"
  } >"$tmp/Dockerfile"
  podman build -q --pull-never --layers=false --network none --format docker --build-arg BASE_IMAGE=localhost/base:test \
    -f "$tmp/Dockerfile" -t "localhost/muster:$1" "$2" >/dev/null
}
