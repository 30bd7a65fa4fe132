# Sourced: podman in a network namespace of its own, where ports and networks of this machine do not matter.
# shellcheck shell=bash
# It sets $tmp, which goes at the end, and defines podman, dig_there (dig in the namespace), fail and await.

fail() { echo "FAIL: $1"; exit 1; }

# await SECONDS WHAT COMMAND...: until the command succeeds.
await() {
  local until=$((SECONDS + $1)) what=$2
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt "$until" ] || fail "not within time: $what"
    sleep 0.1
  done
}

need=()
for pair in podman:podman runc:runc iptables:iptables busybox:busybox-static mmdebstrap:mmdebstrap dig:bind9-dnsutils jq:jq; do
  command -v "${pair%%:*}" >/dev/null || need+=("${pair##*:}")
done
for helper in netavark aardvark-dns; do
  [ -x /usr/lib/podman/$helper ] || need+=("$helper")
done
if [ ${#need[@]} -gt 0 ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}" >/dev/null
fi

tmp=$(mktemp -d)
namespace=muster-ci-$$
if ! ip netns add "$namespace" 2>/dev/null; then
  echo 'SKIPPED: no network namespace can be made here, so no container was run'
  exit 0
fi
inside=(nsenter "--net=/run/netns/$namespace")
"${inside[@]}" ip link set lo up
mkdir -p "$tmp/storage" "$tmp/run"
cat >"$tmp/containers.conf" <<CONF
[engine]
runtime="runc"
cgroup_manager="cgroupfs"
events_logger="file"
[network]
network_backend="netavark"
network_config_dir="$tmp/net"
default_subnet="10.77.0.0/16"
[containers]
default_ulimits=["nofile=20000:20000","nproc=4096:4096"]
CONF
export CONTAINERS_CONF=$tmp/containers.conf

# Without systemd podman cannot set timers for health checks, and says so each time.
podman=("${inside[@]}" podman --root "$tmp/storage" --runroot "$tmp/run")
podman() { "${podman[@]}" "$@" 2> >(grep -v 'unable to get systemd connection' >&2); }
dig_there() { "${inside[@]}" dig +tries=1 +time=2 "$@"; }

service=''
# shellcheck disable=SC2317 # the trap calls it
finish() {
  local code=$?
  [ -z "$service" ] || kill "$service" 2>/dev/null || true
  podman rm -f -t 0 -a >/dev/null 2>&1 || true
  ip netns del "$namespace" || true
  umount -R "$tmp/storage/overlay" 2>/dev/null || true
  rm -rf "$tmp" || true
  exit $code
}
trap finish EXIT
