#!/usr/bin/env bash
# Tests the deb, starting with an upgrade from the last release. run.sh runs it inside a container.
. "$(dirname "$0")/host.sh"

logged_error() { journalctl -u muster -p err --no-pager | has "$1"; }

install_new() { dpkg -i /packages/new/*.deb; }
purge() { dpkg --purge muster >/dev/null 2>&1; }
socket_links() { find /etc/systemd/system /run/systemd/system -name muster-dns.socket; }
new_link=/etc/systemd/system/muster.service.wants/muster-dns.socket

old=$(echo "/packages/old/$last_release"/*.deb)
go_back() { dpkg -i "$old" 2>/dev/null; }

# start_release JSON-MEMBERS UNIT...: installs the last release, and enables and starts the units.
start_release() {
  local unit
  dpkg -i "$old" >/dev/null
  configure "$1"
  for unit in "${@:2}"; do systemctl -q enable --now "$unit"; done
}

# link_to_sockets_target /etc|/run: gives the socket the link that it had up to 0.2.0, which the package must replace.
link_to_sockets_target() {
  mkdir -p "$1/systemd/system/sockets.target.wants"
  ln -s /usr/lib/systemd/system/muster-dns.socket "$1/systemd/system/sockets.target.wants/"
  systemctl daemon-reload
  systemctl start muster-dns.socket
}

step 'upgrade with the socket unit, and back'
start_release "$(service 80)" muster-dns.socket muster
is 192.0.2.80 query_web
muster kv put color blue >/dev/null

without_outage install_new
[ "$(muster kv get color)" = blue ] || fail 'the upgrade lost the state'
is $new_link socket_links

go_back >/dev/null
is 192.0.2.80 query_web
is $new_link socket_links

install_new >/dev/null
systemctl stop muster
await 30 'a stop frees the port' port_is_free
purge

step 'upgrade with "dns": 53, and back'
start_release "\"ports\": {\"dns\": 53}, $(service 80)" muster
is 192.0.2.80 query_web
without_outage install_new
is '' socket_links
without_outage go_back
purge

step 'an upgrade keeps a socket that runs but is not enabled'
start_release "$(service 80)"
link_to_sockets_target /run
systemctl start muster
is 192.0.2.80 query_web
without_outage install_new
is enabled-runtime systemctl is-enabled muster-dns.socket
is disabled exits 1 systemctl is-enabled muster
purge
is '' socket_links

step 'an agent that only the socket has started is enabled by the upgrade'
start_release "$(service 80)"
link_to_sockets_target /etc
is 192.0.2.80 query_web
without_outage install_new
is enabled systemctl is-enabled muster
purge

step 'a cold upgrade replaces the link of the socket, and starts no agent'
start_release "$(service 80)"
link_to_sockets_target /etc
install_new >/dev/null
is $new_link socket_links
await 30 'the socket closes' port_is_free
is inactive property muster ActiveState
systemctl start muster
is 192.0.2.80 query_web
purge

step 'a removal warns if resolv.conf names only muster'
cp -P /etc/resolv.conf "$tmp/resolv.conf"
for way in port53.json muster-dns.socket; do
  install_new >/dev/null
  configure "$(service 80)"
  from_manual run/install.md $way
  rm /etc/resolv.conf
  echo 'nameserver 127.0.0.1' >/etc/resolv.conf

  apt-get remove -y muster >"$tmp/removal" 2>&1
  has 'resolv.conf names only muster' "$tmp/removal" || fail "$way: no warning: $(<"$tmp/removal")"
  await 30 'the removal frees the port' port_is_free

  cp -P --remove-destination "$tmp/resolv.conf" /etc/resolv.conf
  rm -f /etc/muster.d/port53.json
  purge
done

step 'install, then port 53 while the agent runs'
install_new >/dev/null
configure "$(service 80)"
systemctl enable --now muster 2>/dev/null
from_manual run/install.md muster-dns.socket
[ "$(query_web)" = 192.0.2.80 ] || fail 'no answer on port 53'

step 'reload, also without HTTP'
configure "\"ports\": {\"http\": -1}, $(service 80)"
systemctl restart muster
configure "\"ports\": {\"http\": -1}, $(service 81)"
systemctl reload muster
is 192.0.2.81 query_web
configure "\"ports\": {\"http\": -2}, $(service 82)"
! systemctl reload muster 2>/dev/null || fail 'the reload of an invalid configuration succeeded'
[ "$(query_web)" = 192.0.2.81 ] || fail 'the invalid configuration took effect'
await 30 'the journal has the error' logged_error 'ports.http'

step 'an upgrade does not restart the agent into wrong settings'
running=$(systemctl show -p MainPID muster)
dpkg -i /packages/new/*.deb 2>&1 | has 'NOT restarted' || fail 'the package does not say so'
[ "$(systemctl show -p MainPID muster)" = "$running" ] || fail 'the agent was restarted'
configure "$(service 80)"
systemctl restart muster

step 'a configuration file that only root can read'
chmod 0600 /etc/muster.d/site.json
chgrp root /etc/muster.d/site.json
! systemctl restart muster 2>/dev/null || fail 'the agent started'
systemctl stop muster
await 30 'the error explains the fix' logged_error 'chgrp muster\|root:muster'
configure "$(service 80), \"check\": {\"id\": \"ping\", \"icmp\": \"127.0.0.1\", \"interval\": \"1s\"}"
systemctl start muster

step 'ping'
check_states() { muster checks -format json | jq -r '.[].Status' | sort -u; }
is passing check_states

step 'a killed backend of another user leaves DNS long before its next check'
# shellcheck disable=SC2016 # perl expands it
start_backend() { # perl is part of every Debian
  systemd-run -q --unit backend --collect -p User=nobody perl -MIO::Socket::INET -e \
    'my $l = IO::Socket::INET->new(LocalAddr => "127.0.0.1:9001", Listen => 16, ReuseAddr => 1) or die; 1 while $l->accept'
}
configure "$(service 80), \"check\": {\"id\": \"backend\", \"tcp\": \":9001\", \"interval\": \"1h\"}"
start_backend
systemctl reload muster
is_watched() { muster checks | grep 'backend.* watched  *passing'; }
await 30 'the agent watches the backend' is_watched
is 192.0.2.80 query_web
systemctl kill -s KILL backend
is NXDOMAIN response query_web
await 30 'the backend restarts' start_backend # systemd must first remove the killed unit
is 192.0.2.80 query_web

step 'resolver setup, which a purge undoes'
muster resolver apply >/dev/null
is 192.0.2.80 dig +short +time=2 @127.0.0.53 web.service.consul
rm /etc/muster.d/site.json # dpkg keeps a directory that contains foreign files
dpkg --purge muster >/dev/null 2>&1
[ ! -e /etc/systemd/resolved.conf.d/muster.conf ] || fail 'systemd-resolved still forwards to muster'
[[ ! -e /etc/muster.d && ! -e /var/lib/muster ]] || fail 'purge left files behind'
systemctl --failed --no-legend | has_no . || fail 'a unit failed'
echo 'deb passed'
