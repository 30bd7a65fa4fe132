#!/usr/bin/env bash
# Runs README's two commands on a newcomer's laptop: as an ordinary user, in a path with a space, with 16 threads, a dead
# proxy, an installed muster, and the first command still running. No test may use anything of that machine.
# Root then runs the tests that have skipped themselves.
# Usage: contrib/test/newcomer/laptop.sh [ARGUMENT...]
# Arguments replace the "./..." of "go test", such as "-run TestName ./dns".
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/lib.sh"
require nft:nftables inotifywait:inotify-tools
require_test_programs
make_tmp
[ -n "$isolated" ] || prepare_go
isolate --net --mount --uts -- "$@" || fail 'this machine allows no namespaces'

# The path is the same in each run, because it is part of the keys of Go's build cache.
home='/srv/new comer'
clone="$home/my projects/muster"
proxy=http://127.0.0.1:3128

variables=(
  "HOME=$home" "TMPDIR=$home/tmp" "PATH=$home/bin:$(go env GOROOT)/bin:/usr/bin:/bin"
  GOMAXPROCS=16 TZ=Asia/Kathmandu LANG=de_DE.UTF-8 SHELL=/bin/false NO_COLOR=1
  "HTTP_PROXY=$proxy" "HTTPS_PROXY=$proxy" "ALL_PROXY=$proxy" "http_proxy=$proxy" "https_proxy=$proxy"
  MUSTER_HTTP_ADDR=127.0.0.1:8500 MUSTER_HTTP_TOKEN_FILE=/etc/muster.d/tokens/management.token
  CONSUL_HTTP_ADDR=127.0.0.1:8500 CONSUL_HTTP_TOKEN=secret CONSUL_HTTP_SSL=true
  MUSTER_CONTROL_SOCKET=/run/muster/control.sock KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT=3128
)

# The first command has a group of its own, by which the firewall tells its packets from those of the tests.
tests_group=65534
agents_group=65533

# as_newcomer GROUP COMMAND... and as_root COMMAND... run a command in the clone, with only those variables.
as_newcomer() { setpriv --reuid nobody --regid "$1" --clear-groups env -i -C "$clone" "${variables[@]}" "${@:2}"; }
as_root() { env -i -C "$clone" "${variables[@]}" "PATH=$PATH" MUSTER_TEST_PROGRAMS=1 "$@"; }

# --- The laptop

make_home() {
  mkdir -p "$tmp/srv/new comer/"{bin,tmp,go/pkg,.cache} "$caches/laptop"
  copy_tree "$tmp$clone"
  chown -R nobody:nogroup "$tmp$home" "$caches/laptop"

  own_srv "$tmp/srv"
  mount_at "$home/.cache/go-build" --bind "$caches/laptop"
  mount_at "$home/go/pkg/mod" --bind -o ro "$(go env GOMODCACHE)"
}

# The laptop has an address and a default route. The route ends at an interface of the same namespace.
make_network() {
  echo Anns-Laptop.local >/proc/sys/kernel/hostname
  ip link add wlan0 type veth peer name router
  ip address add 192.168.77.2/24 dev wlan0
  ip link set router up
  ip link set wlan0 up
  ip route add default via 192.168.77.1
}

# Each of these programs only records that it was called.
install_programs() {
  local name
  for name in muster muster-discover consul systemctl resolvectl getent docker kubectl dig curl jq node bash zsh fish tar \
    unbound unbound-checkconf dnsmasq; do
    # shellcheck disable=SC2016 # the program expands them
    printf '#!/bin/sh\necho "$PWD: $0 $*" >>"%s"\nexit 1\n' "$home/called" >"$home/bin/$name"
    chmod 755 "$home/bin/$name"
  done
}

# The files are in overlays, which only this namespace sees. Everybody may read them, as root could.
install_muster() {
  local directory layer
  mount_at /srv/layers -t tmpfs tmpfs
  for directory in /etc /var/lib /run; do
    layer=/srv/layers$directory
    mkdir -p "$layer"/{upper,work}
    mount -t overlay overlay -o "lowerdir=$directory,upperdir=$layer/upper,workdir=$layer/work" $directory
  done

  mkdir -p "${installed[@]}" /etc/muster.d/tokens
  echo '{"server": true, "data_dir": "/var/lib/muster"}' >/etc/muster.d/enrolment.json
  echo 'b1f0c7de-0000-4000-8000-000000000001' >/etc/muster.d/tokens/management.token

  echo '127.0.0.1 localhost' >/etc/hosts # the overlay hides that of a container
  rm -f /etc/resolv.conf # it may be a link
  printf 'nameserver 127.0.0.1\nnameserver 192.168.77.1\nsearch service.consul\n' >/etc/resolv.conf
}
installed=(/etc/muster.d /var/lib/muster /run/muster /etc/consul.d)

# --- What the tests touch

watch_files() {
  spawn opened inotifywait --monitor --recursive --format 'used %w%f' --outfile "$tmp/opened" "${installed[@]}"
  await 30 inotifywait has 'Watches established' "$tmp/opened.log"
}

# The firewall notes each connection and datagram for another host, or for a port that a program of the laptop may have.
# Tests listen on ports from 10000 on, and take 1 and 2 for closed ones.
watch_packets() {
  nft -f - <<RULES
table inet watch {
  set reached4 { typeof ip daddr . th dport; flags dynamic; }
  set reached6 { typeof ip6 daddr . th dport; flags dynamic; }
  chain note {
    add @reached4 { ip daddr . th dport }
    add @reached6 { ip6 daddr . th dport }
  }
  chain output {
    type filter hook output priority 0
    meta skgid $agents_group accept
    ct direction reply accept comment "unbound asks from any port"
    meta l4proto tcp tcp flags & (syn | ack) != syn accept
    meta l4proto { tcp, udp } oif != "lo" jump note
    meta l4proto { tcp, udp } th dport 3-9999 jump note
  }
}
RULES
}
reached() { nft -j list table inet watch | jq -r '.nftables[].set.elem[]?.concat | "\(.[0]) port \(.[1])"'; }

# --- Skipped tests

run_skipped_tests() {
  local packages names
  skipped_tests newcomer | tee "$tmp/left"
  [ -s "$tmp/left" ] || return 0

  mapfile -t packages < <(cut -d' ' -f1 "$tmp/left" | sort -u)
  names=$(cut -d' ' -f2 "$tmp/left" | cut -d/ -f1 | sort -u | paste -sd'|')
  run_tests root as_root go test "${packages[@]}" -run "^($names)\$" -count=1 -json || check 'the tests as root' pass fail
  check_output 'tests that root cannot run either' '' skipped_tests root
}

# --- The run

make_home
make_network
install_programs
install_muster
umask 077

step 'the first command'
start_first_command as_newcomer $agents_group

step 'go test ./...'
watch_files
watch_packets
run_tests newcomer as_newcomer $tests_group go test "${@:-./...}" -count=1 -json || check 'the tests' pass fail

step 'the skipped tests, as root and with installed programs'
run_skipped_tests

check_output 'installed programs that a test has called' '' find "$home" -maxdepth 1 -name called -exec cat {} +
check_output 'files of the installed agent that a test has used' '' sort -u "$tmp/opened"
check_output 'addresses that a test has sent to' '' reached
check_output 'what the tests leave in TMPDIR' '' find "$home/tmp" -mindepth 1 -maxdepth 1 ! -name 'go-build*'
is '192.0.2.11 192.0.2.12' dig_at 127.0.0.1 api.service.consul
summarize
