# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/downstreams/run.sh
# "muster resolver" on a host with an /etc of its own: it has to find the resolver, set it up, and take that back.

helper() {
  [ -n "$inside" ] || { skip 'muster resolver: it needs port 53 and an /etc of its own'; return; }
  local http port=53 server
  IFS=: read -r _ _ http _ <<<"${agents[0]}"
  export MUSTER_HTTP_ADDR=127.0.0.1:$http
  cp -a /etc "$tmp/etc"
  mount --bind "$tmp/etc" /etc
  [ -n "$resolved_pid" ] || mount -t tmpfs none /run
  helper_unbound
  helper_dnsmasq
  helper_networkmanager
  [ -z "$resolved_pid" ] || helper_resolved
}
code() { "$@" >>"$tmp/helper.log" 2>&1 && echo 0 || echo $?; }
says() { "$@" 2>&1 || true; }
planned() { says "$muster" resolver plan | sed -n "s/^$1: *//p"; } # planned FIELD: a line of the plan
# up ADDRESS: that resolver answers something, and programs ask it.
up() {
  server=$1
  echo "nameserver $1" >/etc/resolv.conf
  within 20 yes has_reply || verdict 'comes up' yes "$got"
}
has_reply() { [ -n "$(answer localhost)" ] && echo yes || echo no; }
knows() { # knows: programs find what muster has, by every hop
  is 'check' 0 code "$muster" resolver check api.service.consul
  is 'getaddrinfo' "$api" lookup ahosts api.service.consul
  is 'getaddrinfo by address' 'api.service.dc1.consul' lookup hosts 10.77.0.11
}
forgot() {
  is 'check after undo' 1 code "$muster" resolver check api.service.consul
  is 'nothing is left' 'There is nothing that muster wrote.' says "$muster" resolver undo
}

helper_unbound() { # the checker of the whole configuration, and a reload by signal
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
  run helper-unbound unbound -d -c /etc/unbound/unbound.conf
  up 127.0.0.5
  is 'is found' "unbound (/etc/resolv.conf asks 127.0.0.5, which is unbound (pid ${pids[-1]}))" planned Resolver
  is 'apply' 0 code "$muster" resolver apply
  knows
  is 'apply for a network within one that unbound denies' 0 code "$muster" resolver apply -reverse 10.77.0.0/16
  knows
  is 'undo' 0 code "$muster" resolver undo
  forgot
  printf 'server:\n  no-such-option: 1\n' >/etc/unbound/unbound.conf.d/broken.conf
  is 'apply to a broken configuration' 1 code "$muster" resolver apply
  is 'leaves it as it was' broken.conf ls /etc/unbound/unbound.conf.d
  end "${pids[-1]}"
}
helper_dnsmasq() { # which has to be restarted, by somebody else where there is no systemd
  local start=(dnsmasq -k -u root --pid-file= --log-facility=-)
  who='muster resolver, dnsmasq'
  rm -rf /etc/dnsmasq.d /etc/default/dnsmasq
  mkdir -p /etc/dnsmasq.d
  printf '%s\n' no-resolv no-hosts bind-interfaces listen-address=127.0.0.6 stop-dns-rebind bogus-priv 'conf-dir=/etc/dnsmasq.d/,*.conf' >/etc/dnsmasq.conf
  run helper-dnsmasq "${start[@]}"
  up 127.0.0.6
  is 'is found' "dnsmasq (/etc/resolv.conf asks 127.0.0.6, which is dnsmasq (pid ${pids[-1]}))" planned Resolver
  is 'apply that cannot reload' 1 code "$muster" resolver apply
  end "${pids[-1]}"
  run helper-dnsmasq "${start[@]}"
  up 127.0.0.6
  is 'apply again' 0 code "$muster" resolver apply
  knows
  is 'undo that cannot reload' 1 code "$muster" resolver undo
  end "${pids[-1]}"
  run helper-dnsmasq "${start[@]}"
  up 127.0.0.6
  forgot
  end "${pids[-1]}"
}
# systemctl_does: what stands in for systemctl does as the rest of the input says.
systemctl_does() {
  mkdir -p /run/systemd/system "$tmp/bin"
  # shellcheck disable=SC2016 # for the script to expand
  { printf '#!/bin/sh\necho "systemctl $*" >>%q\n[ "$1" = is-active ] && exit\n' "$tmp/helper.log"; cat; } >"$tmp/bin/systemctl"
  chmod +x "$tmp/bin/systemctl"
  PATH=$tmp/bin:${PATH#"$tmp/bin:"}
}
reloaded() { grep -c "^systemctl re.* $1\$" "$tmp/helper.log" || true; }

helper_networkmanager() { # which writes resolv.conf until it is set up, and has dnsmasq resolve then
  who='muster resolver, NetworkManager'
  mount -t overlay overlay -o "lowerdir=$tmp/nm/root/usr:/usr" /usr 2>/dev/null || { skip 'muster resolver, NetworkManager: no overlay can be made here'; return; }
  cp -an "$tmp/nm/root/etc" / 2>/dev/null || true
  if [ ! -x /usr/sbin/NetworkManager ] || [ ! -x /usr/bin/dbus-daemon ]; then
    skip 'muster resolver, NetworkManager: the packages could not be had'
    return
  fi
  id messagebus >/dev/null 2>&1 || { echo 'messagebus:x:991:991::/:/usr/sbin/nologin' >>/etc/passwd; echo 'messagebus:x:991:' >>/etc/group; }
  start_networkmanager
  within 20 'nameserver 192.0.2.53' grep nameserver /etc/resolv.conf || verdict 'comes up' 'nameserver 192.0.2.53' "$got"
  is 'is found' 'NetworkManager (NetworkManager wrote /etc/resolv.conf)' planned Resolver
  is 'plan while the port is taken' 1 code "$muster" resolver plan
  end "$muster_53_pid"
  is 'apply' 0 code "$muster" resolver apply
  is 'had it reload' 1 reloaded NetworkManager
  is 'is found again' "NetworkManager (/etc/resolv.conf asks 127.0.0.1, which is dnsmasq (pid $(cat /run/NetworkManager/dnsmasq.pid)))" planned Resolver
  is 'apply again' 0 code "$muster" resolver apply
  knows
  is 'undo' 0 code "$muster" resolver undo
  within 20 'nameserver 192.0.2.53' grep nameserver /etc/resolv.conf || true
  forgot
  end "${pids[-1]}"
}
start_networkmanager() { # without udev, which it waits for, and with a link of its own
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
  systemctl_does <<<'nmcli general reload'
  run helper-dbus dbus-daemon --system --nofork --nopidfile
  within 20 yes has_bus || verdict 'the bus comes up' yes "$got"
  run helper-networkmanager NetworkManager --no-daemon
}
has_bus() { [ -S /run/dbus/system_bus_socket ] && echo yes || echo no; }

helper_resolved() {
  who='muster resolver, systemd-resolved'
  rm -rf /run/systemd/resolved.conf.d /etc/systemd/resolved.conf.d
  systemctl_does <<SH
old=\$(cat "$tmp/resolved.pid")
kill "\$old"
while readlink "/proc/\$old/exe"; do sleep 0.05; done >/dev/null
setsid "$resolved_binary" >>"$tmp/systemd-resolved.log" 2>&1 &
echo \$! >"$tmp/resolved.pid"
# Not before it has left the group, which ends with this script.
until readlink "/proc/\$!/exe" | grep systemd-resolved; do sleep 0.05; done >/dev/null
SH
  echo "$resolved_pid" >"$tmp/resolved.pid"
  systemctl restart systemd-resolved
  up 127.0.0.53
  is 'is found' 'systemd-resolved (/etc/resolv.conf asks 127.0.0.53, where systemd-resolved listens)' planned Resolver
  is 'apply' 0 code "$muster" resolver apply
  is 'had it reload' 2 reloaded systemd-resolved # with the restart above
  knows
  is 'undo' 0 code "$muster" resolver undo
  within 20 1 code "$muster" resolver check api.service.consul || true
  forgot
}
