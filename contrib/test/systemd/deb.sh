#!/usr/bin/env bash
# Tests the deb, starting with an upgrade from each earlier release. run.sh runs it inside a container.
. "$(dirname "$0")/host.sh"

logged_error() { journalctl -u muster -p err --no-pager | has "$1"; }

for old in /packages/old/*/*.deb; do
  [ -e "$old" ] || continue # run.sh has reported the missing releases
  step "upgrade from ${old#/packages/old/}"
  dpkg -i "$old" >/dev/null
  configure "$(service 80)"
  systemctl enable --now muster-dns.socket 2>/dev/null
  systemctl enable --now muster 2>/dev/null
  is 192.0.2.80 query_web
  muster kv put color blue >/dev/null
  without_outage dpkg -i /packages/new/*.deb
  [ "$(muster kv get color)" = blue ] || fail 'the upgrade lost the state'
  dpkg --purge muster >/dev/null 2>&1
done

step 'install, then port 53 while the agent runs'
dpkg -i /packages/new/*.deb >/dev/null
configure "$(service 80)"
systemctl enable --now muster 2>/dev/null
systemctl enable muster-dns.socket 2>/dev/null && systemctl restart muster
[ "$(query_web)" = 192.0.2.80 ] || fail 'no answer on port 53'

step 'restarts'
without_outage systemctl restart muster

step 'a query does not restart a stopped agent, and a start restores port 53'
systemctl stop muster
! query_web >/dev/null || fail 'the stopped agent still answers'
[ "$(systemctl is-active muster)" = inactive ] || fail 'a query restarted the agent'
systemctl start muster
[ "$(query_web)" = 192.0.2.80 ] || fail 'no answer after a start'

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
is '' query_web
await 30 'the backend restarts' start_backend # systemd must first remove the killed unit
is 192.0.2.80 query_web

step 'resolver setup, which a purge undoes'
muster resolver apply >/dev/null
is 192.0.2.80 dig +short +time=2 @127.0.0.53 web.service.consul
rm /etc/muster.d/site.json # dpkg keeps a directory that contains foreign files
dpkg --purge muster >/dev/null 2>&1
[ ! -e /etc/systemd/resolved.conf.d/muster.conf ] || fail 'systemd-resolved still forwards to muster'
[[ ! -e /etc/muster.d && ! -e /var/lib/muster ]] || fail 'purge left files behind'
systemctl --failed --no-legend | grep . && fail 'a unit failed'
echo 'deb passed'
