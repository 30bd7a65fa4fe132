# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# Tests "muster resolver" on a private copy of /etc. It must detect each resolver, configure it, and undo that.

test_resolver_setup() {
  [ -n "$isolated" ] || { skip 'muster resolver: it needs port 53 and a private /etc'; return; }
  local http port=53 server
  IFS=: read -r _ _ http _ <<<"${agents[0]}"
  export MUSTER_HTTP_ADDR=127.0.0.1:$http
  cp -a /etc "$tmp/etc"
  mount --bind "$tmp/etc" /etc
  [ -n "$resolved_pid" ] || mount -t tmpfs none /run
  test_setup_unbound
  test_setup_dnsmasq
  test_setup_networkmanager
  [ -z "$resolved_pid" ] || test_setup_resolved
}
exit_code() { "$@" >>"$tmp/setup.log" 2>&1 && echo 0 || echo $?; }
output() { "$@" 2>&1 || true; }
plan_field() { output "$MUSTER" resolver plan | sed -n "s/^$1: *//p"; }
# use_resolver ADDRESS: points resolv.conf at a resolver and waits until it replies.
use_resolver() {
  server=$1
  echo "nameserver $1" >/etc/resolv.conf
  expect_within 30 'starts' yes has_reply
}
has_reply() { [ -n "$(answer localhost)" ] && echo yes || echo no; }
expect_applied() {
  expect 'check' 0 exit_code "$MUSTER" resolver check api.service.consul
  expect 'getaddrinfo' "$api" lookup ahosts api.service.consul
  expect 'getaddrinfo by address' 'api.service.dc1.consul' lookup hosts 10.77.0.11
}
expect_undone() {
  expect 'check after undo' 1 exit_code "$MUSTER" resolver check api.service.consul
  expect 'nothing is left' 'There is nothing that muster wrote.' undo_without_warnings
}
# undo warns of the files that earlier parts have written by hand.
undo_without_warnings() { output "$MUSTER" resolver undo | grep -v '^Warning: .* muster did not write it'; }

test_setup_unbound() { # muster validates the whole configuration and reloads unbound with a signal
  who='muster resolver, unbound'
  rm -rf /etc/unbound
  mkdir -p /etc/unbound/unbound.conf.d
  cat >/etc/unbound/unbound.conf <<'CONF'
server:
  directory: "/etc/unbound"
  chroot: ""
  username: ""
  pidfile: "/run/unbound.pid"
  use-syslog: no
  interface: 127.0.0.5
  private-address: 10.0.0.0/8
include-toplevel: "/etc/unbound/unbound.conf.d/*.conf"
remote-control:
  control-enable: no
CONF
  spawn setup-unbound unbound -d -c /etc/unbound/unbound.conf
  use_resolver 127.0.0.5
  expect 'is detected' "unbound (/etc/resolv.conf asks 127.0.0.5, which is unbound (pid $!))" plan_field Resolver
  expect 'apply' 0 exit_code "$MUSTER" resolver apply
  expect_applied
  expect 'apply for a network within one that unbound denies' 0 exit_code "$MUSTER" resolver apply -reverse 10.77.0.0/16
  expect_applied
  expect 'undo' 0 exit_code "$MUSTER" resolver undo
  expect_undone
  printf 'server:\n  no-such-option: 1\n' >/etc/unbound/unbound.conf.d/broken.conf
  expect 'apply to a broken configuration' 1 exit_code "$MUSTER" resolver apply
  expect 'changes nothing' broken.conf ls /etc/unbound/unbound.conf.d
  stop "$!"
}
test_setup_dnsmasq() { # dnsmasq needs a restart, which muster cannot do without systemd
  local start=(dnsmasq -k -u root --pid-file= --log-facility=-)
  who='muster resolver, dnsmasq'
  rm -rf /etc/dnsmasq.d /etc/default/dnsmasq
  mkdir -p /etc/dnsmasq.d
  printf '%s\n' no-resolv no-hosts bind-interfaces listen-address=127.0.0.6 stop-dns-rebind bogus-priv 'conf-dir=/etc/dnsmasq.d/,*.conf' >/etc/dnsmasq.conf
  spawn setup-dnsmasq "${start[@]}"
  use_resolver 127.0.0.6
  expect 'is detected' "dnsmasq (/etc/resolv.conf asks 127.0.0.6, which is dnsmasq (pid $!))" plan_field Resolver
  expect 'apply that cannot reload' 1 exit_code "$MUSTER" resolver apply
  stop "$!"
  spawn setup-dnsmasq "${start[@]}"
  use_resolver 127.0.0.6
  expect 'apply again' 0 exit_code "$MUSTER" resolver apply
  expect_applied
  expect 'undo that cannot reload' 1 exit_code "$MUSTER" resolver undo
  stop "$!"
  spawn setup-dnsmasq "${start[@]}"
  use_resolver 127.0.0.6
  expect_undone
  stop "$!"
}
# fake_systemctl installs a systemctl that logs its arguments and runs the script on standard input.
fake_systemctl() {
  mkdir -p /run/systemd/system "$tmp/bin"
  # shellcheck disable=SC2016 # the generated script expands it
  { printf '#!/bin/sh\necho "systemctl $*" >>%q\n[ "$1" = is-active ] && exit\n' "$tmp/setup.log"; cat; } >"$tmp/bin/systemctl"
  chmod +x "$tmp/bin/systemctl"
  PATH=$tmp/bin:${PATH#"$tmp/bin:"}
}
count_reloads() { grep -c "^systemctl re.* $1\$" "$tmp/setup.log" || true; }

test_setup_networkmanager() { # NetworkManager writes resolv.conf itself, and uses dnsmasq once muster has configured it
  who='muster resolver, NetworkManager'
  mount -t overlay overlay -o "lowerdir=$tmp/nm/root/usr:/usr" /usr 2>/dev/null || { skip 'muster resolver, NetworkManager: this machine allows no overlay mount'; return; }
  cp -an "$tmp/nm/root/etc" / 2>/dev/null || true
  if [ ! -x /usr/sbin/NetworkManager ] || [ ! -x /usr/bin/dbus-daemon ]; then
    skip 'muster resolver, NetworkManager: its packages are unavailable'
    return
  fi
  id messagebus >/dev/null 2>&1 || { echo 'messagebus:x:991:991::/:/usr/sbin/nologin' >>/etc/passwd; echo 'messagebus:x:991:' >>/etc/group; }
  start_networkmanager
  expect_within 30 'starts' 'nameserver 192.0.2.53' grep nameserver /etc/resolv.conf
  expect 'is detected' 'NetworkManager (NetworkManager wrote /etc/resolv.conf)' plan_field Resolver
  expect 'plan while the port is taken' 1 exit_code "$MUSTER" resolver plan
  stop "$muster_53_pid"
  expect 'apply' 0 exit_code "$MUSTER" resolver apply
  expect 'reloads' 1 count_reloads NetworkManager
  expect 'is detected again' "NetworkManager (/etc/resolv.conf asks 127.0.0.1, which is dnsmasq (pid $(cat /run/NetworkManager/dnsmasq.pid)))" plan_field Resolver
  expect 'apply again' 0 exit_code "$MUSTER" resolver apply
  expect_applied
  expect 'undo' 0 exit_code "$MUSTER" resolver undo
  poll 30 'nameserver 192.0.2.53' grep nameserver /etc/resolv.conf || true
  expect_undone
  stop "$!"
}
start_networkmanager() { # gives it a link, and fakes the udev state that it waits for
  mkdir -p /run/dbus /run/udev/data /etc/NetworkManager/system-connections
  rm -f /etc/NetworkManager/conf.d/* /etc/NetworkManager/dnsmasq.d/*
  echo 'nameserver 192.0.2.9' >/etc/resolv.conf
  printf '[main]\nplugins=keyfile\nno-auto-default=*\n' >/etc/NetworkManager/NetworkManager.conf
  ip link add nm0 type veth peer name nm1
  ip link set nm0 up
  ip link set nm1 up
  mount -t sysfs sysfs /sys
  touch /run/udev/control
  local link
  for link in /sys/class/net/*; do echo I:1 >"/run/udev/data/n$(cat "$link/ifindex")"; done
  cat >/etc/NetworkManager/system-connections/nm0.nmconnection <<'CONF'
[connection]
id=nm0
uuid=8a1d2d50-0000-4000-8000-000000000001
type=ethernet
interface-name=nm0
[ipv4]
method=manual
address1=198.51.100.1/24,198.51.100.254
dns=192.0.2.53;
[ipv6]
method=disabled
CONF
  chmod 600 /etc/NetworkManager/system-connections/*
  fake_systemctl <<<'nmcli general reload'
  spawn setup-dbus dbus-daemon --system --nofork --nopidfile
  await 30 'the system bus' test -S /run/dbus/system_bus_socket
  spawn setup-networkmanager NetworkManager --no-daemon
}

stop_restarted_resolved() { kill "$(<"$tmp/resolved.pid")" 2>/dev/null; }

test_setup_resolved() {
  who='muster resolver, systemd-resolved'
  rm -rf /run/systemd/resolved.conf.d /etc/systemd/resolved.conf.d
  fake_systemctl <<SH
old=\$(cat "$tmp/resolved.pid")
kill "\$old"
while readlink "/proc/\$old/exe"; do sleep 0.05; done >/dev/null
setsid "$resolved_binary" >>"$tmp/systemd-resolved.log" 2>&1 &
echo \$! >"$tmp/resolved.pid"
# Wait until it has left this script's process group, which is killed when the script ends.
until readlink "/proc/\$!/exe" | grep systemd-resolved; do sleep 0.05; done >/dev/null
SH
  echo "$resolved_pid" >"$tmp/resolved.pid"
  at_exit stop_restarted_resolved
  systemctl restart systemd-resolved
  use_resolver 127.0.0.53
  expect 'is detected' 'systemd-resolved (/etc/resolv.conf asks 127.0.0.53, where systemd-resolved listens)' plan_field Resolver
  expect 'apply' 0 exit_code "$MUSTER" resolver apply
  expect 'reloads' 2 count_reloads systemd-resolved # with the restart above
  expect_applied
  expect 'undo' 0 exit_code "$MUSTER" resolver undo
  poll 30 1 exit_code "$MUSTER" resolver check api.service.consul || true
  expect_undone

  who='muster resolver, systemd-resolved with DNS='
  printf '[Resolve]\nDNS=127.0.0.1:%s\n' "$closed_port" >/etc/systemd/resolved.conf
  expect 'apply, if muster does not forward to that server' 1 exit_code "$MUSTER" resolver apply
  printf '[Resolve]\nDNS=127.0.0.1:%s\n' "$upstream_port" >/etc/systemd/resolved.conf
  expect 'apply' 0 exit_code "$MUSTER" resolver apply
  expect_applied
  expect 'other names' 198.51.100.7 lookup ahosts db.example.net
  expect 'undo' 0 exit_code "$MUSTER" resolver undo
}
