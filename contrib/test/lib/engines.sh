# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # uses lib.sh, and sets variables for the caller
# Runs one script on Docker and on Podman, side by side.

# on_both_engines SCRIPT ARGUMENT...: starts the script twice in the background, with $ENGINE set. await_engines waits for both.
# ENGINES may also name podman5, for which the script gets ENGINE=podman, and the program of conda-forge in $PODMAN.
engine_jobs=()
on_both_engines() {
  local name program
  require dockerd:docker.io podman:podman runc:runc catatonit:catatonit iptables:iptables "$static_busybox" dig:bind9-dnsutils \
    curl:curl jq:jq ip:iproute2 /usr/lib/podman/netavark:netavark /usr/lib/podman/aardvark-dns:aardvark-dns
  if ! unshare -m true 2>/dev/null; then
    skip 'both engines, because this machine allows no mount namespace'
    return
  fi
  mkdir -p /run/containers
  for name in ${ENGINES:-docker podman}; do
    program=podman
    [ "$name" != podman5 ] || { install_podman5 && program=$podman5; }

    # All Podmans of a machine keep their leases and the state of their DNS server in /run/containers.
    ENGINE=${name%5} PODMAN=$program unshare -m sh -c 'mount -t tmpfs run /run/containers && exec "$@"' sh "$@" > >(sed -u "s/^/$name: /") 2>&1 &
    engine_jobs+=($!)
  done
}

# install_podman5 sets $podman5, unless the user has. Debian has only Podman 4.
podman5=${PODMAN5:-}
install_podman5() {
  [ -z "$podman5" ] || return 0
  micromamba create -q -y -p "$tmp/podman5" -c conda-forge 'podman>=5.5,<6' >&2 || fail 'micromamba cannot install Podman 5'
  podman5=$tmp/podman5/bin/podman
}

await_engines() {
  local job status=0
  for job in "${engine_jobs[@]}"; do wait "$job" || status=1; done
  engine_jobs=()
  [ $status = 0 ] || fail 'a test on one of the engines'
}

# use_engine sets up $ENGINE, with its API at $tmp/engine.sock. It defines engine, the command prefix "${engine[@]}",
# and start_engine, which sets $engine_pid.
use_engine() {
  # shellcheck source=/dev/null
  . "$repo/contrib/test/lib/$ENGINE.sh"
  if [ "$ENGINE" = docker ]; then engine=("${docker[@]}"); else engine=("${podman[@]}"); fi
  start_engine
}
engine() { "$ENGINE" "$@"; }
start_engine() {
  if [ "$ENGINE" = docker ]; then
    start_dockerd
    engine_pid=$dockerd
  else
    spawn engine "${podman[@]}" system service --time 0 "unix://$tmp/engine.sock"
    engine_pid=$!
    await 30 'the Docker API' test -S "$tmp/engine.sock"
    chmod 660 "$tmp/engine.sock" # as podman.socket sets it
  fi
}

# run NAME ARGUMENT...: starts a container in the background.
run() { engine run -d --name "$@" >/dev/null; }
